/** NativeFlows: downloads on the threads of the codec. It fills `struct download` of native/flow/download.h. */
import type { Codec } from "#base/codec/native.ts";
import { NativeStruct } from "#base/codec/struct.ts";
import { assert, crash } from "#base/core/assert.ts";
import type { SentOnLoan, SocketLoan } from "#base/core/streams/byte-stream.ts";
import { type Disk, step } from "#base/sys/disk.ts";
import { type FlowThreads, flowStep } from "#base/sys/flow-threads.ts";
import {
  type AwaitedRead,
  type Download,
  type DownloadPlan,
  FLOW_BLOCK_BYTES_MAX,
  type Flows,
  NOTHING_SENT,
  type SliceResult,
  sliceBytesOf,
} from "../drive/flows.ts";
import type { LinkPool, ShardLink } from "../drive/shard-access.ts";
import { shardPathOf } from "./frame-steps.ts";

const PLAN = { plan: 0, k: 1, m: 2, blockBytes: 3, partBytes: 4, at: 5, to: 6, sourceCount: 7, sources: 8 } as const;
const SOURCE = { link: 0, names: 1, namesBytes: 2, shards: 3, fields: 4 } as const;
const RESULT = { headBytes: 72, bodyBytes: 73, firstByteNs: 74, unsentOffset: 75, unsentBytes: 76 } as const;
/** The names of the files follow the struct. */
const NAMES_AT = 768;
const GATE = { open: 0, abandoned: 0xffff_ffff } as const;
const NO_BYTES = new Uint8Array(0);

export interface FlowDeps {
  readonly codec: Codec;
  readonly disk: Disk;
  readonly threads: FlowThreads;
}

/** The files of a download that are on this machine, or behind one link. */
interface Source {
  /** Null: this machine. */
  readonly links: LinkPool | null;
  link: ShardLink | null;
  /** Each ends with a zero. */
  names: string;
  /** A bit mask. */
  shards: number;
}

export class NativeFlows implements Flows {
  constructor(private readonly deps: FlowDeps) {}

  download(plan: DownloadPlan): Download | null {
    assert(plan.blockBytes <= FLOW_BLOCK_BYTES_MAX && plan.sources.length === plan.k, "a flow can read the blocks");
    assert(plan.from < plan.to && plan.to <= plan.partBytes, "a range is within its part");
    const { disk, threads } = this.deps;

    const sources = sourcesOf(plan);
    if (sources === null || !threads.admits()) return null;

    // Every pool is asked, so that all of them dial now.
    for (const source of sources) source.link = source.links?.take() ?? null;
    const hasLinks = sources.every(({ links, link }) => links === null || link !== null);
    if (hasLinks && disk.keptFiles?.tryAcquire(localFilesOf(plan)) !== false) {
      return new NativeDownload(plan, sources, this.deps);
    }

    giveLinks(sources, true);
    return null;
  }
}

/**
 * Groups the shard files of a plan by how they are reached. The local files come first, so that they are read while the
 * others are on their way. Null: a drive has no access.
 */
function sourcesOf(plan: DownloadPlan): Source[] | null {
  const sources: Source[] = [];

  for (const { shard, drive, file } of plan.sources) {
    const access = drive.shardAccess;
    if (access === undefined) return null;

    const links = access.kind === "link" ? access.links : null;
    let source = sources.find((known) => known.links === links);
    if (source === undefined) {
      source = { links, link: null, names: "", shards: 0 };
      sources.splice(links === null ? 0 : sources.length, 0, source);
    }

    source.names += `${access.kind === "link" ? access.drive : access.root}/${shardPathOf(file)}\0`;
    source.shards |= 1 << shard;
  }

  return sources;
}

function localFilesOf({ sources }: DownloadPlan): number {
  return sources.filter(({ drive }) => drive.shardAccess?.kind === "path").length;
}

function giveLinks(sources: readonly Source[], areReusable: boolean): void {
  for (const { links, link } of sources) if (link !== null) links?.give(link, areReusable);
}

class NativeDownload implements Download {
  private readonly struct: NativeStruct;
  private readonly address: number;
  private readonly localFiles: number;
  /** "open": it has files open, and has asked its peers for bytes that were not received yet. */
  private state: "new" | "open" | "complete" | "failed" = "new";
  private isRunning = false;
  private isClosed = false;

