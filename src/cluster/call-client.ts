/**
 * CallClient: the side of a link that asks. Each call ends with an answer, whatever the other side does: when the link
 * is lost, one that was written to it is a Timeout (its effect is unknown), any other one Faulty (nothing changed). One
 * that takes longer than a drive's own guard waits is given up, and the other side is told.
 */
import { DeadlineWatch, type Watched } from "../core/deadline-watch.ts";
import { bad, good } from "../core/fan-out.ts";
import { FormatError } from "../core/format-error.ts";
import { MsgpackWriter } from "../core/formats/msgpack.ts";
import { DriveError, type DriveOutcome, type DriveState } from "../storage/drive/drive.ts";
import { WAIT_MS } from "../storage/drive/wait-limits.ts";
import { untilBeat } from "../sys/clock.ts";
import type { Connection } from "../sys/connection.ts";
import { type Hello, hello, PROTOCOL_VERSION, type Pulse, pulse } from "./hello.ts";
import { readError } from "./wire/drive-error-shape.ts";
import { FRAME, type Frame, type FrameHead } from "./wire/frame.ts";
import { FrameLink, type LinkOptions, type LinkUser } from "./wire/frame-link.ts";
import { bytes, text } from "./wire/shape.ts";

const CALLS_MAX = 4_096;
/** An xl.meta has at most 256 MiB. */
const ANSWER_BYTES_MAX = 257 * 1024 * 1024;
const DEADLINE_MS = 1.5 * WAIT_MS.call;
/** For what a client may wait for. */
const QUICK_MS = 5_000;
const ID_END = 2 ** 32;
const FIELDS_BYTES = 4096;
/** Memory for larger fields is not kept. */
const FIELDS_KEPT = 1024 * 1024;

/** Between two looks at whether the other side is heard, while calls wait and without any. */
const LOOK_MS = { busy: 100, idle: 1_000 } as const;
/** Looks without a byte, after which its drives hang, after which a relay is tried, and after which it is away. */
const SILENT = { hanging: 2, stalled: 5, away: 20 } as const;

export interface Request<T> {
  /** Default: a call to a drive. */
  readonly kind?: typeof FRAME.request;
  readonly number: number;
  /** For errors. */
  readonly name: string;
  /** False: it takes as long as there is to do. */
  readonly isTimed: boolean;
  /** It is given up after 5 seconds. */
  readonly isQuick?: boolean;
  write(to: MsgpackWriter): void;
  /** Reads the answer. Its region is given back afterwards, unless `keepsRegion` leaves that to the caller. */
  read(frame: Frame): T;
  readonly keepsRegion?: boolean;
  readonly place?: number;
  readonly bulk?: Uint8Array | null;
}

export interface ClientOptions extends LinkOptions {
  readonly deadlineMs?: number;
  /** The other side has said what it is, at first or anew. Returns why it is refused; null = it is not. */
  readonly judge?: (told: Hello) => string | null;
  /** `sentMs`: when the pulse was asked for, by the monotonic clock. */
  readonly felt?: (pulse: Pulse, sentMs: number) => void;
  /** The other side has been silent for so long that another route is worth trying. */
  readonly stalled?: () => void;
  readonly ended?: (reason: string) => void;
}

const NO_HEAD = { id: 0, number: 0, drive: 0, place: 0 } as const;

export class CallClient implements LinkUser {
  private readonly link: FrameLink;
  private readonly calls = new Map<number, PendingCall>();
  private fields = new MsgpackWriter(FIELDS_BYTES);
  private readonly watch: DeadlineWatch;
  private readonly quickWatch: DeadlineWatch;
  private readonly greeting = Promise.withResolvers<DriveOutcome<Hello>>();
  private lastId = 0;
  /** Since the last look, and what was under way then. */
  private asked = 0;
  private isIdle = false;
  private silentLooks = 0;
  private pingedMs = 0;
  /** No call waited at the last look. The answers stand for a pong, so that an idle link is pinged once a second. */
  private hasAnsweredAll = false;
  private stopLooking: () => void = () => undefined;
  private states: readonly DriveState[] = [];
  private reason = "";

