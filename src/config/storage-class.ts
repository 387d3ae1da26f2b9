/**
 * Parity of the two storage classes: parses `EC:M`, chooses defaults by set size, and checks the rules for both
 * (docs/internals/format.md §2.2). Throws StorageClassError.
 */
import { OperatingError } from "../core/errors.ts";

export class StorageClassError extends OperatingError<"BadStorageClass"> {}

export interface StorageClasses {
  /** Parity shards of STANDARD. */
  readonly standardParity: number;
  /** Parity shards of REDUCED_REDUNDANCY. */
  readonly reducedParity: number;
}

function fail(message: string): never {
  throw new StorageClassError("BadStorageClass", message);
}

/** Returns the number of parity shards in `EC:M`. */
export function parseStorageClass(text: string): number {
  const match = /^EC:(\d{1,3})$/.exec(text);
  if (match === null) fail(`${JSON.stringify(text)} is not a storage class: write EC:<parity shards>`);
  return Number(match[1]);
}

export function defaultParity(setSize: number): number {
  if (setSize <= 1) return 0;
  if (setSize <= 3) return 1;
  if (setSize <= 5) return 2;
  return setSize <= 7 ? 3 : 4;
}

export interface StorageClassTexts {
  /** `EC:M`, or "" for the default. */
  readonly standard: string;
  /** `EC:M`, or "" for the default. */
  readonly reduced: string;
}

/** Returns the parities of a deployment. `setSizes` has one entry for each pool, in order. */
export function storageClassesOf(setSizes: readonly number[], texts: StorageClassTexts): StorageClasses {
  const standardParity = standardParityOf(setSizes, texts.standard);
  const defaultReduced = (setSizes[0] ?? 1) <= 1 ? 0 : 1;
  const reducedParity = texts.reduced === "" ? defaultReduced : parseStorageClass(texts.reduced);

  for (const setSize of setSizes) {
    checkParity("STANDARD", standardParity, setSize);
    checkParity("REDUCED_REDUNDANCY", reducedParity, setSize);
  }
  if (standardParity > 0 && reducedParity > standardParity) {
    fail(`REDUCED_REDUNDANCY EC:${reducedParity} has more parity than STANDARD EC:${standardParity}`);
  }
  return { standardParity, reducedParity };
}

/** Returns the default for the first pool whose sets have more than one drive. */
function standardParityOf(setSizes: readonly number[], text: string): number {
  if (text !== "") return parseStorageClass(text);
  for (const setSize of setSizes) {
    const parity = defaultParity(setSize);
    if (parity > 0) return parity;
  }
  return 0;
}

function checkParity(name: string, parity: number, setSize: number): void {
  if (parity > Math.floor(setSize / 2)) fail(`${name} EC:${parity} is more than half of a set of ${setSize} drives`);
}
