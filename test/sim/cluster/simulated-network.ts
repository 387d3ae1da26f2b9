/**
 * The connections between the nodes of a simulated cluster, one for each calling direction. Messages of a connection
 * arrive in order, with a delay. If a direction is cut or a process is frozen they wait, and after SILENT_MS the
 * connection is closed. Messages that were in flight may still arrive, even if their sender is dead.
 */
import type { Rng } from "#base/sys/rng.ts";
import type { SimulatedTime } from "./simulated-time.ts";

/** A connection without a byte for so long is closed. */
const SILENT_MS = 2_000;
export const LATE_MS_MAX = 20_000;

/** "lost": it was sent, and it is unknown whether it arrived. "refused": it was not. */
export type Undelivered = "lost" | "refused";

interface Message {
  readonly deliver: () => void;
  /** It arrived, or never will. */
  isOver: boolean;
  /** Its connection was lost: it comes later than it was meant to. */
  isHeld: boolean;
}

/** From one process to another: requests one way, responses back. */
class Connection {
  isOpen = true;
  readonly asked = new Set<(end: Undelivered) => void>();
  readonly requests: Message[] = [];
  readonly endings = new Set<() => void>();
  requestsAt = 0;
  answersAt = 0;
}

/** The context of a request handler. It may hold state for the life of the connection. */
export interface Caller {
  /** The same for all requests of a connection. */
  readonly connection: object;
  /** At once, if it has ended already. Returns what withdraws `release`. */
  whenEnded(release: () => void): () => void;
}

export class SimulatedNetwork {
  /** The number of calls that await a response. It must be 0 at the end. */
  waiting = 0;
  private readonly open = new Map<string, Connection>();
  private readonly cuts = new Set<string>();
  private readonly frozen = new Map<number, (() => void)[]>();
  private readonly absent = new Set<number>();
  /** Processes that each node has had: what was sent to one does not reach the next. */
  private readonly lives = new Map<number, number>();
  private readonly stalled = new Map<string, (() => void)[]>();
  /** The latency of an undisturbed connection, in ms. */
  delayMs = 0.5;
  /** Messages that were in flight when their connection was lost may still arrive. */
  hasLateCalls = true;

  constructor(
    private readonly time: SimulatedTime,
    private readonly rng: Rng,
  ) {}

  /** `serve` runs at `to` when the request arrives. */
  call<T>(from: number, to: number, serve: (caller: Caller) => Promise<T>): Promise<T | Undelivered> {
    const line = this.connection(from, to);
    if (line === null) return Promise.resolve("refused");
    return this.callOn(line, from, to, serve);
  }

  /** The current connection; null = the other side is unreachable. */
  private connection(from: number, to: number): Connection | null {
    const name = `${from}>${to}`;
    const known = this.open.get(name);
    if (known?.isOpen === true) return known;
    if (this.absent.has(to) || !this.isValid(from, to)) return null;
    const fresh = new Connection();
    this.open.set(name, fresh);
    return fresh;
  }

  private callOn<T>(
    line: Connection,
    from: number,
    to: number,
    serve: (caller: Caller) => Promise<T>,
  ): Promise<T | Undelivered> {
    const { promise, resolve } = Promise.withResolvers<T | Undelivered>();
    const onResponded = (answer: T | Undelivered): void => {
      if (!line.asked.delete(onResponded)) return;
      this.waiting--;
      resolve(answer);
    };
    line.asked.add(onResponded);
    this.waiting++;
    const caller: Caller = {
      connection: line,
      whenEnded: (release) => {
        if (line.isOpen) line.endings.add(release);
        else release();
        return () => line.endings.delete(release);
      },
    };
    const life = this.lives.get(to);
    const message: Message = {
      isOver: false,
      isHeld: false,
      deliver: () => {
        if (message.isOver || message.isHeld || this.lives.get(to) !== life) return;
        message.isOver = true;
        if (line.isOpen) line.requests.splice(line.requests.indexOf(message), 1);
        serve(caller).then(
          (answer) => {
            line.answersAt = this.arrival(line.answersAt);
            this.carry(to, from, line.answersAt - this.time.now, () => onResponded(answer));
          },
          (error: unknown) => {
            throw error; // handlers return errors as values
          },
        );
      },
    };
    line.requests.push(message);
    line.requestsAt = this.arrival(line.requestsAt);
    this.carry(from, to, line.requestsAt - this.time.now, message.deliver);
    return promise;
  }

