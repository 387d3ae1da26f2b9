/**
 * The world of the model: time, randomness, the drives of one set, and a network that loses, delays and duplicates
 * messages. A coordinator is a generator that yields whenever it waits, so that a seed decides everything.
 */
import { seededRng } from "../sim/seeded.ts";
import { Drive, type Stamp, type State, type Versions } from "./drive.ts";
import type { Plant } from "./plants.ts";

/** A coroutine. Each value that it yields is called with the function that resumes it. */
export type Steps<T> = Generator<(resume: () => void) => void, T, void>;
/** By drive; undefined = no response. */
export type Responses<T> = readonly (T | undefined)[];

export interface Shape {
  readonly size: number;
  /** Data shards of the storage classes, the usual one first. */
  readonly classes: readonly [number, ...number[]];
  /** Writes to other pools fence this set. */
  readonly hasOtherPools?: boolean;
  /** A removal may name several versions. */
  readonly hasBatches?: boolean;
  /** So may a change of metadata. */
  readonly hasPatchBatches?: boolean;
  /** Puts and delete markers may be given a time, and versions are written again with theirs. */
  readonly hasGivenTimes?: boolean;
  /** How many drives beyond its data shards a new version must reach to commit in one round. Default: none. */
  readonly spare?: number;
}

/** The low digits of a stamp, which make it unique. */
const STAMPS_A_MS = 10_000;

export class World {
  now = 0;
  readonly drives: readonly Drive[];
  readonly story: string[] = [];
  /** Fault probabilities for each message. Every run has its own mix. */
  network: { readonly loss: number; readonly doubling: number; readonly delay: number };
  /** Removals that were acknowledged or settled: those that hints can name. */
  readonly removals: { readonly id: string; readonly stamp: Stamp }[] = [];
  /** The key in another pool, as one register: the highest fence, and the stamp of the newest change. */
  readonly otherPool = { promised: 0, newest: 0 };
  /** The timeout for a response. The message may still arrive later. */
  readonly timeoutMs: number;
  readonly next: () => number;
  /** The latest first. */
  private readonly events: { readonly at: number; readonly run: () => void }[] = [];
  private stamps = 0;

  constructor(
    seed: number,
    readonly shape: Shape,
    readonly plant: Plant | null,
    private readonly isTraced: boolean,
  ) {
    this.next = seededRng(seed).next;
    this.drives = Array.from({ length: shape.size }, () => new Drive(plant));
    const [loss, doubling] = [this.pick([0, 0, 0, 0.1]), this.pick([0, 0, 0, 0.2])];
    this.network = { loss, doubling, delay: this.pick([0.03, 0.1, 0.2]) };
    this.timeoutMs = this.pick([60, 250, 600]);
  }

  chance(of: number): boolean {
    return this.next() < of;
  }
  pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.next() * of.length)] as T;
  }

  /** A unique stamp above `floor`, from a clock with the given skew. */
  stampAbove(floor: Stamp, aheadMs: number): Stamp {
    const ms = Math.max(Math.floor(this.now + aheadMs), Math.floor(floor / STAMPS_A_MS) + 1);
    return ms * STAMPS_A_MS + (this.stamps++ % STAMPS_A_MS);
  }

  after(ms: number, run: () => void): void {
    const { events } = this;
    const event = { at: this.now + ms, run };
    let place = events.length;
    for (; place > 0 && (events[place - 1] as typeof event).at <= event.at; place--)
      events[place] = events[place - 1] as typeof event;
    events[place] = event;
  }

  /** Advances time until no events are left. */
  run(): void {
    for (let event = this.events.pop(); event !== undefined; event = this.events.pop()) {
      this.now = event.at;
      event.run();
    }
  }

  logEvent(words: () => string): void {
    if (this.isTraced) this.story.push(`${this.now.toFixed(1).padStart(7)} ${words()}`);
  }

  travelMs(): number {
    return this.chance(this.network.delay) ? 4 * 60 ** this.next() : 0.2 + this.next();
  }
}

