/**
 * TimeKeeper persists CautiousTime across restarts and shares it between nodes, in a small file ("note") on every
 * drive. Notes need no quorum and no stamp, so the time is known before the first write at startup (ADR 0064).
 */
import { z } from "zod";
import { CautiousTime } from "../../core/cautious-time.ts";
import { good } from "../../core/fan-out.ts";
import { NO_PEERS, PEER_TOPIC, type Peers } from "../../core/peers.ts";
import { RpcTopic } from "../../core/rpc-topic.ts";
import type { ErasureSet } from "../../erasure/set/erasure-set.ts";
import { pollDrives } from "../../erasure/set/query-drives.ts";
import type { Log } from "../../observe/log.ts";
import type { Loop, Loops } from "../../observe/loops.ts";
import type { Drive, DriveOutcome } from "../../storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "../../storage/drive/paths.ts";
import { versionsIn } from "../../storage/xl-meta/xl-meta.ts";
import type { Clock } from "../../sys/clock.ts";

const NOTE = "time";
const SYNC_MS = 10 * 60_000;
/** MinIO's scanner rewrites this document in each cycle, so its date shows when MinIO last ran. */
const MINIO_HEARTBEAT = { bucket: SYSTEM_BUCKET, path: "buckets/.bloomcycle.bin" };
const ACCEPT = new RpcTopic(PEER_TOPIC.acceptClock, { request: z.object({ ms: z.number() }), response: z.object({}) });

export interface TimeKeeperDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
  /** Default: there are none. */
  readonly peers?: Peers | undefined;
  /** The operator has confirmed that the clock is correct (`--accept-clock`). */
  readonly acceptClock: boolean;
}

export class TimeKeeper {
  readonly time: CautiousTime;
  private readonly sets: ErasureSet[] = [];
  private readonly loop: Loop;

  constructor(private readonly deps: TimeKeeperDeps) {
    this.time = new CautiousTime(deps.clock);
    if (deps.acceptClock) this.time.observe(deps.clock.nowMs());
    this.loop = deps.loops.add({ name: "time-keeper", everyMs: SYNC_MS, round: () => this.sync() });
    ACCEPT.handle(deps.peers ?? NO_PEERS, ({ ms }) => this.believe(ms).then(() => ({})));
  }

  /** Reads the last recorded time from a pool's drives. Must be called before anything is written to them. */
  async load(sets: readonly ErasureSet[]): Promise<void> {
    this.sets.push(...sets);
    await Promise.all(sets.flatMap((set) => [this.readNotes(set), this.readMinioHeartbeat(set)]));
  }

  /**
   * Saves the time now, and then periodically until `stop`. If no drive has a recorded time, the drives are new and the
   * clock is trusted.
   */
  async start(): Promise<void> {
    if (this.time.reachedMs === null) this.time.observe(this.deps.clock.nowMs());
    await this.save();
    this.loop.start(SYNC_MS);
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /** Believes the clock from now on. A peer that misses this reads it from the drives within ten minutes. */
  async accept(): Promise<void> {
    const { clock, log, peers = NO_PEERS } = this.deps;
    const ms = clock.nowMs();

    log.info("clock accepted", { time: new Date(ms).toISOString() });
    await Promise.all([this.believe(ms), ACCEPT.broadcast(peers.others, { ms }, clock)]);
  }

  private async believe(ms: number): Promise<void> {
    this.time.observe(ms);
    await this.save();
  }

  private async sync(): Promise<void> {
    await Promise.all(this.sets.map((set) => this.readNotes(set)));
    await this.save();
  }

  private async readNotes(set: ErasureSet): Promise<void> {
    await pollDrives(
      set,
      (drive) => drive.maintenance.readNote(NOTE),
      (_, note) => {
        const text = note.ok && note.value !== null ? Buffer.from(note.value).toString() : "";
        if (/^\d{1,15}\n$/.test(text)) this.time.observe(Number(text));
      },
    );
  }

  private async readMinioHeartbeat(set: ErasureSet): Promise<void> {
    await pollDrives(
      set,
      (drive) => drive.read(MINIO_HEARTBEAT),
      (_, state) => {
        const [version] = (state.ok ? versionsIn(state.value.meta)?.versions : null) ?? [];
        if (version !== undefined) this.time.observe(Number(version.header.modTime / 1_000_000n));
      },
    );
  }

  /** Each node writes to its local drives. Failures are ignored, because any other drive's copy is enough. */
  private async save(): Promise<void> {
    const { believedMs, isBelieved } = this.time.facts();
    if (!isBelieved) {
      this.deps.log.error("clock jumped forward", {
        believed: new Date(believedMs).toISOString(),
        message: "expiry, retention and cleanup ignore the jump. Correct the clock, or run sherd clock if it is right",
      });
    }

    const bytes = Buffer.from(`${Math.floor(this.time.reachedMs ?? believedMs)}\n`);
    const write = (drive: Drive): Promise<DriveOutcome<void>> =>
      drive.node === undefined ? drive.maintenance.writeNote(NOTE, bytes, false) : Promise.resolve(good(undefined));
    await Promise.all(this.sets.map((set) => pollDrives(set, write, () => undefined)));
  }
}