  private arrival(after: number): number {
    const spread = this.rng.next() < 0.05 ? 20 : 2;
    return Math.max(after, this.time.now + this.delayMs * (0.5 + this.rng.next() * spread));
  }

  /** Waits while the link is cut or the receiver is frozen. */
  private carry(from: number, to: number, ms: number, deliver: () => void): void {
    const arrive = (): void => {
      const way = `${from}>${to}`;
      if (this.cuts.has(way)) this.stalled.set(way, [...(this.stalled.get(way) ?? []), arrive]);
      else if (this.frozen.has(to)) this.frozen.get(to)?.push(arrive);
      else deliver();
    };
    this.time.after(ms, arrive);
  }

  // ---- what a test does to it

  /** Nothing arrives from there any more. */
  cut(from: number, to: number): void {
    this.cuts.add(`${from}>${to}`);
    this.giveUpLater([from, to]);
  }
  mend(from: number, to: number): void {
    const way = `${from}>${to}`;
    this.cuts.delete(way);
    const stalled = this.stalled.get(way) ?? [];
    this.stalled.delete(way);
    for (const arrive of stalled) arrive();
  }
  freeze(node: number): void {
    this.frozen.set(node, []);
    this.giveUpLater([node]);
  }
  thaw(node: number): void {
    const held = this.frozen.get(node) ?? [];
    this.frozen.delete(node);
    for (const arrive of held) arrive();
  }
  /** All connections of the process are lost; what it had sent may still arrive. */
  leave(node: number): void {
    this.absent.add(node);
    this.lives.set(node, (this.lives.get(node) ?? 0) + 1);
    this.frozen.delete(node);
    for (const [name, line] of this.open) if (endsOf(name).includes(node)) this.lose(name, line);
  }
  /** Another process of the node listens. */
  join(node: number): void {
    this.absent.delete(node);
  }
  /** The connections between two nodes are lost, and made again by the next call. */
  reset(one: number, other: number): void {
    for (const name of [`${one}>${other}`, `${other}>${one}`]) {
      const line = this.open.get(name);
      if (line !== undefined) this.lose(name, line);
    }
  }

  canReach(from: number, to: number): boolean {
    return !this.absent.has(to) && (this.open.get(`${from}>${to}`)?.isOpen === true || this.isValid(from, to));
  }

  private isValid(one: number, other: number): boolean {
    const isCut = this.cuts.has(`${one}>${other}`) || this.cuts.has(`${other}>${one}`);
    return !isCut && !this.frozen.has(one) && !this.frozen.has(other);
  }

  /** For all these nodes: the links that are still silent by then. */
  private giveUpLater(nodes: readonly number[]): void {
    this.time.after(SILENT_MS, () => {
      for (const [name, line] of this.open) {
        const [from, to] = endsOf(name);
        if (nodes.every((node) => node === from || node === to) && !this.isValid(from, to)) this.lose(name, line);
      }
    });
  }

  private lose(name: string, line: Connection): void {
    if (!line.isOpen) return;
    line.isOpen = false;
    this.open.delete(name);
    const [from, to] = endsOf(name);
    const under = line.requests.splice(0);
    const late = this.hasLateCalls ? Math.floor(this.rng.next() * (under.length + 1)) : 0;
    const lateMs = this.rng.next() * (this.rng.next() < 0.5 ? 10 : LATE_MS_MAX);
    for (const message of under.slice(late)) message.isOver = true;
    for (const message of under.slice(0, late)) {
      message.isHeld = true;
      this.carry(from, to, lateMs, () => {
        message.isHeld = false;
        message.deliver();
      });
    }
    for (const onResponded of [...line.asked]) onResponded("lost");
    this.time.after(lateMs, () => {
      for (const release of line.endings) release();
    });
  }
}

function endsOf(name: string): readonly [from: number, to: number] {
  const [from, to] = name.split(">").map(Number);
  return [from as number, to as number];
}
