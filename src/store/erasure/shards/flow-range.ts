/**
 * Moves a range of one part by a flow (ADR 0143): chooses k shards, gives the download its slices, and abandons it if a
 * drive hangs. Each slice takes its memory from the read pool, so downloads share that as fairly as all other reads.
 */
import type { Block } from "#base/core/memory/block-pool.ts";
import type { ByteSink, SentOnLoan, SocketLoan } from "#base/core/streams/byte-stream.ts";
import {
  type AwaitedRead,
  type Download,
  type DownloadPlan,
  type ShardSource,
  type SliceResult,
  sliceBytesOf,
} from "#store/storage/drive/flows.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { PartRange, RangeReadState } from "./read-block.ts";
import type { ShardLocation } from "./shard-layout.ts";

/** A sink that lends no socket gets this many blocks from a slice, while memory is plentiful. */
const RUN_BLOCKS = 4;
/**
 * The used fractions of the read pool up to which blocks are read in runs, and read ahead. Concurrent downloads keep
 * the threads busy without read-ahead, and what they send at once is still in the CPU cache.
 */
const LENT_MAX = { run: 1 / 3, ahead: 1 / 8 };
/** How often a slice is checked for progress. */
const POLL_MS = WAIT_MS.read / 8;
/** Under load a read is abandoned only after this. Only the plain reader's calls can take a drive offline. */
const LOADED_WAIT_MS = WAIT_MS.transfer;
const NO_BYTES = new Uint8Array(0);

/**
 * Sends the range, and returns how many bytes were sent. Fewer than all: no flow can start now, or a read has failed or
 * hangs. Throws only the errors of the sink.
 */
export async function flowRange(state: RangeReadState, range: PartRange, sink: ByteSink): Promise<number> {
  const { flows, readBlocks } = state.set.resources;
  const plan = planOf(state, range);
  if (plan === null) return 0;

  const block = await readBlocks.acquire(sliceBytesOf(plan, 1), sink.client);
  const download = isStillUsable(state, plan) ? flows.download(plan) : null;
  if (download === null) {
    block[Symbol.dispose]();
    return 0;
  }

  const startedMs = state.set.clock.elapsedMs();
  try {
    return await new Slices(state, plan, download, sink).run(block);
  } finally {
    download.close();
    trace(state, plan, startedMs);
  }
}

/** Chooses the first k usable shards, so that as few as possible have to be rebuilt. Null: there are fewer. */
function planOf(state: RangeReadState, { part, from, to }: PartRange): DownloadPlan | null {
  const { k, m, blockBytes, places, key } = state.layout;
  const sources: ShardSource[] = [];

  for (const [shard, place] of places.entries()) {
    const drive = place === null ? null : state.set.drives[place.position];
    if (place === null || drive == null || !isUsable(state, shard)) continue;

    sources.push({ shard, drive, file: { ...key, dataDir: place.dataDir, part: part.number } });
    if (sources.length === k) return { k, m, blockBytes, partBytes: part.sizeBytes, from, to, sources };
  }

  return null;
}

function positionOf({ layout }: RangeReadState, shard: number): number {
  return (layout.places[shard] as ShardLocation).position;
}

function isUsable(state: RangeReadState, shard: number): boolean {
  const { set, broken } = state;
  const position = positionOf(state, shard);
  return !broken.has(shard) && set.drives[position]?.state !== "faulty" && !set.readTimeout.isHanging(position);
}

/**
 * Whether all sources of a plan can serve another slice. A drive that has begun to hang must not pin more memory and
 * threads.
 */
function isStillUsable(state: RangeReadState, plan: DownloadPlan): boolean {
  return plan.sources.every(({ shard }) => isUsable(state, shard));
}

/** Publishes a flow's spans for `mc admin trace`. A flow bypasses the drives' guards, which publish the other calls. */
function trace({ set, layout }: RangeReadState, plan: DownloadPlan, startedMs: number): void {
  const { spans } = set.resources;
  if (spans?.wants("storage") !== true) return;

  const durationMs = set.clock.elapsedMs() - startedMs;
  for (const { drive } of plan.sources) {
    const path = `${drive.endpoint} ${layout.key.bucket} ${layout.key.path}`;
    spans.publish({ type: "storage", name: "storage.download", path, durationMs, error: undefined });
  }
}

/** A slice that has ended or was abandoned. Its memory has the unsent bytes. */
interface Slice extends SliceResult {
  readonly block: Block;
  readonly hadLoan: boolean;
}

class Slices {
  constructor(
    private readonly state: RangeReadState,
    private readonly plan: DownloadPlan,
    private readonly download: Download,
    private readonly sink: ByteSink,
  ) {}

