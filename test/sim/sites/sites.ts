/** Several sites in one simulated time, each with a versioned bucket that has object lock. */
import { expect } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { type ClusterShape, SimulatedCluster } from "../cluster/simulated-cluster.ts";
import { SimulatedTime } from "../cluster/simulated-time.ts";
import { Site } from "./site.ts";
import { type Message, SiteNetwork } from "./site-network.ts";

const codec = loadCodec();
const ONE_NODE: ClusterShape = { nodes: 1, drivesEach: 2, parity: 1, inlineBytesMax: 4096, hasMaintenance: false };
export const FOUR_NODES = { nodes: 4, drivesEach: 1, parity: 2 } as const;
export const HOUR_MS = 3_600_000;

export interface SitesPlan {
  readonly seed?: number;
  /** One entry for each site: how far its clocks are ahead. Default: two sites with exact clocks. */
  readonly aheadMs?: readonly number[];
  /** Of the first sites. Default: one node with two drives. */
  readonly shapes?: readonly Partial<ClusterShape>[];
  /** Which sites get rules. Default: every site to every other. */
  readonly rules?: "all" | "none";
  /** Runs before the buckets get versioning and object lock, so that it writes null versions. */
  readonly beforeVersioning?: (sites: Sites) => Promise<void>;
}

/** A request that the network holds back. */
export interface HeldRequest {
  /** Lets it arrive, and lets its response return. */
  release(): Promise<void>;
}

export class Sites {
  private constructor(
    readonly time: SimulatedTime,
    readonly network: SiteNetwork,
    readonly all: readonly [Site, Site, ...Site[]],
  ) {}

  static async start(plan: SitesPlan = {}): Promise<Sites> {
    const { seed = 1, aheadMs = [0, 0], shapes = [], rules = "all", beforeVersioning } = plan;
    const time = new SimulatedTime();
    const network = new SiteNetwork(time);
    const all: Site[] = [];
    for (const [i, ahead] of aheadMs.entries()) {
      const shape = { ...ONE_NODE, ...shapes[i], hasIndex: true, time };
      const site = new Site(
        `site-${"abc"[i]}`,
        await SimulatedCluster.start(codec, seed * 3 + i, shape),
        network,
        ahead,
      );
      await site.open();
      await site.call("PUT", "", {
        headers: { "x-amz-bucket-object-lock-enabled": `${beforeVersioning === undefined}` },
      });
      network.hosts.set(site.name, site);
      all.push(site);
    }
    const sites = new Sites(time, network, all as [Site, Site]);
    await beforeVersioning?.(sites);
    for (const site of beforeVersioning === undefined ? [] : all) {
      await site.putXml(
        "",
        { versioning: "" },
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
      );
      await site.putXml(
        "",
        { "object-lock": "" },
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
      );
    }
    if (rules === "all") await sites.connect();
    await sites.settle();
    return sites;
  }

  /** Gives every site a rule to every other. */
  async connect(): Promise<void> {
    for (const from of this.all) for (const to of this.all) if (from !== to) await from.replicateTo(to);
  }

  get writes(): Message[] {
    return this.network.sent.filter(({ isWrite }) => isWrite);
  }

  async isQuiet(): Promise<boolean> {
    const writes = this.writes.length;
    if (this.network.inFlight > 0) return false;
    for (const site of this.all) if (!(await site.isInSync())) return false;
    return this.writes.length === writes;
  }

  /** Advances time until no site has a backlog and no request is in flight. */
  async settle(limitMs = 300_000): Promise<void> {
    const beganMs = this.time.now;
    while (!(await this.isQuiet())) {
      const passedMs = this.time.now - beganMs;
      if (passedMs > limitMs) throw new Error(`the sites never become quiet\n${this.log().slice(-12).join("\n")}`);
      await this.time.pass(Math.max(200, passedMs / 4));
    }
  }

  /** Settles, checks that all sites have the same versions of a key, and returns them. */
  async converged(key: string, limitMs?: number): Promise<string[]> {
    await this.settle(limitMs);
    const first = await this.all[0].describe(key);
    for (const site of this.all) expect([site.name, await site.describe(key)]).toEqual([site.name, first]);
    return first;
  }

  /** Cuts all links while `work` runs. */
  async partitioned(work: () => Promise<void>): Promise<void> {
    for (const from of this.all) for (const to of this.all) this.network.cut(from, to);
    await work();
    await this.time.pass(100); // in-flight requests fail
    this.network.mendAll();
  }

  /**
   * Runs `cause`, and holds back the first write from one site to another. "request": it has not arrived yet, and its
   * sender sees the connection break. "response": it has arrived, and its sender waits.
   */
  async holdBack(
    from: Site,
    to: Site,
    what: "request" | "response",
    cause: () => Promise<unknown>,
  ): Promise<HeldRequest> {
    const released = Promise.withResolvers<void>();
    let arrival: Promise<unknown> | null = null;
    this.network.middlebox = (message, deliver) => {
      if (!message.isWrite || message.from !== from.name || message.to !== to.name) return deliver();
      this.network.middlebox = null;
      const deliverAndHold = async (): ReturnType<typeof deliver> => {
        try {
          return await deliver();
        } finally {
          await released.promise;
        }
      };
      if (what === "response") return (arrival = deliverAndHold());
      arrival = released.promise.then(() => deliver());
      return Promise.reject(new Error("connection reset"));
    };
    await cause();
    expect(await this.time.run(() => arrival !== null, 60_000)).toBe(true);
    await this.time.pass(50);
    return {
      release: async () => {
        released.resolve();
        await this.time.finish(Promise.resolve(arrival));
      },
    };
  }

  log(): string[] {
    return this.all.flatMap(({ cluster }) => cluster.log);
  }
}
