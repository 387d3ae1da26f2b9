/**
 * Two deployments that live for many days: a cluster, and a single node to which it replicates. Idle nodes cost the
 * simulator as much as busy ones, so they are awake only for about a minute of each day. For the rest all machines are
 * suspended: their clocks jump, and every timer that has expired fires once.
 */
import { heapStats } from "bun:jsc";
import { loadCodec } from "#base/codec/native.ts";
import { Errno } from "#base/sys/disk.ts";
import { type ClusterShape, SimulatedCluster } from "../cluster/simulated-cluster.ts";
import { SimulatedTime } from "../cluster/simulated-time.ts";
import { SiteNetwork } from "../sites/site-network.ts";
import { TierHost } from "../sites/tier-host.ts";
import { type Census, countSite } from "./census.ts";
import { DailyWork } from "./daily-work.ts";
import { WatchedSite } from "./watched-site.ts";

const codec = loadCodec();
const SHAPE = { inlineBytesMax: 4096, hasMaintenance: false, hasIndex: true, isEmpty: true } as const;
const DAY_MS = 86_400_000;
/** Before the work of a day, and after it. Longer than the polls of replication and lifecycle. */
const AWAKE_MS = 15_000;
/** A fault begins on the first day of a round and ends on the second. The third ends with a census. */
const ROUND_DAYS = 3;

export class WeeksRun {
  readonly sites: WatchedSite[] = [];
  /** One for each round. */
  readonly censuses: Census[] = [];
  private readonly time = new SimulatedTime();
  private readonly network = new SiteNetwork(this.time);
  private readonly tier = new TierHost();
  private day = 0;

  constructor(private readonly seed: number) {
    this.network.hosts.set(this.tier.name, this.tier);
  }

  /** `isGroup`: the two are sites of one group. Otherwise each bucket replicates by a rule of its own. */
  async live(days: number, isGroup: boolean): Promise<void> {
    const main = await this.add("main", { nodes: 4, drivesEach: 1, parity: 2 });
    const replica = await this.add("replica", { nodes: 1, drivesEach: 2, parity: 1 });
    const work = new DailyWork(main, replica, isGroup);
    await work.setUp();

    for (let round = 0; round < days / ROUND_DAYS; round++) {
      await this.nextDay(work);
      const mend = round % 2 === 0 ? await this.cutPower(main) : this.breakDrive(main);
      await this.time.pass(AWAKE_MS);

      await this.nextDay(work);
      await mend();
      await this.time.pass(AWAKE_MS);

      await this.nextDay(work);
      await this.time.pass(AWAKE_MS);
      this.censuses.push(await this.census());
    }
  }

  /** Ends all processes. */
  [Symbol.dispose](): void {
    for (const { cluster } of this.sites) for (const node of cluster.nodes) node.clock.end();
  }

  private async add(name: string, size: Pick<ClusterShape, "nodes" | "drivesEach" | "parity">): Promise<WatchedSite> {
    const seed = this.seed * 16 + this.sites.length;
    const cluster = await SimulatedCluster.start(codec, seed, { ...SHAPE, ...size, time: this.time });
    const site = new WatchedSite(name, cluster, this.network, 0);
    await site.open();

    this.network.hosts.set(name, site);
    this.sites.push(site);
    return site;
  }

  private async nextDay(work: DailyWork): Promise<void> {
    this.day++;
    await this.untilQuiet();
    this.time.jump(this.day * DAY_MS - this.time.now);
    await this.time.pass(AWAKE_MS);

    for (const site of this.sites) await site.saveKeyUses();
    await work.run(this.day);
  }

  /** No request is promised to be harmless when it arrives hours late. */
  private async untilQuiet(): Promise<void> {
    const isQuiet = (): boolean =>
      this.network.inFlight === 0 && this.sites.every(({ cluster }) => cluster.network.waiting === 0);
    if (!(await this.time.run(isQuiet, AWAKE_MS))) throw new Error("the nodes never stop calling each other");
  }

  /** Returns what ends the fault. The other nodes never restart, because that would hide what grows in memory. */
  private async cutPower(site: WatchedSite): Promise<() => Promise<void>> {
    const node = site.cluster.node(4);
    await this.untilQuiet();
    node.kill(true);
    return () => site.start(node);
  }

  private breakDrive(site: WatchedSite): () => void {
    return site.cluster.node(3).disk.fail({ prefix: "/n3d1", effect: Errno.EIO });
  }

  private async census(): Promise<Census> {
    const census: Census = new Map();
    for (const site of this.sites) await countSite(site, census);
    await this.untilQuiet();
    census.set("all: objects in the tier", this.tier.objects.size);
    census.set("all: timers", this.time.pending);

    this.forgetRecords();
    Bun.gc(true);
    for (const [type, count] of Object.entries(heapStats().objectTypeCounts)) census.set(`heap: ${type}`, count);
    return census;
  }

  /** What the simulator has recorded for other tests would count as growth of the heap. */
  private forgetRecords(): void {
    this.network.sent.length = 0;
    for (const { cluster } of this.sites) {
      cluster.log.length = 0;
      for (const node of cluster.nodes) node.tables.forgetHistory();
    }
  }
}
