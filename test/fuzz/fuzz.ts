/**
 * The fuzzer. A target is a parser, samples of its input, and the errors that it may throw. The mutations of the
 * samples depend only on the target's name and SEED. Each target runs for SECONDS_EACH (1 if it is
 * empty), or for a few rounds if that is not defined. A target fails if it throws another error, takes more and more
 * memory, or needs more CPU time or memory than the size of its input allows. The failure prints seed, round and input.
 */
import { test } from "bun:test";
import { threadCpuMs } from "#base/sys/machine.ts";

const IS_TIMED = process.env["SECONDS_EACH"] !== undefined;
/** `make test` tries the same inputs on every machine. */
const SHORT_ROUNDS = 100;
const SECONDS = Number(process.env["SECONDS_EACH"] || "1");
const SEED = Number(process.env["SEED"] || "1");
/** What any input may cost, and what each of its bytes adds. It includes the target's own checks. */
const BUDGET = {
  base: { cpuMs: 100, bytes: 32 * 1024 * 1024 },
  perByte: { cpuMs: 0.005, bytes: 512 },
} as const;
/**
 * An input fails only if this many runs in a row exceed the budget. Load does not add to a thread's CPU time, and what
 * does, such as compiling or a garbage collection, does not repeat.
 */
const MEASUREMENTS = 5;
const ROUNDS_BETWEEN_STRETCHES = 50;
const STRETCHED_BYTES = 32 * 1024;
const GROWTH_BYTES_MAX = 512 * 1024 * 1024;
const ROUNDS_BETWEEN_LOOKS = 64;
const INPUT_BYTES_MAX = 128 * 1024;
const SHOWN_BYTES_MAX = 4096;

export type ErrorClass = abstract new (...args: never[]) => Error;

export interface Cost {
  readonly cpuMs: number;
  /** The growth of the process. Pages that the allocator had at hand are missed, so this is a lower bound. */
  readonly bytes: number;
}

export interface Target {
  /** Replaces what any input may cost, for a format that expands by design, up to a limit. */
  readonly baseCost?: Cost;
  readonly samples: readonly Uint8Array[];
  /** Errors that say "this input is not well-formed". */
  readonly errors: readonly ErrorClass[];
  /** Words of the format, inserted among others. */
  readonly words?: readonly string[];
  /** Parses, and checks what came out; throws anything else than `errors` when it is not right. */
  readonly run: (input: Uint8Array, chance: Chance) => unknown;
}

/** A repeatable sequence (xorshift32). */
export class Chance {
  #state: number;

  constructor(seed: number) {
    this.#state = (Math.imul(seed | 1, 0x9e3779b1) ^ 0x5bd1e995) >>> 0 || 1;
  }

