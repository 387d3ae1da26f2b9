/**
 * ShardLinks: the links that this process has dialled to one other. A link is a TCP connection of its own that carries
 * shard files between threads of the codec (codec/native/flow/link.h, ADR 0143).
 *
 * Nobody waits for a link. A caller that finds none idle uses RPCs this time, and one is dialled for the next. So a
 * relay, a proxy or a limit that keeps links from working only costs processor time.
 */
import { crash } from "#base/core/assert.ts";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { LinkPool, ShardLink } from "#store/storage/drive/shard-access.ts";
import type { NativeLink, NativeLinks } from "#store/storage/files/native-link.ts";
import type { FramingOptions } from "../wire/framed-connection.ts";

const LINKS_MAX = 64;
const DIALS_MAX = 8;
const REDIAL: Backoff = { firstMs: 500, maxMs: 30_000 };
/** An idle link is closed after one to two times this, well before its server or a firewall would drop it. */
const IDLE_MS = 10_000;
/** A link has one key for each direction. AES-GCM allows several times this much (RFC 8446 §5.5). */
const RETIRED_BYTES = 64 * 1024 ** 3;

export interface ShardLinksDeps {
  /** Null: there is no way to the peer now, or it has refused. */
  readonly dial: () => Promise<NativeLink | null>;
  readonly native: NativeLinks;
  readonly clock: Clock;
  readonly traffic?: FramingOptions["traffic"];
}

export class ShardLinks implements LinkPool {
  /**
   * The last is taken first: the one that has received most, or else the newest. Its TCP window is the widest, and a
   * distant peer's first frame on a narrow one can take so long that the download counts the drive as hung.
   */
  private idle: { readonly link: NativeLink; readonly sinceMs: number }[] = [];
  private readonly lent = new Set<NativeLink>();
  private dialling = 0;
  private failures = 0;
  private notBeforeMs = 0;
  /** Counts the calls of `closeAll`. A dial that began before one is of no use. */
  private generation = 0;
  private cancelSweep: (() => void) | null = null;

  constructor(private readonly deps: ShardLinksDeps) {}

  get clock(): Clock {
    return this.deps.clock;
  }

  take(): ShardLink | null {
    const link = this.idle.pop()?.link;
    if (link === undefined) {
      this.dialAnother();
      return null;
    }

    this.lent.add(link);
    return link;
  }

  give(borrowed: ShardLink, isReusable: boolean): void {
    const link = borrowed as NativeLink;
    this.lent.delete(link);
    if (this.deps.traffic !== undefined) link.addTraffic(this.deps.traffic);

    if (isReusable && link.isOpen && link.totalBytes < RETIRED_BYTES) this.keep(link);
    else this.close(link);
  }

  /** Closes all links, after the peer's connections were lost. Requests in flight fail at once. */
  closeAll(): void {
    this.generation++;
    this.failures = 0;
    this.notBeforeMs = 0;

    for (const link of this.lent) link.shutdown();
    for (const { link } of this.idle.splice(0)) this.close(link);

    this.cancelSweep?.();
    this.cancelSweep = null;
  }

  private dialAnother(): void {
    const { clock, native } = this.deps;
    const dialsMax = this.failures > 0 ? 1 : DIALS_MAX;
    if (this.dialling >= dialsMax || this.dialling + this.lent.size >= LINKS_MAX) return;
    if (clock.elapsedMs() < this.notBeforeMs || !native.dialled.tryAcquire(1)) return;

    this.dial().catch(crash);
  }

  private async dial(): Promise<void> {
    const { clock, native } = this.deps;
    const { generation } = this;

    this.dialling++;
    const link = await this.deps.dial();
    this.dialling--;

    if (link === null) {
      native.dialled.release(1);
      // Dials that fail together count as one failure.
      if (clock.elapsedMs() >= this.notBeforeMs) this.failures++;
      this.notBeforeMs = clock.elapsedMs() + delayAfter(REDIAL, Math.max(1, this.failures));
      return;
    }

    this.failures = 0;
    if (generation === this.generation) this.keep(link);
    else this.close(link);
  }

  private keep(link: NativeLink): void {
    const { clock } = this.deps;
    const place = this.idle.findLastIndex((other) => other.link.receivedBytes <= link.receivedBytes) + 1;
    this.idle.splice(place, 0, { link, sinceMs: clock.elapsedMs() });
    this.cancelSweep ??= clock.after(IDLE_MS, () => this.sweep());
  }

  private sweep(): void {
    const { clock } = this.deps;
    const oldestMs = clock.elapsedMs() - IDLE_MS;

    for (const { link, sinceMs } of this.idle) if (sinceMs <= oldestMs) this.close(link);
    this.idle = this.idle.filter(({ sinceMs }) => sinceMs > oldestMs);

    this.cancelSweep = this.idle.length === 0 ? null : clock.after(IDLE_MS, () => this.sweep());
  }

  private close(link: NativeLink): void {
    link.close();
    this.deps.native.dialled.release(1);
  }
}
