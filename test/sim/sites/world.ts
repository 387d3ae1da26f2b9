/** Whole deployments in one simulated time, with a network and a tier between them. */
import { loadCodec } from "#base/codec/native.ts";
import { type ClusterShape, SimulatedCluster } from "../cluster/simulated-cluster.ts";
import { SimulatedTime } from "../cluster/simulated-time.ts";
import { Deployment } from "./deployment.ts";
import { SiteNetwork } from "./site-network.ts";
import { TierHost } from "./tier-host.ts";

const codec = loadCodec();
const ONE_NODE = { nodes: 1, drivesEach: 2, parity: 1, inlineBytesMax: 4096 } as const;
const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
/** Longer than the test lets any request be late. */
const IN_FLIGHT_MS_MAX = 300_000;

export class World {
  readonly time = new SimulatedTime();
  readonly network = new SiteNetwork(this.time);
  readonly tier = new TierHost();
  /** Every deployment that was ever started. */
  readonly sites: Deployment[] = [];
  private skippedMs = 0;

  constructor(private readonly seed = 1) {
    this.network.hosts.set(this.tier.name, this.tier);
  }

  /** Starts an empty deployment. */
  async add(name: string, shape: Partial<ClusterShape> = {}, aheadMs = 0): Promise<Deployment> {
    const whole = { ...ONE_NODE, ...shape, hasMaintenance: false, hasIndex: true, isEmpty: true, time: this.time };
    const cluster = await SimulatedCluster.start(codec, this.seed * 16 + this.sites.length, whole);
    const site = new Deployment(name, cluster, this.network, this.skippedMs + aheadMs);
    await site.open();

    this.network.hosts.set(name, site);
    this.sites.push(site);
    return site;
  }

  /** Starts a deployment that belongs to no group, with the versioned bucket. */
  async addWithBucket(name: string, shape: Partial<ClusterShape> = {}): Promise<Deployment> {
    const site = await this.add(name, shape);
    await site.call("PUT", "");
    await site.putXml("", { versioning: "" }, VERSIONED);
    return site;
  }

  /**
   * Moves all clocks forward, as if every machine had been suspended. Hours of timers would cost seconds of CPU time.
   * Requests in flight arrive first, because none is promised to be harmless an hour late.
   */
  async skip(ms: number): Promise<void> {
    await this.time.run(() => this.network.inFlight + this.network.lateRequests === 0, IN_FLIGHT_MS_MAX);

    this.skippedMs += ms;
    for (const site of this.sites) {
      site.clock.aheadMs += ms;
      for (const node of site.cluster.nodes) node.clock.aheadMs += ms;
    }
  }

  /** Ends all processes. */
  end(): void {
    for (const { cluster } of this.sites) for (const node of cluster.nodes) node.clock.end();
  }

  /** Cuts both directions. */
  cut(one: Deployment, other: Deployment): void {
    this.network.cut(one, other);
    this.network.cut(other, one);
  }

  log(): string[] {
    return this.sites.flatMap(({ cluster }) => cluster.log);
  }
}
