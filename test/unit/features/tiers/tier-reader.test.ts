/** Reads from a tier: what is verified, and what a reader that stalls can hold. The tier and the documents are maps. */
import { expect, test } from "bun:test";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { HASHES_KEY } from "#domain/object/context/remote-data.ts";
import { HashingSource, removeHashes } from "#features/tiers/block-hashes.ts";
import { TierReader } from "#features/tiers/tier-reader.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { IS_LONG } from "../../../support/long-form.ts";
import { waitFor } from "../../../support/wait-for.ts";

const MIB = 1024 * 1024;
const REMOTE = { tier: "COLD", name: "name", versionId: "" };
const PLACE = { bucket: "bucket", key: "key" };
const DISCARD = { write: () => Promise.resolve() };
/** Objects repeat these bytes. The length is odd, so no two blocks are alike. */
const PATTERN = Buffer.from(Uint32Array.from({ length: 75_001 }, (_, at) => at).buffer).subarray(1);

class Tier {
  readonly documents = new Map<string, Uint8Array>();
  readonly store = {
    readDocument: (path: string) => Promise.resolve(this.documents.get(path) ?? null),
    writeDocument: (path: string, bytes: Uint8Array) => Promise.resolve(void this.documents.set(path, bytes)),
    removeDocument: (path: string) => Promise.resolve(void this.documents.delete(path)),
  };
  /** The offset of a byte that the tier returns wrong. */
  changedAt = -1;
  requests = 0;
  readonly reader: TierReader;

  constructor(pool = new BlockPool(24 * MIB)) {
    const read = (_: unknown, __: number, sink: ByteSink, [offset, length]: readonly [number, number]) => {
      this.requests++;
      return this.stream(sink, offset, length);
    };
    this.reader = new TierReader(
      { store: this.store } as never,
      () => pool,
      (_, send) => send({ read } as never),
    );
  }

  async stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    for (let at = offset; at < offset + length; ) {
      const from = at % PATTERN.length;
      let piece = PATTERN.subarray(from, from + offset + length - at);
      if (this.changedAt >= at && this.changedAt < at + piece.length) {
        piece = Buffer.from(piece);
        piece[this.changedAt - at] = ~(piece[this.changedAt - at] as number);
      }
      await sink.write(piece);
      at += piece.length;
    }
  }

  /** Reads each half twice, as an upload in two parts does. */
  async moved(sizeBytes: number): Promise<StoredVersion> {
    const source = new HashingSource(this.store, REMOTE.name, this, sizeBytes);
    const half = Math.floor(sizeBytes / 2);
    for (const offset of [0, 0, half, half])
      await source.stream(DISCARD, offset, offset === 0 ? half : sizeBytes - half);
    return versionOf([sizeBytes], "", new Map([[HASHES_KEY, await source.finish()]]));
  }

  /** Returns the bytes that were delivered, and the code of the error or "". */
  async read(version: StoredVersion, offset: number, length: number): Promise<{ bytes: Buffer; code: string }> {
    const pieces: Buffer[] = [];
    const write = (bytes: Uint8Array) => Promise.resolve(void pieces.push(Buffer.from(bytes)));
    const code = await this.reader.read(REMOTE, version, { write }, [offset, length]).then(
      () => "",
      (error: { code: string }) => error.code,
    );
    return { bytes: Buffer.concat(pieces), code };
  }
}

function versionOf(partSizes: number[], etag: string, metaSys = new Map<string, Uint8Array>()): StoredVersion {
  const sizeBytes = partSizes.reduce((sum, size) => sum + size);
  const parts = partSizes.map((size) => ({ sizeBytes: size }));
  return { sizeBytes, parts, metaSys, metaUsr: new Map([["etag", etag]]) } as never;
}

function original(offset: number, length: number): Buffer {
  const from = offset % PATTERN.length;
  return Buffer.alloc(from + length, PATTERN).subarray(from);
}

