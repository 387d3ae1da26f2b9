/**
 * PeerNode: a host of the arguments. It is dialled until it answers, and again whenever the connection is lost. A host
 * that turns out to be this node is dialled again as long as that is in doubt: its name may have been stale.
 */
import { bad, type Outcome } from "../core/fan-out.ts";
import type { Peer, PeerTopic } from "../core/peers.ts";
import type { UpgradeTarget } from "../http/upgrade.ts";
import type { Log } from "../observe/log.ts";
import { DriveError } from "../storage/drive/drive.ts";
import { ClockDifference, type CommonTime } from "./clock-difference.ts";
import type { Hello, Pulse } from "./hello.ts";
import { type DialOptions, dialNode } from "./node-connections.ts";
import { RemoteNode } from "./remote-node.ts";

/** The pause is doubled after each attempt that fails. */
const REDIAL_MS = { min: 200, max: 1_000 } as const;
const RECHECK_MS = 2_000;

/** What a node thinks of another one that answers. */
export interface Judgement {
  /** It is this node. */
  readonly isSelf: boolean;
  /** Why it cannot be used; null = it can. */
  readonly refusal: string | null;
}

export interface PeerNodeOptions extends DialOptions {
  /** The host as the arguments name it. */
  readonly name: string;
  readonly target: UpgradeTarget;
  readonly log: Log;
  readonly time: CommonTime;
  /** The name of this node; "" = not known yet. */
  readonly ownName: () => string;
  readonly judge: (told: Hello, name: string) => Judgement;
  /** Whether a host that led to this node has to be dialled again. */
  readonly isInDoubt: () => boolean;
  /** Called after each attempt to dial. */
  readonly dialled: () => void;
  /** The node is there, or has drives now that it did not have before. */
  readonly connected: () => void;
}

export class PeerNode implements Peer {
  readonly remote: RemoteNode;
  /** The last attempt to dial led to this node. */
  isSelf = false;
  private metSelf = false;
  readonly clock = new ClockDifference();
  private readonly first = Promise.withResolvers<void>();
  private isStopped = false;
  private wake: () => void = () => undefined;
  private reported = "";
  private pauseMs: number = REDIAL_MS.min;

  constructor(private readonly options: PeerNodeOptions) {
    const judge = (told: Hello): string | null => {
      const { isSelf, refusal } = options.judge(told, options.name);
      this.metSelf ||= isSelf;
      const hasMoreDrives = told.drives.length > this.remote.drives.length;
      if (!isSelf && refusal === null && this.isConnected && hasMoreDrives) queueMicrotask(options.connected);
      return isSelf ? "it is this node" : refusal;
    };
    const felt = (pulse: Pulse, askedMs: number): void => this.compareClocks(pulse, askedMs);
    this.remote = new RemoteNode({ ...options, judge, felt });
  }

  get name(): string {
    return this.options.name;
  }
  get isConnected(): boolean {
    return this.remote.calls?.isOpen === true;
  }
  /** Resolves when the host was dialled once. */
  get tried(): Promise<void> {
    return this.first.promise;
  }

  async ask(topic: PeerTopic, request: Uint8Array, isQuick = true): Promise<Outcome<Uint8Array>> {
    const { calls } = this.remote;
    if (calls === null) return bad(new DriveError("Faulty", `${this.name}: there is no connection`));
    return await calls.ask(topic, { request, from: this.options.ownName(), isQuick });
  }

  start(): void {
    this.keepConnected().catch(broken);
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
    const { target, log, connected } = this.options;
    while (!this.isStopped) {
      this.metSelf = false;
      const dialled = await dialNode(this.remote, target, this.options);
      if (this.isStopped) this.remote.close();
      this.isSelf = this.metSelf;
      this.first.resolve();
      if (this.isStopped) return;
      this.options.dialled();
      if (this.isSelf) {
        do await this.pause(RECHECK_MS);
        while (!this.isStopped && !this.options.isInDoubt());
        continue;
      }
      if (dialled.ok) {
        log.info("node connected", { node: this.name });
        this.reported = "";
        this.pauseMs = REDIAL_MS.min;
        connected();
        const reason = await this.remote.loss;
        this.remote.close(reason); // the other connection, too
        this.clock.forget();
        this.options.time.forget(this.name);
        this.report(reason);
      } else if (this.pauseMs === REDIAL_MS.max) this.report(dialled.error.message);
      await this.pause(this.pauseMs);
      this.pauseMs = Math.min(REDIAL_MS.max, 2 * this.pauseMs);
    }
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

  /** Each reason once. */
  private report(message: string): void {
    if (!this.isStopped && message !== this.reported)
      this.options.log.warn("node not connected", { node: this.name, message });
    this.reported = message;
  }

  /** The other clock was read between the question and now. */
  private compareClocks({ nowMs }: Pulse, askedMs: number): void {
    const { clock, log, time } = this.options;
    if (this.isConnected) time.look(this.name, nowMs);
    const halfWayMs = (clock.elapsedMs() - askedMs) / 2;
    if (!this.clock.look(Math.round(nowMs + halfWayMs - clock.nowMs()))) return;
    const message = "set the clocks of both nodes: what is written later may count as older";
    log.warn("clock skew detected", { node: this.name, aheadMs: this.clock.aheadMs, message });
  }
}

function broken(error: unknown): never {
  throw error;
}
