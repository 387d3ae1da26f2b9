/**
 * Three sites of two nodes each change, observe and pull records in a random order, with wrong clocks and with crashes
 * between any two steps. The ledger and the merge are the real ones; the drives and the network are maps.
 */
import { expect, test } from "bun:test";
import type { Clock } from "#base/sys/clock.ts";
import { ALL_SHARDS, RecordLedger } from "#features/sites/ledger.ts";
import { RecordSync } from "#features/sites/record-sync.ts";
import { areEqual, hashesOf, type RecordSource, shardOf } from "#features/sites/records.ts";
import { seededRng, seedsToRun } from "../support/seeded.ts";

const SUBJECTS = ["s/a", "s/b"];
const SHARDS = [...new Set(SUBJECTS.map(shardOf))];
const DAY_MS = 86_400_000;

class World {
  nowMs = 1e12;
  crashRate = 0;
  readonly rng;
  readonly sites: Site[];
  constructor(seed: number) {
    this.rng = seededRng(seed);
    this.sites = ["A", "B", "C"].map((id) => new Site(this, id, this.pick([0, -60_000, 60_000])));
  }
  pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.rng.next() * of.length)] as T;
  }
  /** Lets other work overtake the caller, which may crash. */
  async step(): Promise<void> {
    this.nowMs++;
    for (let turns = this.pick([0, 1, 30]); turns > 0; turns--) await Promise.resolve();
    if (this.rng.next() < this.crashRate) throw new Error("crash");
  }
  async settle(sites = this.sites): Promise<void> {
    this.crashRate = 0;
    for (let round = 0; round < 3; round++)
      for (const site of sites) {
        await site.node.observe();
        for (const peer of sites) if (peer !== site) await site.pull(peer);
      }
  }
}

class Site {
  readonly values = new Map<string, string>();
  readonly documents = new Map<string, Uint8Array>();
  /** A value that this site refuses to remove. */
  keeps: string | null = null;
  private readonly nodes: RecordSync[];

  constructor(
    private readonly world: World,
    id: string,
    skewMs: number,
  ) {
    const clock = { nowMs: () => world.nowMs + skewMs, elapsedMs: () => 0 } as Clock;
    const documents = {
      read: (path: string) => Promise.resolve(this.documents.get(path) ?? null),
      remove: () => Promise.resolve(),
      change: (path: string, change: (bytes: Uint8Array | null) => Promise<Uint8Array | null>) =>
        this.swap(path, change),
    };
    const announce = (paths: Iterable<string>): Promise<void> => {
      for (const node of this.nodes) node.ledger.invalidate([...paths]);
      return Promise.resolve();
    };
    const newNode = () =>
      new RecordSync(new RecordLedger({ documents, register: { announce }, clock }, id), [this.source()], id, clock);
    this.nodes = [newNode(), newNode()];
  }

  get node(): RecordSync {
    return this.world.pick(this.nodes);
  }

  pull(peer: Site) {
    const remote = {
      shard: (n: number) => peer.node.ledger.shard(n),
      values: (s: readonly string[]) => peer.node.values(s),
    };
    return this.node.pull(remote, SHARDS);
  }

  async digests(): Promise<string[]> {
    return (await this.node.ledger.digests()).map(({ hash }) => hash);
  }

  private async swap(path: string, change: (bytes: Uint8Array | null) => Promise<Uint8Array | null>): Promise<void> {
    for (;;) {
      const before = this.documents.get(path);
      const next = await change(before ?? null);
      await this.world.step();
      if (this.documents.get(path) !== before) continue;
      if (next === null) this.documents.delete(path);
      else this.documents.set(path, next);
      return;
    }
  }

  private source(): RecordSource {
    const { values, world } = this;
    const contentOf = (subject: string) => {
      const value = values.get(subject);
      return { values: new Map(value === undefined ? [] : [["v", value]]) };
    };
    return {
      prefix: "s/",
      knows: (_, field) => field === "v",
      rank: () => 0,
      async *scan() {
        yield* [...values.keys()].map((subject) => [subject, hashesOf(contentOf(subject))] as const);
        await world.step();
      },
      async read(subject) {
        const content = contentOf(subject);
        await world.step();
        return content;
      },
      write: async (writes) => {
        const errors = new Map<string, unknown>();
        for (const { subject, values: wanted, expected } of writes) {
          await world.step();
          const value = wanted.get("v") ?? null;
          if (!areEqual(hashesOf(contentOf(subject)), expected)) errors.set(subject, "changed");
          else if (values.get(subject) === this.keeps) continue;
          else if (value === null) values.delete(subject);
          else values.set(subject, value);
        }
        await world.step();
        return errors;
      },
    };
  }
}

/** Up to four observations and pulls at once. */
async function churn(world: World): Promise<void> {
  world.crashRate = world.pick([0, 0.1]);
  const one = (): Promise<unknown> => {
    const site = world.pick(world.sites);
    const peer = world.pick(world.sites);
    return peer === site ? site.node.observe() : site.pull(peer);
  };
  await Promise.allSettled(Array.from({ length: world.pick([1, 2, 4]) }, one));
}

function change(world: World, site: Site, subject: string, value: string): void {
  if (world.rng.next() < 0.3) site.values.delete(subject);
  else site.values.set(subject, value);
}

test("sites converge, whatever they change at the same time", async () => {
  for (const seed of seedsToRun(40)) {
    const world = new World(seed);
    for (let n = 0; n < 15; n++) {
      const running = churn(world);
      change(world, world.pick(world.sites), world.pick(SUBJECTS), `v${n}`);
      await running;
    }
    await world.settle();
    const states = await Promise.all(
      world.sites.map(async (site) => [new Map([...site.values].sort()), await site.digests()]),
    );
    expect([seed, ...states]).toEqual([seed, states[0], states[0], states[0]] as never);
  }
});

test("what one site alone changes is never undone by its own echo", async () => {
  for (const seed of seedsToRun(40)) {
    const world = new World(seed);
    const [writer] = world.sites as [Site];
    let last: string | undefined;
    for (let n = 0; n < 15; n++) {
      expect([seed, n, writer.values.get("s/a")]).toEqual([seed, n, last]);
      change(world, writer, "s/a", `v${n}`);
      last = writer.values.get("s/a");
      await churn(world);
      await churn(world);
    }
    await world.settle();
    expect([seed, ...world.sites.map(({ values }) => values.get("s/a"))]).toEqual([seed, last, last, last]);
  }
});

test("a value that one site declines to remove comes back everywhere", async () => {
  const world = new World(1);
  const [a, b] = world.sites as [Site, Site];
  a.values.set("s/a", "full");
  await world.settle();
  b.keeps = "full";
  a.values.delete("s/a");
  await world.settle();
  expect(world.sites.map(({ values }) => values.get("s/a"))).toEqual(["full", "full", "full"]);
});

test("a removal reaches a site that was offline for a month, and holds after pruning", async () => {
  const world = new World(2);
  const [a, b, c] = world.sites as [Site, Site, Site];
  a.values.set("s/a", "user");
  await world.settle();
  a.values.delete("s/a");
  await world.settle([a, b]);
  world.nowMs += 30 * DAY_MS;
  expect(await a.digests()).not.toEqual(await c.digests());
  await world.settle();
  expect(await a.digests()).toEqual(await c.digests());
  for (const site of world.sites) {
    for (const shard of ALL_SHARDS) await site.node.prune(shard);
    await world.settle();
  }
  expect(world.sites.map(({ values }) => values.size)).toEqual([0, 0, 0]);
});
