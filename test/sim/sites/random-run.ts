/**
 * Clients on two or three sites change one key while links are cut, messages are lost or late, nodes die and clocks
 * differ. The checks use none of the sites' rules, except that of several versions of a folder the newest counts.
 */
import { expect } from "bun:test";
import { RemoteError } from "#base/remote/errors.ts";
import type { Rng } from "#base/sys/rng.ts";
import { settingOf } from "#domain/object/context/replication-meta.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { seededRng } from "../../support/seeded.ts";
import type { Site } from "./site.ts";
import { FOUR_NODES, HOUR_MS, Sites } from "./sites.ts";

const SKEW_MS = 25_000;
/** Longer than a sender waits for a response. */
const LATE_MS = 90_000;

/**
 * Throws if the run shows a violation. Every eighth seed has a site of four nodes, and one of two pools. With every
 * other pair of seeds, each site begins with a null version of its own, and the rules are added under faults.
 */
export async function randomRun(seed: number): Promise<void> {
  const rng = seededRng(seed);
  const aheadMs = Array.from({ length: seed % 3 === 0 ? 2 : 3 }, () => Math.floor(rng.next() ** 2 * SKEW_MS));
  const isLarge = seed % 8 === 4;
  const shapes = isLarge ? [FOUR_NODES, { drivesEach: 8, pools: 2, sets: 2, scatters: true }] : [];
  const beforeVersioning = async ({ all, time }: Sites): Promise<void> => {
    for (const site of all) await site.put("key", site.name.repeat(Math.ceil(rng.next() * 2_000)));
    await time.pass(SKEW_MS);
  };
  const hasNulls = (seed >> 1) % 2 === 1 || seed % 16 === 4;
  const plan = hasNulls ? ({ rules: "none", beforeVersioning } as const) : {};
  const run = new Run(await Sites.start({ seed, aheadMs, shapes, ...plan }), rng, isLarge, hasNulls);
  try {
    await run.run();
  } catch (cause) {
    throw new Error(`seed ${seed}: ${cause}\n${run.story.join("\n")}`, { cause });
  }
}

class Run {
  readonly story: string[] = [];
  /** A key that ends in a slash has only the null version. */
  private readonly key: string;
  /** Versions go by their time. */
  private readonly written: bigint[] = [];
  private readonly purged = new Set<bigint>();
  private readonly replacedTags = new Set<string>();
  /** For each site and version, the end of the longest COMPLIANCE retention seen there. */
  private readonly compliance = new Map<string, number>();

  constructor(
    private readonly sites: Sites,
    private readonly rng: Rng,
    private readonly isLarge: boolean,
    private readonly hasNulls: boolean,
  ) {
    this.key = this.below(3) === 0 && !hasNulls ? "folder/" : "key";
  }

  async run(): Promise<void> {
    const { sites } = this;
    const { network, time } = sites;
    network.middlebox = async ({ from, to, method, target, isWrite }, deliver) => {
      const draw = this.below(isWrite ? 12 : 60);
      if (draw === 0) throw new Error("request lost");
      if (draw <= 2) await network.sleep(this.below(LATE_MS));
      const response = await deliver();
      if (isWrite) this.say(`  ${from} -> ${to} ${method} ${target}: ${response.status}`);
      if (draw === 3) throw new Error("response lost");
      if (draw === 4) await network.sleep(this.below(LATE_MS));
      return response;
    };
    for (const site of sites.all)
      for (const { modTimeNs } of await site.versions(this.key)) this.written.push(modTimeNs);
    if (this.hasNulls) await sites.connect();
    const gapMs = this.pick([100, 3_000, 20_000]);
    for (let steps = 6 + this.below(14); steps > 0; steps--) {
      await this.client(this.pick(sites.all)).catch(unlessRefused);
      await this.fault();
      await time.pass(this.below(gapMs));
      await this.check();
    }
    this.say("faults are over");
    network.middlebox = null;
    network.mendAll();
    await this.calmDown();
    await this.evaluate();
  }

  private async client(site: Site): Promise<void> {
    const { key } = this;
    const versions = await site.versions(key);
    const what = this.pick(["put", "purge", "purge", "tags", "tags", "retention", "hold", "hold"] as const);
    if (versions.length === 0 || what === "put") return await this.write(site);
    const version = this.pick(versions);
    const { versionId, modTimeNs } = version;
    if (what !== "purge" && version.isDeleteMarker) return;
    this.say(`${site.name}: ${what} of ${versionId}@${modTimeNs}`);
    if (what === "purge") {
      // A replica could take the id "null" in the meantime, and the checks would not know what was purged.
      await site.delete(
        key,
        versionId,
        versionId === "null" && this.hasNulls ? version.metaUsr.get("etag") : undefined,
      );
      this.purged.add(modTimeNs);
    } else if (what === "tags") {
      await site.tag(key, versionId, this.below(3) === 0 ? "" : `${this.story.length}`);
      this.replacedTags.add(settingOf(version, "tags").values.join());
    } else if (what === "hold") await site.hold(key, versionId, this.pick(["ON", "OFF"] as const));
    else await site.retain(key, versionId, this.pick(["", "GOVERNANCE", "COMPLIANCE"]), 5_000 + this.below(80_000));
  }