  /** Sends the range slice by slice. `first` is the memory of the first slice. Returns the bytes that were sent. */
  async run(first: Block): Promise<number> {
    const totalBytes = this.plan.to - this.plan.from;
    let movedBytes = 0;

    for (let slice: Slice | null = await this.slice(first, 1, this.lend()); slice !== null; ) {
      movedBytes += slice.sent.bodyBytes + slice.unsent.length;
      const goesOn: boolean = movedBytes < totalBytes && !slice.hasFailed;
      const ahead: Promise<Slice> | null = goesOn && !slice.hadLoan ? this.tryRun(LENT_MAX.ahead) : null;

      try {
        await this.sendUnsent(slice);
      } catch (error) {
        (await ahead)?.block[Symbol.dispose]();
        throw error;
      }

      slice = goesOn ? await (ahead ?? this.nextSlice(slice)) : null;
    }

    return movedBytes;
  }

  private lend(): SocketLoan | null {
    return this.sink.lend?.() ?? null;
  }

  private async sendUnsent({ unsent, block }: Slice): Promise<void> {
    using _ = block;
    if (unsent.length > 0) await this.sink.write(unsent);
  }

  /** Runs the next slice, and waits for memory if necessary. Returns null if the plan no longer holds. */
  private async nextSlice(last: Slice): Promise<Slice | null> {
    const run = last.hadLoan ? null : this.tryRun(LENT_MAX.run);
    if (run !== null) return await run;

    const block = await this.state.set.resources.readBlocks.acquire(sliceBytesOf(this.plan, 1), this.sink.client);
    if (isStillUsable(this.state, this.plan)) return await this.slice(block, 1, this.lend());

    block[Symbol.dispose]();
    return null;
  }

  /** Starts a slice of several blocks into memory, unless more than `lentMax` of the pool is in use. */
  private tryRun(lentMax: number): Promise<Slice> | null {
    const { readBlocks } = this.state.set.resources;
    if (readBlocks.lentBytes > readBlocks.capacityBytes * lentMax || !isStillUsable(this.state, this.plan)) return null;

    const block = readBlocks.tryAcquire(sliceBytesOf(this.plan, RUN_BLOCKS), this.sink.client);
    return block === null ? null : this.slice(block, RUN_BLOCKS, null);
  }

  /**
   * Runs one slice, and abandons it if a drive stalls. `keptBlocks`: how many blocks the memory has room for. Never
   * rejects.
   */
  private async slice(block: Block, keptBlocks: number, loan: SocketLoan | null): Promise<Slice> {
    const blocks = loan === null ? keptBlocks : Math.ceil(loan.bytesMax / this.plan.blockBytes);
    const running = this.download.slice(block.bytes, blocks, loan);

    const { promise, resolve, reject } = Promise.withResolvers<SliceResult>();
    const watch = new StallWatch(this.state, this.download, (sent) => {
      block.holdUntil(running.then(() => undefined));
      resolve({ sent, unsent: NO_BYTES, hasFailed: true });
    });
    running.then((result) => {
      watch.end();
      resolve(result);
    }, reject);

    const result = await promise;
    loan?.end(result.sent);
    return { ...result, block, hadLoan: loan !== null };
  }
}

/**
 * Abandons a slice whose read hangs. The set's read timeout decides that, as for any other read: it tells a hung drive
 * from load, and counts the drive as hung until the read has ended.
 */
class StallWatch {
  private cancelPoll: () => void;
  private lastTicket: number | undefined;
  private stall: { readonly sinceMs: number; readonly end: () => void } | null = null;

  constructor(
    private readonly state: RangeReadState,
    private readonly download: Download,
    private readonly abandoned: (sent: SentOnLoan) => void,
  ) {
    this.cancelPoll = state.set.clock.after(POLL_MS, () => this.poll());
  }

  /** Stops the watch. Call it when the slice has ended, abandoned or not. */
  end(): void {
    this.cancelPoll();
    this.endStall();
  }

  private poll(): void {
    const { clock } = this.state.set;
    const read = this.download.awaited;
    const hasMoved = read === null || read.ticket !== this.lastTicket;
    this.lastTicket = read?.ticket;
    this.cancelPoll = clock.after(POLL_MS, () => this.poll());

    if (hasMoved) this.endStall();
    else if (this.stall === null) this.beginStall(read);
    else if (clock.elapsedMs() - this.stall.sinceMs > LOADED_WAIT_MS) this.abandon(read);
  }

  private beginStall(read: AwaitedRead): void {
    const { set } = this.state;
    const ended = Promise.withResolvers<AwaitedRead>();
    this.stall = { sinceMs: set.clock.elapsedMs(), end: () => ended.resolve(read) };
    if (set.readTimeout.wasLoad) return;

    set.readTimeout.wait([positionOf(this.state, read.shard)], [ended.promise]).then(([response]) => {
      if (response === null) this.abandon(read);
    }, ended.reject);
  }

  private endStall(): void {
    this.stall?.end();
    this.stall = null;
  }

  private abandon(read: AwaitedRead): void {
    const sent = this.download.abandon(read);
    if (sent === null) return;

    this.cancelPoll();
    this.abandoned(sent);
  }
}