  constructor(
    connection: Connection,
    private readonly options: ClientOptions,
  ) {
    this.link = new FrameLink(connection, this, options);
    const after = (ms: number, run: () => void): unknown => options.clock.after(ms, run);
    this.watch = new DeadlineWatch(after, options.deadlineMs ?? DEADLINE_MS);
    this.quickWatch = new DeadlineWatch(after, QUICK_MS);
    this.link.start();
    this.look();
  }

  /** What the other side says of itself. */
  get hello(): Promise<DriveOutcome<Hello>> {
    return this.greeting.promise;
  }
  get isOpen(): boolean {
    return this.link.isOpen;
  }
  close(reason = "it is not needed any more"): void {
    this.link.close(reason);
  }

  get isSilent(): boolean {
    return !this.link.isOpen || this.silentLooks >= SILENT.hanging;
  }

  stateOf(drive: number): DriveState {
    if (!this.link.isOpen) return "faulty";
    if (this.isSilent) return "suspect";
    return this.states[drive] ?? "faulty";
  }

  /** `drive`: the number that the other node gives the drive. `endpoint`: its name in errors; "" = none. */
  call<T>(request: Request<T>, drive = 0, endpoint = ""): Promise<DriveOutcome<T>> {
    if (!this.link.isOpen || this.calls.size >= CALLS_MAX) {
      const why = this.link.isOpen ? `${CALLS_MAX} calls are under way already` : this.reason;
      return Promise.resolve(bad(new DriveError("Faulty", `${nameOfCall(request, endpoint)}: ${why}`)));
    }
    const { kind = FRAME.call, number, place = 0, bulk = null } = request;
    const id = this.nextId();
    if (this.fields.length > FIELDS_KEPT) this.fields = new MsgpackWriter(FIELDS_BYTES);
    else this.fields.clear();
    request.write(this.fields);
    if (this.asked++ === 0 && this.isIdle) this.look();
    const { promise, resolve } = Promise.withResolvers<DriveOutcome<T>>();
    const frame = this.link.writer.send({ kind, id, number, drive, place }, this.fields, bulk);
    const call = new PendingCall(this, { id, frame, request: request as Request<unknown>, endpoint, resolve });
    this.calls.set(id, call);
    if (request.isQuick === true) this.quickWatch.watch(call);
    else if (request.isTimed) this.watch.watch(call);
    return promise;
  }

  /** Asks the node itself, and not one of its drives. `from`: the name of this node. */
  ask(
    topic: number,
    { request, from, isQuick }: { readonly request: Uint8Array; readonly from: string; readonly isQuick: boolean },
  ): Promise<DriveOutcome<Uint8Array>> {
    return this.call({
      kind: FRAME.request,
      number: topic,
      name: `question ${topic}`,
      isTimed: true,
      isQuick,
      write: (to) => {
        text.write(to, from);
        bytes.write(to, request);
      },
      read: ({ fields }) => bytes.read(fields),
    });
  }

  /** For PendingCall. */
  cancel(id: number): void {
    if (this.link.isOpen) this.link.writer.send({ ...NO_HEAD, kind: FRAME.cancel, id }, null);
  }

  private nextId(): number {
    do this.lastId = (this.lastId + 1) % ID_END;
    while (this.calls.has(this.lastId));
    return this.lastId;
  }

  // ---- LinkUser

  boundOf({ kind }: FrameHead): number {
    const isExpected = kind === FRAME.hello || kind === FRAME.answer || kind === FRAME.refusal || kind === FRAME.pong;
    return isExpected ? ANSWER_BYTES_MAX : -1;
  }

  took(frame: Frame): void {
    if (frame.kind === FRAME.pong) this.feel(pulse.read(frame.fields));
    else if (frame.kind === FRAME.hello) this.greeted(hello.read(frame.fields));
    else {
      const call = this.calls.get(frame.id);
      if (call === undefined) throw new FormatError(`an answer to ${frame.id}, which was not asked`);
      const outcome = frame.kind === FRAME.refusal ? bad(readError(frame.number, frame.fields)) : call.read(frame);
      this.calls.delete(frame.id);
      this.endWatch(call);
      call.end(outcome);
      if (call.keepsRegion) return;
    }
    if (frame.region !== null) this.options.room.give(frame.region);
  }