  below(limit: number): number {
    let x = this.#state;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#state = x >>> 0;
    return Math.floor((this.#state / 2 ** 32) * limit);
  }

  /** Continues with the same numbers as this one. */
  copy(): Chance {
    const copy = new Chance(0);
    copy.#state = this.#state;
    return copy;
  }

  pick<T>(from: readonly T[]): T {
    return from[this.below(from.length)] as T;
  }
}

export function fuzz(name: string, target: Target): void {
  test(
    `fuzz: ${name}`,
    async () => {
      const chance = new Chance(SEED + [...name].reduce((sum, c) => Math.imul(sum, 31) + c.charCodeAt(0), 7));
      const end = performance.now() + SECONDS * 1000;
      const found = IS_TIMED
        ? await attempt(target, chance, Number.POSITIVE_INFINITY, () => performance.now() < end)
        : await attempt(target, chance, SHORT_ROUNDS);
      if (found !== null) throw found;
    },
    SECONDS * 1000 + 600_000,
  );
}

/** The first failure of the samples as they are and of so many mutations of them, or null. */
export async function attempt(
  target: Target,
  chance: Chance,
  rounds: number,
  keepsAlive = () => true,
): Promise<Error | null> {
  const before = process.memoryUsage().rss;
  try {
    for (const sample of target.samples) await once(target, sample, chance, "sample");
    for (let round = 0; round < rounds && keepsAlive(); round++) {
      await once(target, mutated(target, chance), chance, `round ${round}`);
      if (round % ROUNDS_BETWEEN_STRETCHES === 0) {
        const aside = chance.copy();
        await once(target, stretched(target, aside), aside, `stretched round ${round}`);
      }
      if (round % ROUNDS_BETWEEN_LOOKS !== 0) continue;
      let grown = process.memoryUsage().rss - before;
      if (grown > GROWTH_BYTES_MAX) {
        Bun.gc(true); // garbage that waits to be collected is no growth
        grown = process.memoryUsage().rss - before;
      }
      if (grown > GROWTH_BYTES_MAX)
        return new Error(`memory grew by ${grown} bytes up to round ${round} of seed ${SEED}`);
    }
  } catch (error) {
    if (error instanceof Error) return error;
    throw error;
  }
  return null;
}

async function once(target: Target, input: Uint8Array, chance: Chance, where: string): Promise<void> {
  const kept = input.slice();
  const keptChance = chance.copy();
  const run = async (bytes: Uint8Array, numbers: Chance): Promise<void> => {
    try {
      await target.run(bytes, numbers);
    } catch (cause) {
      if (!target.errors.some((allowed) => cause instanceof allowed)) throw failure("wrong answer", kept, where, cause);
    }
  };

  const base = target.baseCost ?? BUDGET.base;
  const isAffordable = ({ cpuMs, bytes }: Cost): boolean =>
    cpuMs <= base.cpuMs + kept.length * BUDGET.perByte.cpuMs &&
    bytes <= base.bytes + kept.length * BUDGET.perByte.bytes;

  let cost = await costOf(() => run(input, chance));
  for (let runs = 1; !isAffordable(cost); runs++) {
    if (runs === MEASUREMENTS)
      throw failure(
        "too costly",
        kept,
        where,
        `${cost.cpuMs.toFixed(0)} ms and ${cost.bytes} bytes for ${kept.length}`,
      );

    Bun.gc(true);
    cost = await costOf(() => run(kept.slice(), keptChance.copy()));
  }
}

async function costOf(run: () => Promise<void>): Promise<Cost> {
  const bytesBefore = process.memoryUsage.rss();
  const startedMs = threadCpuMs();
  await run();
  return { cpuMs: threadCpuMs() - startedMs, bytes: process.memoryUsage.rss() - bytesBefore };
}

function failure(what: string, input: Uint8Array, where: string, cause: unknown): Error {
  const shown = Buffer.from(input.subarray(0, SHOWN_BYTES_MAX)).toString("base64");
  const more = input.length > SHOWN_BYTES_MAX ? `… ${input.length} bytes in all` : "";
  return new Error(`${what} at ${where} of seed ${SEED}: ${String(cause)}\ninput (base64): ${shown}${more}`, { cause });
}

// ---- mutation

/** Sizes, signs and msgpack headers at the edges of their ranges. */
const BYTES = [
  0, 1, 0x7f, 0x80, 0xff, 0x20, 0x0a, 0x0d, 0x25, 0x2f, 0x3c, 0x26, 0x90, 0xc0, 0xc4, 0xc6, 0xdb, 0xdd, 0xdf,
];
const NUMBERS = [0, 1, 0x7f, 0x80, 0xff, 0x100, 0x7fff, 0xffff, 0x10000, 0x7fffffff, 0x80000000, 0xffffffff];

function mutated(target: Target, chance: Chance): Uint8Array {
  let input: Uint8Array = chance.pick(target.samples).slice();
  for (let left = 1 + chance.below(4); left > 0; left--) input = mutation(input, target, chance);
  return input.length > INPUT_BYTES_MAX ? input.slice(0, INPUT_BYTES_MAX) : input;
}

/** A piece of a sample many times over, which shows work that grows faster than the input. */
function stretched(target: Target, chance: Chance): Uint8Array {
  const sample = chance.pick(target.samples).subarray(0, INPUT_BYTES_MAX);
  const at = chance.below(sample.length);
  const piece = sample.subarray(at, at + 1 + chance.below(256));
  if (piece.length === 0) return sample.slice();

  const repeated = Buffer.alloc(STRETCHED_BYTES - (STRETCHED_BYTES % piece.length), piece);
  return joined(sample.subarray(0, at), repeated, sample.subarray(at));
}

function mutation(input: Uint8Array, target: Target, chance: Chance): Uint8Array {
  const at = chance.below(input.length + 1);
  const length = chance.below(Math.min(64, input.length - at) + 1);
  switch (chance.below(9)) {
    case 0: // one bit
      if (at < input.length) input[at] = (input[at] as number) ^ (1 << chance.below(8));
      return input;
    case 1:
      if (at < input.length) input[at] = chance.pick(BYTES);
      return input;
    case 2:
      return withNumber(input, at, chance);
    case 3:
      return input.slice(0, at);
    case 4: // a piece is missing
      return joined(input.subarray(0, at), input.subarray(at + length));
    case 5: // a piece is there again
      return joined(input.subarray(0, at + length), input.subarray(at));
    case 6: {
      // the end of another sample
      const other = chance.pick(target.samples);
      return joined(input.subarray(0, at), other.subarray(chance.below(other.length + 1)));
    }
    case 7: {
      const words = target.words ?? [];
      const word = words.length > 0 ? Buffer.from(chance.pick(words), "latin1") : Buffer.from([chance.below(256)]);
      return joined(input.subarray(0, at), word, input.subarray(chance.below(2) === 0 ? at : at + length));
    }
    default: // the same byte many times: depth, width, blanks
      return joined(
        input.subarray(0, at),
        new Uint8Array(1 + chance.below(2000)).fill(chance.pick(BYTES)),
        input.subarray(at),
      );
  }
}

function withNumber(input: Uint8Array, at: number, chance: Chance): Uint8Array {
  const bytes = chance.pick([2, 4, 8]);
  if (at + bytes > input.length) return input;
  const view = new DataView(input.buffer, input.byteOffset + at, bytes);
  const value = chance.pick(NUMBERS);
  const little = chance.below(2) === 0;
  if (bytes === 2) view.setUint16(0, value & 0xffff, little);
  else if (bytes === 4) view.setUint32(0, value, little);
  else view.setBigUint64(0, BigInt(value) << BigInt(chance.below(33)), little);
  return input;
}

function joined(...pieces: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(pieces));
}

// ---- for targets of text

export function samplesOf(...texts: readonly string[]): Uint8Array[] {
  return texts.map((text) => new Uint8Array(Buffer.from(text, "latin1")));
}

/** Bytes as a header has them. */
export function latin1(input: Uint8Array): string {
  return Buffer.from(input).toString("latin1");
}
