/**
 * Counts what the nodes of a WiredCluster send to each other. A message is a frame, so a call and its response are two.
 * Several may share a packet.
 */
import type { RemoteRequest } from "#base/remote/client.ts";
import { seededRng } from "../../support/seeded.ts";
import { InstantEnvelope } from "../simulated-facilities.ts";
import { CREDENTIALS } from "../sites/site.ts";
import type { WiredCluster, WiredNode } from "./wired-cluster.ts";

/** All frequent background work repeats within this time. */
const CYCLE_MS = 10_000;
/** Background work begins at multiples of this. What is measured between two of them is the request alone. */
const TICK_MS = 500;
/** Longer than the wait before a dead node's hints are taken over, and the drives compared. */
const DEATH_MS = 2 * CYCLE_MS;
const BUCKET = "bucket";

/** Messages that the nodes have sent. */
export interface Sent {
  readonly total: number;
  readonly mean: number;
  /** By the node that has sent the most. */
  readonly most: number;
}

export class Traffic {
  private constructor(private readonly cluster: WiredCluster) {}

  /** Creates a bucket, and waits until the work of the start is done. */
  static async of(cluster: WiredCluster): Promise<Traffic> {
    const { time, nodes } = cluster;
    await time.finish((nodes[0] as WiredNode).client.call({ method: "PUT", bucket: BUCKET }));
    await time.pass(CYCLE_MS);
    return new Traffic(cluster);
  }

  /** Of the node that has the most, in both directions. */
  get connections(): number {
    return Math.max(...this.cluster.nodes.map(({ port }) => port.connections.size));
  }

  /** In each second. */
  async idle(): Promise<{ readonly heartbeats: Sent; readonly others: Sent }> {
    const { time, nodes } = this.cluster;
    await this.beginCount();
    await time.pass(CYCLE_MS);

    const perSecond = (count: number): number => (1000 * count) / CYCLE_MS;
    return {
      heartbeats: sentOf(nodes.map(({ port }) => perSecond(port.heartbeats))),
      others: sentOf(nodes.map(({ port }) => perSecond(port.messages))),
    };
  }

  put(): Promise<Sent> {
    return this.request({ method: "PUT", bucket: BUCKET, key: "key", body: Buffer.alloc(4096) });
  }

  get(): Promise<Sent> {
    return this.request({ method: "GET", bucket: BUCKET, key: "key" });
  }

  list(): Promise<Sent> {
    return this.request({ method: "GET", bucket: BUCKET, query: { "list-type": "2" } });
  }

  async addUser(): Promise<Sent> {
    const envelope = new InstantEnvelope(this.cluster.codec, seededRng(0));
    const user = Buffer.from(JSON.stringify({ secretKey: "a-long-secret", status: "enabled" }));
    const body = await envelope.seal(CREDENTIALS.secretKey, user);
    return await this.request({ method: "PUT", path: "/minio/admin/v3/add-user", query: { accessKey: "user" }, body });
  }

  /** Kills the last node. Counts the others in each of the next seconds, with heartbeats and background work. */
  async death(): Promise<Sent> {
    const { time, nodes } = this.cluster;
    await this.beginCount();
    nodes.at(-1)?.kill();
    await time.pass(DEATH_MS);

    return sentOf(nodes.slice(0, -1).map(({ port }) => (1000 * (port.messages + port.heartbeats)) / DEATH_MS));
  }

  /** Without heartbeats, and with the work that follows the response. */
  private async request(request: RemoteRequest): Promise<Sent> {
    const { time, nodes } = this.cluster;
    await this.beginCount();

    const endMs = time.now + 0.8 * TICK_MS;
    await time.finish((nodes[0] as WiredNode).client.call(request));
    await time.pass(endMs - time.now);
    return sentOf(nodes.map(({ port }) => port.messages));
  }

  /** Begins just after the work of a tick. */
  private async beginCount(): Promise<void> {
    const { time, nodes } = this.cluster;
    await time.pass(1.1 * TICK_MS - (time.now % TICK_MS));

    for (const { port } of nodes) {
      port.heartbeats = 0;
      port.messages = 0;
    }
  }
}

function sentOf(counts: readonly number[]): Sent {
  const total = counts.reduce((sum, count) => sum + count, 0);
  return { total, mean: total / counts.length, most: Math.max(...counts) };
}