/** The call for each drive, by position. Null: the drive is not called. */
export type Call<T> = (position: number) => ((drive: Drive) => T) | null;

/** One request on some node. It shares no memory with others, and takes no lock. */
export class Coordinator {
  isDead = false;
  /** Drives that this coordinator does not reach. */
  readonly cutOff = new Set<number>();
  /** The probability that a call to several drives is delayed. */
  stalling = 0;
  /** The same request, as it calls the key's set in another pool. Null: that pool is `World.otherPool`. */
  other: Coordinator | null = null;

  constructor(
    readonly world: World,
    readonly name: string,
    private readonly aheadMs = 0,
    private readonly drives = world.drives,
  ) {}

  start(steps: Steps<void>): void {
    const resume = (): void => {
      if (!this.isDead) steps.next().value?.(resume);
    };
    resume();
  }

  stampAbove(floor: Stamp): Stamp {
    return this.world.stampAbove(floor, this.aheadMs);
  }

  *pause(limitMs: number): Steps<void> {
    yield (resume) => this.world.after(this.world.next() * limitMs, resume);
  }

  /** Calls the drives, and waits for all responses, for the timeout, or until `isEnough`. */
  *query<T>(what: string, call: Call<T>, isEnough?: (responses: Responses<T>) => boolean): Steps<Responses<T>> {
    const responses = new Array<T | undefined>(this.world.shape.size).fill(undefined);
    yield (resume) => {
      const heard: boolean[] = [];
      let isOver = false;
      const end = (): void => {
        if (isOver) return;
        isOver = true;
        resume();
      };
      let open = this.send(what, call, (position, answer) => {
        if (isOver || position in heard) return;
        heard[position] = true;
        responses[position] = answer;
        if (--open === 0 || isEnough?.(responses) === true) end();
      });
      this.world.after(open === 0 ? 0 : this.world.timeoutMs, end);
    };
    return responses;
  }

  /** Sends without waiting. Returns how many drives were called. */
  send<T>(what: string, call: Call<T>, heard?: (position: number, answer: T | undefined) => void): number {
    const { world } = this;
    const { loss, doubling } = world.network;
    const stallMs = world.chance(this.stalling) ? 10 * 25 ** world.next() : 0;
    let asked = 0;
    for (const [position, drive] of this.drives.entries()) {
      const step = call(position);
      if (step === null) continue;
      asked++;
      const arrive = (): void => {
        if (drive.isOffline || this.cutOff.has(position)) {
          if (heard !== undefined) world.after(world.travelMs(), () => heard(position, undefined));
          return;
        }
        const answer = step(drive);
        world.logEvent(
          () => `  ${this.name} → ${position} ${what}: ${wordsFor(answer)}  ${describeState(drive.read())}`,
        );
        if (heard !== undefined && !world.chance(loss)) world.after(world.travelMs(), () => heard(position, answer));
      };
      for (let copies = world.chance(doubling) ? 2 : 1; copies > 0; copies--)
        if (!world.chance(loss))
          world.after(world.travelMs() + (stallMs > 0 && world.chance(0.6) ? stallMs : 0), arrive);
    }
    return asked;
  }
}

function wordsFor(answer: unknown): string {
  if (typeof answer !== "object") return String(answer);
  const { vote, hasPromised } = answer as { vote?: string; hasPromised?: boolean };
  return String(vote ?? hasPromised ?? "");
}

export function describeVersions(versions: Versions): string {
  const each = versions.map(
    ({ id, content, tag, note }) => `${id}=${content}${tag + note > 0 ? `/${tag}/${note}` : ""}`,
  );
  return `{${each.sort().join(" ")}}`;
}

function describeState({ stamp, versions, prev, promised, fastQuorum }: State): string {
  const doubt = prev === null ? "" : ` in doubt (${fastQuorum}) over ${prev.stamp} ${describeVersions(prev.versions)}`;
  return `${stamp} ${describeVersions(versions)}${doubt}, promised ${promised}`;
}
