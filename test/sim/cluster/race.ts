/** Race: a simulated cluster in which a test refuses or delays single calls. No lock and no healer runs. */
import { expect } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { DriveTimeouts } from "#store/erasure/set/drive-timeouts.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { type Drive, DriveError } from "#store/storage/drive/drive.ts";
import { type AnyCalls, type CallName, DRIVE_CALLS } from "#store/storage/drive/drive-calls.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { KeyClients } from "./key-clients.ts";
import { canBe, describe } from "./key-history.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
export const key = "k";
export const PATH = { bucket: "bucket", path: key };

type Effect = (deliver: () => Promise<unknown>, ended: Promise<void>, given?: readonly unknown[]) => Promise<unknown>;
export const REFUSED: Effect = () => Promise.resolve(bad(new DriveError("Faulty", "offline")));
export const DELAYED: Effect = (deliver, ended) => ended.then(deliver);
/** The drive never gets the call. The caller gets a timeout in the end. */
export const LOST: Effect = (_, ended) => ended.then(() => bad(new DriveError("Timeout", "no answer")));
/** The drive gets the call at once. The caller gets a timeout in the end. */
export const UNANSWERED: Effect = (deliver, ended) =>
  Promise.all([deliver(), ended]).then(() => bad(new DriveError("Timeout", "no answer")));

/** Nodes with one drive each. Both count from 1. */
export class Race {
  readonly clients: KeyClients;
  private readonly begun: Promise<unknown>[] = [];
  constructor(readonly all: SimulatedCluster) {
    this.clients = new KeyClients(all);
  }

  /** The key has the content 1, unless `isEmpty`. */
  static async start({ nodes = 4, parity = 2, isEmpty = false } = {}): Promise<Race> {
    const shape = { nodes, drivesEach: 1, parity, inlineBytesMax: 4096, hasMaintenance: false, hasKeyLocks: false };
    const at = new Race(await SimulatedCluster.start(codec, 1, shape));
    await at.all.time.finish(Promise.all(at.all.nodes.map((node) => node.rest())));
    for (const { number } of at.all.nodes) at.neverGivesUp(number);
    if (!isEmpty) await at.put(1);
    return at;
  }

  set(node: number): ErasureSet {
    return this.all.store(node).pools.activeSets[0] as ErasureSet;
  }

  /** A test holds calls back to fix their order, however long that takes. So the node must not treat them as hung. */
  private neverGivesUp(node: number): void {
    const set = this.set(node);
    Object.assign(set, { nodes: [] }); // so that W drives of three commit a write, as they do while a node is offline
    Object.assign(set, { stepTimeout: new DriveTimeouts(set.size, set.standardParity, set.clock, WAIT_MS.call) });
    Object.assign(set.lateness.stragglers, { watch: () => undefined });
    Object.assign(set, { isHanging: () => false });
  }

  waitsForReads(node: number): void {
    const set = this.set(node);
    Object.assign(set, { readTimeout: new DriveTimeouts(set.size, set.standardParity, set.clock, WAIT_MS.call) });
  }

  /** Drops or delays the calls of a node to some drives, until the returned function is called. */
  disturb(node: number, call: CallName | "all", drives: readonly number[], effect: Effect): () => Promise<void> {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    let isOver = false;
    const seen = this.set(node).drives as Drive[];
    for (const number of drives)
      seen[number - 1] = new Proxy(seen[number - 1] as Drive, {
        get(drive, name: CallName | "local" | "copyMeta"): unknown {
          if (name === "local") return null;
          const kind = name === "copyMeta" ? "read" : name;
          if (!(kind in DRIVE_CALLS)) return Reflect.get(drive, name);
          return (...given: Parameters<AnyCalls[CallName]>) => {
            const deliver = (): Promise<unknown> => (drive as unknown as AnyCalls)[name as CallName](...given);
            return !isOver && (call === "all" || call === kind) ? effect(deliver, ended, given) : deliver();
          };
        },
      });
    return () => {
      isOver = true;
      resolve();
      return this.run(ended);
    };
  }

  /** Runs the work until it blocks. */
  run(work: Promise<unknown>): Promise<void> {
    this.begun.push(work);
    return this.all.time.pass(500);
  }
  put(node: number, how: Parameters<KeyClients["put"]>[2] = {}): Promise<void> {
    return this.run(this.clients.put({ node, key }, 900, how));
  }
  /** Reads while the drives `without` are offline. */
  async get(node: number, without: readonly number[] = [], id: string | null = null): Promise<void> {
    const end = this.disturb(node, "all", without, REFUSED);
    await this.all.time.finish(this.clients.get({ node, key }, { id }));
    await end();
  }

  /** Stops and starts a node, so that its drive forgets the stamps of the key. */
  async restart(node: number): Promise<void> {
    await this.all.time.finish(this.all.store(node).flush());
    await this.all.time.finish(this.all.node(node).stop());
    await this.all.time.finish(this.all.node(node).start());
    this.neverGivesUp(node);
    await this.all.time.pass(2_000);
  }

  /** Each of `outcomes` is allowed. It has those of all operations as they began, and for a read what it saw. */
  expect(...outcomes: readonly string[]): void {
    const history = this.clients.histories.get(key) ?? [];
    expect(canBe(history) ? "" : `not linearizable:\n${describe(history)}`).toBe("");
    expect(history.map(({ outcome, seen }) => seen?.content ?? outcome).join(" ")).toBeOneOf([...outcomes]);
  }
}