  drained(): void {
    // Who sends too much waits for answers, not for room.
  }

  ended(reason: string): void {
    this.reason = reason;
    this.stopLooking();
    this.greeting.resolve(bad(new DriveError("Faulty", reason)));
    const open = [...this.calls.values()];
    this.calls.clear();
    for (const call of open) {
      this.endWatch(call);
      const code = this.link.writer.isWritten(call.frame) ? "Timeout" : "Faulty";
      call.end(bad(new DriveError(code, `${call.name}: ${reason}`)));
    }
    this.options.ended?.(reason);
  }

  private endWatch(call: PendingCall): void {
    (call.isQuick ? this.quickWatch : this.watch).end(call);
  }

  private feel(told: Pulse): void {
    this.states = told.states;
    this.options.felt?.(told, this.pingedMs);
  }

  private greeted(told: Hello): void {
    if (told.version !== PROTOCOL_VERSION) throw new FormatError(`protocol ${told.version} is not known here`);
    const refused = this.options.judge?.(told) ?? null;
    if (refused !== null) {
      this.link.close(refused);
      return;
    }
    this.states = told.drives.map(({ state }) => state);
    this.greeting.resolve(good(told));
  }

  /** By looks, not by time: while this process stands still, nobody is silent. */
  private look(): void {
    this.stopLooking();
    this.isIdle = this.asked === 0;
    this.asked = this.calls.size;
    const { clock } = this.options;
    this.stopLooking = clock.after(this.isIdle ? untilBeat(clock, LOOK_MS.idle) : LOOK_MS.busy, () => {
      const isHeard = this.link.wasHeard() || this.hasAnsweredAll;
      this.silentLooks = isHeard ? 0 : this.silentLooks + 1;
      if (this.silentLooks >= SILENT.away) {
        this.link.close("the other side is silent");
        return;
      }
      if (this.silentLooks === SILENT.stalled) this.options.stalled?.();
      const isRecent = !this.isIdle && clock.elapsedMs() - this.pingedMs < LOOK_MS.idle;
      this.hasAnsweredAll = isHeard && isRecent && this.calls.size === 0;
      if (this.hasAnsweredAll) this.asked = 0;
      else {
        this.pingedMs = clock.elapsedMs();
        this.link.writer.send({ ...NO_HEAD, kind: FRAME.ping }, null);
      }
      this.look();
    });
  }
}

function nameOfCall({ name }: Pick<Request<unknown>, "name">, endpoint: string): string {
  return endpoint === "" ? name : `${endpoint}: ${name}`;
}

interface Asked {
  readonly id: number;
  readonly frame: number;
  readonly request: Request<unknown>;
  readonly endpoint: string;
  readonly resolve: (outcome: DriveOutcome<never>) => void;
}

class PendingCall implements Watched {
  ticks = 0;
  /** Set when it was given up: resolved when the caller's memory is free. */
  private free: (() => void) | null = null;

  constructor(
    private readonly client: CallClient,
    private readonly asked: Asked,
  ) {}

  get frame(): number {
    return this.asked.frame;
  }
  get name(): string {
    return nameOfCall(this.asked.request, this.asked.endpoint);
  }
  get isQuick(): boolean {
    return this.asked.request.isQuick === true;
  }
  get keepsRegion(): boolean {
    return this.asked.request.keepsRegion === true && this.free === null;
  }

  /** Nothing is read for a caller that has gone. */
  read(frame: Frame): DriveOutcome<unknown> {
    return good(this.free === null ? this.asked.request.read(frame) : undefined);
  }

  end(outcome: DriveOutcome<unknown>): void {
    if (this.free === null) this.asked.resolve(outcome as DriveOutcome<never>);
    else this.free();
  }

  late(): void {
    const { promise, resolve } = Promise.withResolvers<void>();
    const error = new DriveError("Timeout", `${this.name} did not answer in time`);
    error.letsGo = promise;
    this.free = resolve;
    this.client.cancel(this.asked.id);
    this.asked.resolve(bad(error));
  }
}
