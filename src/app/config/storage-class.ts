/**
 * Parity of the two storage classes in each pool: parses `EC:M`, chooses defaults by set size, and checks the rules for
 * both (docs/internals/format.md §2.2). Throws StorageClassError.
 */

import { OperatingError } from "#base/core/errors.ts";
import { counted } from "#base/core/formats/counted.ts";
import type { PoolLayout } from "./endpoints.ts";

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

/**
 * Returns the parities of a pool. A configured class that is too high for its sets is lowered to half of a set. Throws
 * StorageClassError for a malformed class.
 */
export function storageClassesOf(setSize: number, texts: StorageClassTexts): StorageClasses {
  const { standardParity, reducedParity } = wantedClassesOf(setSize, texts);
  const most = parityMaxOf(setSize);
  const standard = Math.min(standardParity, most);

  // MinIO of 2021 stored `rrs=EC:2` by default, which can exceed the standard class of a variable.
  return { standardParity: standard, reducedParity: Math.min(reducedParity, standard > 0 ? standard : most) };
}

/**
 * Returns whether sets of this size get less parity than the operator has configured. Throws like `storageClassesOf`.
 */
export function isParityLowered(setSize: number, texts: StorageClassTexts): boolean {
  const { standardParity, reducedParity } = wantedClassesOf(setSize, texts);
  return Math.max(standardParity, reducedParity) > parityMaxOf(setSize);
}

/**
 * Checks that the storage classes fit one of the pools, and throws StorageClassError otherwise. `pools` are the pools
 * that are to take new data, in order.
 */
export function checkStorageClasses(
  pools: readonly Pick<PoolLayout, "argument" | "setSize">[],
  texts: StorageClassTexts,
): void {
  const setSize = Math.max(...pools.map((pool) => pool.setSize));
  const { standardParity, reducedParity } = wantedClassesOf(setSize, texts);

  checkParity("STANDARD", standardParity, setSize);
  // MinIO starts on one drive with any REDUCED_REDUNDANCY, which promises little. It is lowered, with a warning.
  if (setSize > 1) checkParity("REDUCED_REDUNDANCY", reducedParity, setSize);
  if (standardParity > 0 && reducedParity > standardParity) {
    fail(`REDUCED_REDUNDANCY EC:${reducedParity} has more parity than STANDARD EC:${standardParity}`);
  }

  // Whoever appends a drive to the arguments wants a wider set, and not some of the objects without parity.
  const lone = pools.slice(1).find((pool) => pool.setSize === 1);
  if (lone !== undefined && standardParity > 0) {
    fail(
      `${lone.argument} would be a pool of one drive, whose objects have no parity. ` +
        "To add a drive to a pool, change that pool's argument and name the old one with --resize-from",
    );
  }
}

function wantedClassesOf(setSize: number, { standard, reduced }: StorageClassTexts): StorageClasses {
  const defaultReduced = setSize <= 1 ? 0 : 1;
  return {
    standardParity: standard === "" ? defaultParity(setSize) : parseStorageClass(standard),
    reducedParity: reduced === "" ? defaultReduced : parseStorageClass(reduced),
  };
}

function parityMaxOf(setSize: number): number {
  return Math.floor(setSize / 2);
}

function checkParity(name: string, parity: number, setSize: number): void {
  if (parity > parityMaxOf(setSize))
    fail(`${name} EC:${parity} is more than half of a set of ${counted(setSize, "drive")}`);
}
