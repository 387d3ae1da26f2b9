/** Rng: random numbers. The server uses the system's generator, the simulator a seeded one. */
import { randomFillSync } from "node:crypto";

export interface Rng {
  /** Fills `bytes` with random bytes that are fit for ids and keys. */
  fill(bytes: Uint8Array): Uint8Array;
  /** A random UUID v4 as text. */
  uuid(): string;
  /** Returns a number x with 0 <= x < 1. Not for secrets. */
  next(): number;
}

/** Returns the system's random number generator. */
export function realRng(): Rng {
  return {
    fill: (bytes) => randomFillSync(bytes),
    uuid: () => crypto.randomUUID(),
    next: () => Math.random(),
  };
}
