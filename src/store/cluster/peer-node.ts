/**
 * PeerNode: one process of a host on the command line. It is dialled until it responds, and again whenever the
 * connection is lost. A host that turns out to be this node is redialled until that is confirmed, because its name may
 * have been stale. While the direct connection is down, the host is reached through another node if possible (ADR
 * 0068).
 */

import { crash } from "#base/core/assert.ts";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import type { Peer, PeerTopic } from "#base/core/peers.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { UpgradeTarget } from "#base/http/upgrade.ts";
import type { Log } from "#base/observe/log.ts";
import { DriveError } from "#store/storage/drive/drive.ts";
import type { NativeLink } from "#store/storage/files/native-link.ts";
import { IDLE_MS } from "./call-client.ts";
import { ClockDifference, type CommonTime } from "./clock-difference.ts";
import { ConnectionLog } from "./connection-log.ts";
import type { LinkSetup } from "./flows/served-links.ts";
import { ShardLinks } from "./flows/shard-links.ts";
import type { Heartbeat, Hello } from "./hello.ts";
import { type ConnectionPair, type DialOptions, dialLink, dialPair, isIncompatible } from "./node-connections.ts";
import { type RemoteHost, RemoteNode } from "./remote-node.ts";

/** Exponential backoff between failed dial attempts. */
const REDIAL: Backoff = { firstMs: 200, maxMs: 1_000 };
const RECHECK_MS = 2_000;
/** The head start of a direct dial before a relay is tried too, for each process that shares the port. */
const HEAD_START_MS = 200;
/** Nodes that start together are slow to accept, and a relay would triple their handshakes. */
const STARTING_HEAD_START_MS = 2_000;
/**
 * Interval between retries of the direct connection while a relay is in use. Changing the route fails the calls in
 * flight.
 */
const DIRECT_RETRY_MS = 2_000;

/** Connections to the host. `via`: the name of the node that relays them; null = they are direct. */
interface Path {
  readonly pair: ConnectionPair;
  readonly via: string | null;
}

/** The verdict on a host that responds. */
export interface HostVerdict {
  /** It is this node. */
  readonly isSelf: boolean;
  /** Why it cannot be used; null = it can. */
  readonly refusal: string | null;
}

export interface PeerNodeOptions extends DialOptions {
  /** The host as the arguments name it. */
  readonly name: string;
  /** See `Peer.number`. */
  readonly number: number;
  readonly host: RemoteHost;
  readonly target: UpgradeTarget;
  readonly log: Log;
  readonly time: CommonTime;
  /** The name of this node; "" = not known yet. */
  readonly ownName: () => string;
  readonly evaluate: (hello: Hello, name: string) => HostVerdict;
  /** Whether this node is shutting down. */
  readonly isStopping: () => boolean;
  /** See `ClientOptions`. */
  readonly isStarting?: () => boolean;
  /** The interval between the pings of an idle host whose drives are all in order. */
  readonly idleMs: () => number;
  /** Whether a host that led to this node has to be dialled again. */
  readonly isInDoubt: () => boolean;
  /** Finds a node that has a working direct connection to this host; null = there is none. */
  readonly findRelay: () => Promise<Pick<PeerNode, "name" | "target"> | null>;
  /** Whether so many hosts are missing heartbeats that load is a likelier cause than a cut route. */
  readonly isLoad: () => boolean;
  /** Called after each attempt to dial. */
  readonly dialled: () => void;
  /** Called when the node has connected, or has drives that it did not have before. */
  readonly connected: () => void;
}

export class PeerNode implements Peer {
  readonly remote: RemoteNode;
  /** The index of the host, until the layout has been read. */
  number: number;
  /** The last attempt to dial led to this node. */
  isSelf = false;
  /** Names both builds if the last attempt to dial found no common wire version. Otherwise null. */
  incompatibility: string | null = null;
  private metSelf = false;
  readonly clock = new ClockDifference();
  private readonly first = Promise.withResolvers<void>();
  private isStopped = false;
  private wake: () => void = () => undefined;
  private readonly connectionLog: ConnectionLog;
  /** The node that relays the present connections; null = they are direct. */
  private via: string | null = null;
  private onStall: () => void = () => undefined;

