/**
 * TimeKeeper persists CautiousTime across restarts and shares it between nodes, in a small file ("note") on every
 * drive. Notes need no quorum and no stamp, so the time is known before the first write at startup (ADR 0064).
 *
 * The latest time that a drive has counts. But the operator may accept an earlier one, so each acceptance begins a new
 * era, and only the notes of the last era count.
 */
import { z } from "zod";
import { CautiousTime, type ClockDoubt } from "#base/core/cautious-time.ts";
import { good } from "#base/core/fan-out.ts";
import { NO_PEERS, PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type ErasureSet, isOnThisNode } from "#store/erasure/set/erasure-set.ts";
import { pollDrives } from "#store/erasure/set/query-drives.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { versionsIn } from "#store/storage/xl-meta/xl-meta.ts";

const NOTE = "time";
/** The era, the time and the margin. It is absent while the first and the last would be 0. */
const ERA_NOTE = "time-era";
/** The trusted time, and the two times of a ClockDoubt. It concerns only the clock of the drive's own node. */
const DOUBT_NOTE = "time-doubt";
/** A doubt that was recorded this long before the trusted time is over. Its drive has missed the note's removal. */
const DOUBT_STALE_MS = 72 * 3_600_000;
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
  /** The latest doubt that the last run has recorded, with the trusted time of that moment. */
  private recorded: (ClockDoubt & { readonly reachedMs: number }) | null = null;
  private hasDoubtNote = false;

  constructor(private readonly deps: TimeKeeperDeps) {
    // A node that trusted its wrong clock would pass that time on to all other nodes.
    this.time = new CautiousTime(deps.clock, () => deps.peers?.time?.refusal?.() != null);
    this.loop = deps.loops.add({ name: "time-keeper", everyMs: SYNC_MS, round: () => this.sync() });
    ACCEPT.handle(deps.peers ?? NO_PEERS, ({ ms }) => this.believe(ms).then(() => ({})));
  }

  /** Reads the last recorded time from a pool's drives. Must be called before anything is written to them. */
  async load(sets: readonly ErasureSet[]): Promise<void> {
    this.sets.push(...sets);
    await Promise.all(sets.flatMap((set) => [this.readNotes(set), this.readDoubt(set), this.readMinioHeartbeat(set)]));
    if (this.deps.acceptClock) this.time.observe(this.deps.clock.nowMs());
  }

  /**
   * Saves the time now, and then periodically until `stop`. If no drive has a recorded time, the drives are new and the
   * clock is trusted.
   */
  async start(): Promise<void> {
    const { clock, acceptClock } = this.deps;
    if (this.time.reachedMs === null) this.time.observe(clock.nowMs());

    const { recorded, time } = this;
    if (recorded !== null && recorded.reachedMs >= (time.reachedMs ?? 0) - DOUBT_STALE_MS) time.doubt = recorded;

    await (acceptClock ? this.believe(clock.nowMs()) : this.save());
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
    this.time.accept(ms);
    await this.save(true);
  }

  private async sync(): Promise<void> {
    await Promise.all(this.sets.map((set) => this.readNotes(set)));
    await this.save();
  }

  private async readNotes(set: ErasureSet): Promise<void> {
    const read = (name: string, take: (text: string) => void): Promise<unknown> =>
      pollDrives(
        set,
        (drive) => drive.maintenance.readNote(name),
        (_, note) => take(note.ok && note.value !== null ? Buffer.from(note.value).toString() : ""),
      );

    await Promise.all([
      read(NOTE, (text) => {
        if (/^\d{1,15}\n$/.test(text)) this.observe(0, Number(text));
      }),
      read(ERA_NOTE, (text) => {
        const found = /^(\d{1,15}) (\d{1,15}) (\d{1,15})\n$/.exec(text);
        if (found !== null) this.observe(Number(found[1]), Number(found[2]), Number(found[3]));
      }),
    ]);
  }

  private async readDoubt(set: ErasureSet): Promise<void> {
    await pollDrives(
      set,
      async (drive) => (isOnThisNode(drive) ? await drive.maintenance.readNote(DOUBT_NOTE) : good(null)),
      (_, note) => {
        const text = note.ok && note.value !== null ? Buffer.from(note.value).toString() : "";
        if (!/^\d{1,15} \d{1,15} \d{1,15}\n$/.test(text)) return;

        const [reachedMs = 0, sinceMs = 0, lastSeenMs = 0] = text.split(" ").map(Number);
        if (reachedMs >= (this.recorded?.reachedMs ?? 0)) this.recorded = { reachedMs, sinceMs, lastSeenMs };
        this.hasDoubtNote = true;
      },
    );
  }

  private observe(era: number, ms: number, marginMs = 0): void {
    if (era < this.time.era) return;
    if (era > this.time.era) this.time.accept(ms);

    this.time.era = era;
    this.time.observe(ms, marginMs);
  }

  private async readMinioHeartbeat(set: ErasureSet): Promise<void> {
    await pollDrives(
      set,
      (drive) => drive.read(MINIO_HEARTBEAT),
      (_, state) => {
        const [version] = (state.ok ? versionsIn(state.value.meta)?.versions : null) ?? [];
        if (version !== undefined) this.observe(0, Number(version.header.modTime / 1_000_000n));
      },
    );
  }

  /**
   * Saves the time that the store has reached. Each node writes to its local drives. Failures are ignored, because any
   * other drive's copy is enough.
   */
  private async save(isDurable = false): Promise<void> {
    const { believedMs } = this.time.facts();
    const { era, marginMs, doubt } = this.time;
    const ms = Math.floor(this.time.reachedMs ?? believedMs);

    const doubtNote = doubt && Buffer.from(`${ms} ${Math.floor(doubt.sinceMs)} ${Math.floor(doubt.lastSeenMs)}\n`);
    const touchesDoubt = this.hasDoubtNote || doubt !== null;
    this.hasDoubtNote = doubt !== null;

    const write = async ({ node, maintenance }: Drive): Promise<DriveOutcome<void>> => {
      if (node !== undefined) return good(undefined);

      if (touchesDoubt) await maintenance.writeNote(DOUBT_NOTE, doubtNote, false);
      const written = await maintenance.writeNote(NOTE, Buffer.from(`${ms}\n`), false);
      if (era === 0 && marginMs === 0) return written;
      return await maintenance.writeNote(ERA_NOTE, Buffer.from(`${era} ${ms} ${marginMs}\n`), isDurable);
    };
    await Promise.all(this.sets.map((set) => pollDrives(set, write, () => undefined)));
  }
}