test.each([[2 * MIB + 5, 0], [33 * MIB + 5, 1], ...(IS_LONG ? [[4097 * MIB + 5, 2]] : [])])(
  "no byte of a changed block of %d bytes is delivered, and the other blocks are",
  async (sizeBytes, pages) => {
    const tier = new Tier();
    const version = await tier.moved(sizeBytes);
    expect(tier.documents.size).toBe(pages);
    expect(version.metaSys.get(HASHES_KEY)?.length).toBeLessThanOrEqual(528);

    const lastBlock = sizeBytes - 5;
    const across = lastBlock - MIB - 3;
    expect((await tier.read(version, across, MIB + 7)).bytes.equals(original(across, MIB + 7))).toBe(true);

    tier.changedAt = sizeBytes - 1;
    expect(await tier.read(version, lastBlock - 3, 4)).toEqual({
      bytes: original(lastBlock - 3, 3),
      code: "ObjectTampered",
    });
    expect(await tier.read(version, 7, 9)).toEqual({ bytes: original(7, 9), code: "" });

    await removeHashes(tier.store, REMOTE.name);
    expect(tier.documents.size).toBe(0);
  },
);

test("hashes of another remote object, which MinIO may have copied, are not used", async () => {
  const tier = new Tier();
  const version = await tier.moved(100);
  expect(await tier.reader.verify(PLACE, version, REMOTE)).toBe(true);
  expect(await tier.reader.verify(PLACE, version, { ...REMOTE, name: "other" })).toBe(false);
});

test("without hashes the ETag is used, unless it may be no MD5", async () => {
  const md5 = (bytes: Uint8Array): Buffer => new Bun.CryptoHasher("md5").update(bytes).digest();
  const single = versionOf([MIB + 1], md5(original(0, MIB + 1)).toHex());
  const ofParts = md5(Buffer.concat([md5(original(0, MIB + 1)), md5(original(MIB + 1, 9)), md5(original(0, 0))]));
  const multipart = versionOf([MIB + 1, 9, 0], `${ofParts.toHex()}-3`);
  const tier = new Tier();
  for (const version of [single, multipart]) expect(await tier.reader.verify(PLACE, version, REMOTE)).toBe(true);

  tier.changedAt = 3;
  const { bytes, code } = await tier.read(single, 0, MIB + 1);
  expect([bytes.length, code]).toEqual([MIB, "ObjectTampered"]);

  const copy = await tier.reader.sourceOf(PLACE, multipart, REMOTE);
  await copy.stream(DISCARD, 0, MIB + 1);
  await expect(copy.stream(DISCARD, MIB + 1, 9)).rejects.toThrow("does not match its ETag");

  for (const etag of ["0123456789ab4def8123456789abcdef", `${"0".repeat(32)}-1`])
    expect(await tier.reader.verify(PLACE, versionOf([9], etag), REMOTE)).toBe(false);
});

test("a user's stalled reads hold a bounded number of connections, and leave room for others", async () => {
  const tier = new Tier();
  const version = await tier.moved(3 * MIB);
  const stalled = { client: { user: "greedy", address: "" }, write: () => new Promise<void>(() => undefined) };
  const reads = Array.from({ length: 270 }, () => tier.reader.read(REMOTE, version, stalled, [0, 3 * MIB]));
  await waitFor("the first reads", () => tier.requests >= 7);

  const honest = tier.reader.read(REMOTE, version, { ...DISCARD, client: { user: "honest", address: "" } }, [
    0,
    3 * MIB,
  ]);
  await Promise.race([honest, ...reads]);
  expect(tier.requests).toBe(8);
});

test("the stalled restores of one bucket leave memory to those of another", async () => {
  const tier = new Tier(new BlockPool(8 * MIB));
  const version = await tier.moved(3 * MIB);
  const stalled = { write: () => new Promise<void>(() => undefined) };
  const busy = await tier.reader.sourceOf(PLACE, version, REMOTE);
  const downloads = Array.from({ length: 4 }, () => busy.stream(stalled, 0, 3 * MIB));
  await waitFor("the first downloads", () => tier.requests === 2);

  const small = versionOf([10], "");
  const quiet = await tier.reader.sourceOf({ bucket: "quiet", key: "key" }, small, REMOTE);
  await Promise.race([quiet.stream(DISCARD, 0, 10), ...downloads]);

  expect(tier.requests).toBe(3);
});
