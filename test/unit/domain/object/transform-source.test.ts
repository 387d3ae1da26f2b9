/** Content that runs through a transform of the runtime: damage is an error, whenever the reader comes. */
import { expect, test } from "bun:test";
import { createGunzip, gzipSync } from "node:zlib";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { throughTransform } from "#domain/object/coding/transform-source.ts";

const GZIP_HEADER_BYTES = 10;

/** A gzip header, and then a block of a type that does not exist. */
function damaged(bytes: number): Uint8Array {
  return Buffer.concat([gzipSync("").subarray(0, GZIP_HEADER_BYTES), Buffer.alloc(bytes, 7)]);
}

test.each([200, 200_000])("a reader that comes after the transform failed gets the damage: %i bytes", async (bytes) => {
  const transform = createGunzip();
  const closed = new Promise((resolve) => transform.on("close", resolve));
  const broken = (cause: unknown): Error => new Error("damaged", { cause });
  await using content = throughTransform(sourceOf(damaged(bytes)), transform, broken);
  await closed;
  await expect(content.next()).rejects.toThrow("damaged");
});
