/**
 * RemovalReplay replays the missed removals of one key on demand (ADR 0050). While a node is offline, a removed version
 * that several drives still hold looks like a committed one whose other holders are on that node. Only the hints of the
 * node that removed it tell the two apart, and a reader must not wait for that node's next round of hinted handoff.
 */
import { z } from "zod";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import { DriveError, nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";

const REPLAY_REMOVALS = new RpcTopic(PEER_TOPIC.replayRemovals, {
  request: z.object({ bucket: z.string(), path: z.string() }),
  response: z.object({}),
});
/** How long a reader waits for its own node, in ms. A broadcast has the same timeout. */
const TIMEOUT_MS = 1_000;
/** A heal fails if a client changes the key meanwhile. */
const ATTEMPTS = 3;
/** More keys than this are left to the regular replay. */
const KEYS_MAX = 64;

export class RemovalReplay {
  /** By key name. Readers of one key share a heal. */
  private readonly running = new Map<string, Promise<void>>();
  private isStopped = false;

  constructor(
    private readonly pools: Pick<Pools, "setsOf" | "locks" | "background">,
    private readonly peers: Peers,
    private readonly clock: Clock,
  ) {
    REPLAY_REMOVALS.handle(peers, (key) => this.replayLocal(key).then(() => ({})));
  }

  /** Starts no more heals. Those that run are background work, for which the shutdown waits. */
  stop(): void {
    this.isStopped = true;
  }

  /** Resolves when all nodes have replayed their hints for removals of the key, or after a second. Never throws. */
  async replay({ bucket, path }: ObjectPath): Promise<void> {
    const { peers, clock } = this;
    await Promise.all([
      withTimeout(clock, TIMEOUT_MS, this.replayLocal({ bucket, path })),
      REPLAY_REMOVALS.broadcast(peers.others, { bucket, path }, clock),
    ]);
  }

  private replayLocal(key: ObjectPath): Promise<void> {
    const name = nameOf(key);
    const running = this.running.get(name);
    if (running !== undefined) return running;
    if (this.isStopped || this.running.size >= KEYS_MAX) return Promise.resolve();

    const heals = this.pools.setsOf(key).map((set) => this.heal(set, key));
    for (const heal of heals) this.pools.background.track(heal); // logs what is unexpected

    const done = Promise.allSettled(heals).then(() => {
      this.running.delete(name);
    });
    this.running.set(name, done);
    return done;
  }

  /**
   * Heals a key on the online drives that have missed a removal. The hints stay. The regular replay clears them, and
   * retries what fails here.
   */
  private async heal(set: ErasureSet, key: ObjectPath): Promise<void> {
    const hasMissedRemoval = (position: number): boolean =>
      isOnline(set.drives[position] ?? null) && (set.hints?.removed(position, key)?.size ?? 0) > 0;

    try {
      for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
        if (this.isStopped || ![...set.positions].some(hasMissedRemoval)) return;
        const { lacking } = await healKey(set, key, this.pools.locks, { deep: false, suspects: [] });
        if (!lacking.some(hasMissedRemoval)) return;
      }
    } catch (error) {
      if (!(error instanceof QuorumError || error instanceof DriveError)) throw error;
    }
  }
}