  constructor(
    private readonly plan: DownloadPlan,
    private readonly sources: readonly Source[],
    private readonly deps: FlowDeps,
  ) {
    const namesBytes = sources.reduce((sum, { names }) => sum + Buffer.byteLength(names), 0);
    this.struct = new NativeStruct(NAMES_AT + namesBytes);
    this.address = deps.codec.ptr(this.struct.bytes);
    this.localFiles = localFilesOf(plan);

    this.writePlan();
    this.writeSources();
  }

  private writePlan(): void {
    const { struct, plan } = this;
    struct.set(PLAN.plan, this.deps.codec.plan(plan.k, plan.m));
    struct.set(PLAN.k, plan.k);
    struct.set(PLAN.m, plan.m);
    struct.set(PLAN.blockBytes, plan.blockBytes);
    struct.set(PLAN.partBytes, plan.partBytes);
    struct.set(PLAN.at, plan.from);
    struct.set(PLAN.to, plan.to);
    struct.set(PLAN.sourceCount, this.sources.length);
  }

  private writeSources(): void {
    const { struct } = this;
    let namesAt = NAMES_AT;

    for (const [index, { link, names, shards }] of this.sources.entries()) {
      const source = PLAN.sources + index * SOURCE.fields;
      const namesBytes = struct.bytes.write(names, namesAt);

      struct.set(source + SOURCE.link, link === null ? 0 : this.deps.codec.ptr(link.memory));
      struct.set(source + SOURCE.names, this.address + namesAt);
      struct.set(source + SOURCE.namesBytes, namesBytes);
      struct.set(source + SOURCE.shards, shards);
      namesAt += namesBytes;
    }
  }

  async slice(memory: Uint8Array, blocks: number, loan: SocketLoan | null): Promise<SliceResult> {
    assert(!this.isRunning && !this.isClosed, "a download has one slice at a time");
    assert(this.state === "new" || this.state === "open", "a download that is over has no slice");
    assert(memory.length >= sliceBytesOf(this.plan, loan === null ? blocks : 1), "the memory holds the slice");
    const { struct } = this;
    const { threads } = this.deps;
    if (!threads.admits()) return { sent: NOTHING_SENT, unsent: NO_BYTES, hasFailed: true };

    // The thread resets these too, but not if it cannot be made.
    for (const field of Object.values(RESULT)) struct.set(field, 0);

    this.isRunning = true;
    const socket = step.use(loan?.descriptor ?? -1);
    const { error, failedStep } = await threads.run([socket, flowStep.download(struct.bytes, memory, blocks, loan)]);
    this.isRunning = false;

    const hasRun = failedStep !== 0;
    if (hasRun && error !== 0) this.state = "failed";
    else if (hasRun) this.state = struct.get(PLAN.at) === this.plan.to ? "complete" : "open";
    if (this.isClosed) this.release();

    const { sent } = this;
    const unsentOffset = struct.get(RESULT.unsentOffset);
    const unsent = memory.subarray(unsentOffset, unsentOffset + struct.get(RESULT.unsentBytes));
    threads.counts.downloadBytes += sent.bodyBytes + unsent.length;
    if (error !== 0) threads.counts.faults++;
    return { sent, unsent, hasFailed: error !== 0 };
  }

  private get sent(): SentOnLoan {
    const { struct } = this;
    return {
      headBytes: struct.get(RESULT.headBytes),
      bodyBytes: struct.get(RESULT.bodyBytes),
      firstByteMs: struct.get(RESULT.firstByteNs) / 1e6,
    };
  }

  get awaited(): AwaitedRead | null {
    const ticket = this.deps.codec.symbols.sherd_download_ticket(this.address);
    return ticket === GATE.open || ticket === GATE.abandoned ? null : { ticket, shard: (ticket & 0xff) - 1 };
  }

  abandon({ ticket }: AwaitedRead): SentOnLoan | null {
    if (this.deps.codec.symbols.sherd_download_abandon(this.address, ticket) === 0) return null;

    for (const { link } of this.sources) link?.shutdown();
    return this.sent;
  }

  close(): void {
    assert(!this.isClosed, "a download is closed once");
    this.isClosed = true;
    if (!this.isRunning) this.release();
  }

  private release(): void {
    const { disk } = this.deps;
    giveLinks(this.sources, this.state === "new" || this.state === "complete");
    disk.keptFiles?.release(this.localFiles);

    if (this.state !== "open") return;
    disk.run([flowStep.downloadClose(this.struct.bytes)], true).catch(crash);
  }
}
