/** Randomness and time of the simulator: a seeded Rng, and a Clock whose timers run only when a test advances it. */
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";

/**
 * Returns the seeds of a test that must pass with any seed: 1 to `count`, and the seeds that once `found` a bug.
 * FROM=n sets the first seed, SEEDS=n sets the count, and SEED=n selects a single seed. A test should name the seed in
 * its failure, so that SEED can replay the failure.
 */
export function seedsToRun(count: number, found: readonly number[] = []): number[] {
  const given = (name: string): number => Number(process.env[name] ?? "");
  if (given("SEED") > 0) return [given("SEED")];

  const first = given("FROM") || 1;
  const seeds = Array.from({ length: given("SEEDS") || count }, (_, i) => first + i);
  return [...seeds, ...found];
}

/** Mulberry32: the same seed gives the same run. */
export function seededRng(seed: number): Rng {
  let state = seed >>> 0;
  const next = (): number => {
    state = (state + 0x6d2b79f5) >>> 0;
    let t = state;
    t = Math.imul(t ^ (t >>> 15), t | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) / 4294967296;
  };
  const fill = (bytes: Uint8Array): Uint8Array => {
    for (let i = 0; i < bytes.length; i++) bytes[i] = Math.floor(next() * 256);
    return bytes;
  };
  const uuid = (): string => {
    const raw = fill(new Uint8Array(16));
    raw[6] = ((raw[6] as number) & 0x0f) | 0x40;
    raw[8] = ((raw[8] as number) & 0x3f) | 0x80;
    const hex = Buffer.from(raw).toString("hex");
    return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
  };
  return { next, fill, uuid };
}

/** Time stands still until `advance`; nowNs grows by one each time so that stamps are unique. */
export class SimulatedClock implements Clock {
  private ms = 0;
  private lastNs: bigint;
  private readonly timers = new Set<{ at: number; run: () => void }>();

  constructor(private readonly startMs = 1_700_000_000_000) {
    this.lastNs = BigInt(startMs) * 1_000_000n;
  }
  nowMs(): number {
    return this.startMs + this.ms;
  }
  nowNs(): bigint {
    const now = BigInt(Math.floor(this.nowMs())) * 1_000_000n;
    this.lastNs = now > this.lastNs ? now : this.lastNs + 1n;
    return this.lastNs;
  }
  elapsedMs(): number {
    return this.ms;
  }
  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stop = this.after(ms, resolve);
    signal?.addEventListener("abort", () => {
      stop();
      reject(signal.reason as Error);
    });
    await promise;
  }
  yieldNow(): Promise<void> {
    return Promise.resolve();
  }
  after(ms: number, run: () => void): () => void {
    const timer = { at: this.ms + ms, run };
    this.timers.add(timer);
    return () => {
      this.timers.delete(timer);
    };
  }
  /** Fires the expired timers in order, and runs what they woke. */
  async advance(ms: number): Promise<void> {
    const until = this.ms + ms;
    for (;;) {
      await turns();
      const due = [...this.timers].filter((t) => t.at <= until).sort((a, b) => a.at - b.at)[0];
      if (due === undefined) break;
      this.timers.delete(due);
      this.ms = Math.max(this.ms, due.at);
      due.run();
    }
    this.ms = until;
    await turns();
  }
}

const TAKES_MAX_MS = 60_000;
/**
 * Runs `work` on simulated time, which advances by `stepMs`. Returns its result and how long it took. Throws after a
 * minute of simulated time.
 */
export async function timed<T>(clock: SimulatedClock, work: Promise<T>, stepMs = 1): Promise<{ value: T; ms: number }> {
  const began = clock.elapsedMs();
  let isOver = false;
  const done = work.finally(() => {
    isOver = true;
  });
  while (!isOver && clock.elapsedMs() - began < TAKES_MAX_MS) await clock.advance(stepMs);
  if (!isOver) throw new Error("it does not end");
  return { value: await done, ms: clock.elapsedMs() - began };
}

const SOON_MS = 50;
/** The longest backoff of a request. */
const BACKOFF_MS_MAX = 1_024;

/** A clock that does not advance. Short timers fire after a random number of event loop turns. */
export class HastyClock extends SimulatedClock {
  constructor(
    private readonly rng: Rng,
    startMs?: number,
  ) {
    super(startMs);
  }
  private isOver = false;
  private skippedMs = 0;

  /** The process has crashed: no timer fires any more. */
  end(): void {
    this.isOver = true;
  }

  /** Nobody advances this clock, so a backoff ends early. It counts as elapsed, or retries would never give up. */
  override sleep(ms: number, signal?: AbortSignal): Promise<void> {
    if (ms <= SOON_MS || ms > BACKOFF_MS_MAX) return super.sleep(ms, signal);
    this.skippedMs += ms;
    return super.sleep(SOON_MS, signal);
  }
  override elapsedMs(): number {
    return super.elapsedMs() + this.skippedMs;
  }

  override after(ms: number, run: () => void): () => void {
    if (ms > SOON_MS) return super.after(ms, run);
    let left = Math.floor(this.rng.next() * (this.rng.next() < 0.5 ? 10 : 300));
    let isStopped = false;
    const turn = (): void => {
      if (isStopped || this.isOver) return;
      if (left-- > 0) queueMicrotask(turn);
      else run();
    };
    queueMicrotask(turn);
    return () => {
      isStopped = true;
    };
  }
}

/** Lets everything that is ready run: the simulator needs only microtasks, and one turn of the loop ends after them. */
export async function turns(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}