  private async write(site: Site): Promise<void> {
    const { key } = this;
    const isMarker = key === "key" && this.below(4) === 0;
    const id = isMarker ? await site.delete(key) : await site.put(key, key === "key" ? `${this.story.length}` : "");
    const [latest] = await site.versions(key);
    expect(latest?.versionId, "a client's new version is the latest on its site").toBe(id);
    this.written.push(latest?.modTimeNs ?? 0n);
    this.say(`${site.name}: ${isMarker ? "marker" : "put"} ${id}@${latest?.modTimeNs}`);
  }

  private async fault(): Promise<void> {
    const { network, all, time } = this.sites;
    const [from, to] = [this.pick(all), this.pick(all)];
    const fault = this.below(12);
    if (fault <= 1) network.cut(from, to);
    else if (fault === 2) network.mendAll();
    else if (fault === 3) {
      const node = this.pick(from.cluster.nodes);
      await time.pass(this.below(20));
      this.say(`${from.name}: node ${node.number} loses power`);
      node.kill(true);
      await time.pass(this.below(8_000));
      await from.start(node);
      await time.pass(from.cluster.nodes.length > 1 ? 3_000 : 0);
    } else if (fault === 4 && !this.isLarge && this.below(6) === 0) await time.pass(1.1 * HOUR_MS);
  }

  private async check(): Promise<void> {
    const { sites, key } = this;
    for (const site of sites.all) await this.checkCompliance(site);
    const writes = sites.writes.length;
    if (!(await sites.isQuiet())) return;
    const states = [];
    for (const site of sites.all) states.push((await site.describe(key)).join("\n"));
    if (sites.writes.length === writes) expect(new Set(states).size, `lag is 0, so all are alike: ${states}`).toBe(1);
  }

  private async checkCompliance(site: Site): Promise<void> {
    const untilOf = (version: StoredVersion): number => {
      const [mode, until = ""] = settingOf(version, "retention").values;
      return mode === "COMPLIANCE" ? Date.parse(until) : 0;
    };
    const now = new Map((await site.versions(this.key)).map((one) => [`${site.name} ${one.modTimeNs}`, untilOf(one)]));
    for (const [name, untilMs] of this.compliance)
      if (name.startsWith(site.name) && untilMs > site.clock.nowMs())
        expect(now.get(name) ?? 0, "a COMPLIANCE retention is never cut short").toBeGreaterThanOrEqual(untilMs);
    for (const [name, untilMs] of now) this.compliance.set(name, untilMs);
  }

  /** An operator ends the legal holds. Retentions end by themselves. */
  private async calmDown(): Promise<void> {
    const { sites, key } = this;
    for (let round = 0; !(await sites.isQuiet()); round++) {
      expect(round, "the sites become quiet").toBeLessThan(12);
      await sites.time.pass(round === 0 ? 5_000 : 70_000);
      if (round < 2) continue;
      for (const site of sites.all) {
        for (const version of await site.versions(key))
          if (settingOf(version, "legalHold").values[0] === "ON")
            await site.hold(key, version.versionId, "OFF").catch(unlessRefused);
        await site.retryFailed();
      }
    }
  }

  private async evaluate(): Promise<void> {
    const { sites, key, written } = this;
    await sites.converged(key);
    const newest = written.toSorted().at(-1);
    const expected = written.filter((time) => !this.purged.has(time) && (key === "key" || time === newest));
    const versions = await sites.all[0].versions(key);
    expect(versions.map(({ modTimeNs }) => modTimeNs).sort(), "exactly what nobody purged").toEqual(expected.sort());
    for (const tags of versions.map((version) => settingOf(version, "tags").values.join()))
      expect(tags !== "" && this.replacedTags.has(tags), `replaced tags ${tags} stay away`).toBe(false);
    expect(sites.log().filter((line) => /InternalError|background work failed/.test(line))).toEqual([]);
  }

  private say(line: string): void {
    this.story.push(`${(this.sites.time.now / 1000).toFixed(3)} ${line}`);
  }
  private below(limit: number): number {
    return Math.floor(this.rng.next() * limit);
  }
  private pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }
}

/** Locks refuse some of the clients' requests, and versions vanish under them. */
function unlessRefused(error: unknown): void {
  if (!(error instanceof RemoteError) || error.status < 400 || error.status >= 500) throw error;
}
