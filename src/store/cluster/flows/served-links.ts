/** ServedLinks: the links that peers have dialled to this process. Each has a thread of the codec until it ends. */

import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { LinkKeys, NativeLink, NativeLinks } from "#store/storage/files/native-link.ts";
import type { LinkOffer } from "../hello.ts";
import type { FramingOptions } from "../wire/framed-connection.ts";

const KEY_BYTES = 32;
/** A link ends if its peer has sent or read nothing for this long. Peers close idle links sooner. */
const SILENCE_MS = 60_000;
const TRAFFIC_POLL_MS = 1_000;

/** What a process needs to dial and to serve links. */
export interface LinkSetup {
  readonly native: NativeLinks;
  /** Shards may travel without encryption, to and from peers that allow it too. */
  readonly allowsClear: boolean;
  /** The root directory of a drive of this node. */
  readonly rootOf: (endpoint: string) => string;
}

export interface ServedLinksDeps extends LinkSetup {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly traffic?: FramingOptions["traffic"];
}

export class ServedLinks {
  readonly offer: LinkOffer;
  private readonly links = new Set<NativeLink>();
  private cancelPoll: (() => void) | null = null;
  private isClosed = false;

  constructor(private readonly deps: ServedLinksDeps) {
    this.offer = { key: deps.rng.fill(new Uint8Array(KEY_BYTES)), allowsClear: deps.allowsClear };
  }

  get hasRoom(): boolean {
    const { served } = this.deps.native;
    return !this.isClosed && served.inUse < served.capacity;
  }

  /**
   * Serves an authenticated socket, and resolves when its link has ended. The caller closes `descriptor` as soon as
   * this returns. `endpoints`: of the drives, by their numbers.
   */
  async serve(descriptor: number, keys: LinkKeys, endpoints: readonly string[]): Promise<void> {
    const { native, allowsClear, rootOf, clock } = this.deps;
    if (this.isClosed || !native.served.tryAcquire(1)) return;

    const link = native.adopt(descriptor, { keys, allowsClear, timeoutMs: SILENCE_MS });
    if (link !== null) {
      this.links.add(link);
      this.cancelPoll ??= clock.after(TRAFFIC_POLL_MS, () => this.poll());
      await link.serve(endpoints.map(rootOf));

      this.countTraffic(link);
      this.links.delete(link);
      link.close();
    }

    native.served.release(1);
  }

  close(): void {
    this.isClosed = true;
    this.cancelPoll?.();
    for (const link of this.links) link.shutdown();
  }

  private poll(): void {
    for (const link of this.links) this.countTraffic(link);
    this.cancelPoll = this.links.size === 0 ? null : this.deps.clock.after(TRAFFIC_POLL_MS, () => this.poll());
  }

  private countTraffic(link: NativeLink): void {
    if (this.deps.traffic !== undefined) link.addTraffic(this.deps.traffic);
  }
}