  constructor(private readonly options: PeerNodeOptions) {
    this.number = options.number;
    this.connectionLog = new ConnectionLog(options);

    const evaluate = (hello: Hello): string | null => {
      const { isSelf, refusal } = options.evaluate(hello, options.name);
      this.metSelf ||= isSelf;

      const hasMoreDrives = hello.drives.length > this.remote.drives.length;
      if (!isSelf && refusal === null && this.isConnected && hasMoreDrives) queueMicrotask(options.connected);
      return isSelf ? "it is this node" : refusal;
    };

    const onHeartbeat = (heartbeat: Heartbeat, sentMs: number): void => this.compareClocks(heartbeat, sentMs);
    // Only a pong tells that a drive is back, and writes leave it out until then.
    const idleMs = (): number => (this.remote.calls?.areDrivesOk === true ? options.idleMs() : IDLE_MS.min);
    const client = { ...options, evaluate, onHeartbeat, idleMs, stalled: () => this.onStall() };
    this.remote = new RemoteNode(client, options.host, options.links && this.shardLinks(options.links));
  }

  private shardLinks(links: LinkSetup): ShardLinks {
    const { clock, traffic } = this.options;
    return new ShardLinks({ native: links.native, clock, traffic, dial: () => this.dialShardLink(links) });
  }

  /** Opens a shard link to the peer, or returns null if that is not possible. Links are never relayed. */
  private async dialShardLink(links: LinkSetup): Promise<NativeLink | null> {
    const { linkOffer, facts } = this.remote;
    if (linkOffer === undefined || !this.isConnected || this.via !== null) return null;

    const link = await dialLink(this.target, linkOffer, { ...this.options, links, processes: facts.processes });
    if (!link.ok) this.options.log.debug("shard link failed", { node: this.name, message: link.error.message });
    return link.ok ? link.value : null;
  }

  get name(): string {
    return this.options.name;
  }

  get isConnected(): boolean {
    return this.remote.calls?.isOpen === true;
  }

  get target(): UpgradeTarget {
    return this.options.target;
  }

  /** Whether the host responds over a direct connection. */
  get isDirect(): boolean {
    return this.via === null && this.remote.calls?.isUnresponsive === false;
  }

  /** Whether the host is starting or stopping, or has not been away for long enough to be reported. */
  get isSettling(): boolean {
    if (this.isSelf) return false;
    if (!this.isConnected) return !this.connectionLog.isReported;
    return this.remote.isStopping || !this.remote.hasOpened;
  }

  /** Resolves when the host was dialled once. */
  get tried(): Promise<void> {
    return this.first.promise;
  }

  async request(topic: PeerTopic, request: Uint8Array, isQuick = true): Promise<Outcome<Uint8Array>> {
    const { calls } = this.remote;
    if (calls === null) return bad(new DriveError("Faulty", `${this.name}: not connected`));
    return await calls.request(topic, { request, from: this.options.ownName(), isQuick });
  }

  start(): void {
    this.keepConnected().catch(crash);
  }

  stop(): void {
    this.isStopped = true;
    this.remote.close();
    this.wake();
  }

  /** Ends the backoff of a host that has no connection. */
  dialNow(): void {
    if (!this.isSelf) this.wake();
  }

  private async keepConnected(): Promise<void> {
    let failures = 0;
    while (!this.isStopped) {
      this.metSelf = false;
      const path = await this.dial();
      const dialled = path.ok ? await this.use(path.value) : path;

      this.isSelf = this.metSelf;
      this.incompatibility = !dialled.ok && isIncompatible(dialled.error) ? dialled.error.message : null;
      this.first.resolve();
      if (this.isStopped) return;
      this.options.dialled();

      if (this.isSelf) {
        do await this.pause(RECHECK_MS);
        while (!this.isStopped && !this.options.isInDoubt());
        continue;
      }

      if (dialled.ok) {
        failures = 0;
        this.options.connected();
        this.onLost(await this.followRoutes());
      } else {
        this.connectionLog.dialFailed(dialled.error);
      }

      failures++;
      await this.pause(delayAfter(REDIAL, failures));
    }
  }

  private onLost(reason: string): void {
    this.remote.close(reason); // the other connection, too
    this.clock.forget();
    this.options.time.forget(this.name);
    if (!this.isStopped) this.connectionLog.lost(reason, this.remote.isStopping);
  }

  /** Dials directly, and through a relay too if that fails or is slow. The first to succeed is taken. */
  private async dial(): Promise<Outcome<Path>> {
    const direct = this.dialDirectly();
    const processes = Math.max(this.options.processes ?? 1, this.remote.facts.processes);
    const leastMs = this.options.isStarting?.() === true ? STARTING_HEAD_START_MS : 0;
    const headStartMs = Math.max(leastMs, HEAD_START_MS * processes);
    const early = await withTimeout(this.options.clock, headStartMs, direct);
    if (early?.ok === true) return early;

    const relayed = this.dialRelayed();
    let chosen = await Promise.race([direct, relayed]);
    if (!chosen.ok) {
      const both = await Promise.all([direct, relayed]);
      chosen = both.find(({ ok }) => ok) ?? both.find((path) => !path.ok && isIncompatible(path.error)) ?? both[0];
    }

    for (const dialling of [direct, relayed]) {
      dialling.then((path) => {
        if (path !== chosen) discard(path);
      }, crash);
    }
    return chosen;
  }

  private async dialDirectly(): Promise<Outcome<Path>> {
    const pair = await (this.options.dial ?? dialPair)(this.target, this.options);
    return pair.ok ? good({ pair: pair.value, via: null }) : pair;
  }

  private async dialRelayed(): Promise<Outcome<Path>> {
    const relay = this.isStopped ? null : await this.options.findRelay();
    if (relay === null) return bad(new DriveError("Faulty", `no other node reaches ${this.name}`));

    const pair = await (this.options.dial ?? dialPair)(relay.target, this.options, this.name);
    return pair.ok ? good({ pair: pair.value, via: relay.name }) : pair;
  }

  /** Replaces the present connections, if the host is accepted on the new ones. */
  private async use({ pair, via }: Path): Promise<Outcome<void>> {
    const attached = await this.remote.attach(...pair);
    if (this.isStopped) this.remote.close();
    if (!attached.ok || this.isStopped) return attached;

    this.via = via;
    this.connectionLog.connected(via);
    return attached;
  }

  /**
   * Changes to a relay when the direct connection stalls, and back when it works again. Resolves with the reason when
   * the connections in use are lost.
   */
  private async followRoutes(): Promise<string> {
    for (;;) {
      const loss = this.remote.loss;
      let isLost = false;
      const lost = loss.then(() => {
        isLost = true;
      });

      const dialling = this.dialOtherRoute(() => isLost);
      const path = await Promise.race([dialling, lost]);
      if (path == null || isLost) {
        this.wake();
        this.onStall();
        dialling.then((late) => {
          if (late !== null) discard(good(late));
        }, crash);
        return await loss;
      }

      const attached = await this.use(path);
      if (attached.ok) this.options.connected();
    }
  }

  /**
   * Dials until it finds a better route: a direct route instead of a relay, or a relay instead of a stalled route.
   * Returns null if the connections in use are lost first.
   */
  private async dialOtherRoute(isLost: () => boolean): Promise<Path | null> {
    const isRelayed = this.via !== null;
    while (!isLost() && !this.isStopped) {
      await (isRelayed ? this.pause(DIRECT_RETRY_MS) : this.nextStall());
      if (isLost() || this.isStopped) break;
      // Relays would add their handshakes to the load. If the route is cut after all, it is lost soon, and relayed
      // then.
      if (!isRelayed && this.options.isLoad()) continue;

      const path = await (isRelayed ? this.dialDirectly() : this.dialRelayed());
      // A host that merely paused responds on the direct connection again before a new handshake completes.
      if (path.ok && (isRelayed || !this.isDirect)) return path.value;

      if (this.via !== null && !isLost() && !this.remote.isStopping) this.connectionLog.directDialFailed(this.via);
      discard(path);
    }
    return null;
  }

  private nextStall(): Promise<void> {
    return new Promise((resolve) => {
      this.onStall = resolve;
    });
  }

  private pause(ms: number): Promise<void> {
    if (this.isStopped) return Promise.resolve();

    return new Promise((resolve) => {
      const cancel = this.options.clock.after(ms, resolve);
      this.wake = () => {
        cancel();
        resolve();
      };
    });
  }

  /**
   * Samples the peer's clock from a heartbeat, and warns of clock skew. The peer's clock was read between `sentMs` and
   * now.
   */
  private compareClocks({ nowMs }: Heartbeat, sentMs: number): void {
    const { clock, log, time, process = 0 } = this.options;
    if (this.isConnected) time.sample(this.name, nowMs);

    // All processes of a node have one clock.
    const isNews = this.clock.sample({ sentMs, peerMs: nowMs, receivedMs: clock.nowMs() });
    if (!isNews || process > 0) return;

    const message = "synchronize the clocks of both nodes: a later write may be ordered before an earlier one";
    log.warn("clock skew detected", { node: this.name, aheadMs: this.clock.aheadMs, message });
  }
}

function discard(path: Outcome<Path>): void {
  if (!path.ok) return;

  const [calls, data] = path.value.pair;
  calls.close();
  data.close();
}
