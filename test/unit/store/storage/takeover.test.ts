import { expect, test } from "bun:test";
import { FormatError } from "#base/core/format-error.ts";
import { parseFormat, serializeFormat } from "#store/storage/slot/format.ts";
import { decodePartMeta, encodePartMeta } from "#store/storage/xl-meta/part-meta.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { compareHeaders, headerOf, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { decodeVersion, encodeVersion, isReadable } from "#store/storage/xl-meta/xl-meta-version.ts";
import { takeoverSets } from "../../../support/fixtures.ts";
import { type DriveFile, takeoverFiles } from "./takeover-drives.ts";

/** Files that the makers of the set damaged on purpose. */
const DAMAGED = new Set(["degraded d2/ver/many/inline/xl.meta", "degraded d3/plain/rrs/standard/xl.meta"]);

function sameHeader(a: XlHeader, b: XlHeader): boolean {
  return compareHeaders(a, b) === 0 && a.ecN === b.ecN && a.ecM === b.ecM;
}
function equal(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}

/** Returns what is wrong with one xl.meta. */
function faultsOf({ path, bytes }: DriveFile): string[] {
  const meta = XlMeta.decode(bytes);
  const isCurrent = bytes[6] === 3 && bytes[13] === 3 && bytes[14] === 3;
  const faults: string[] = [];
  if (isCurrent && !equal(meta.encode(), bytes)) faults.push(`${path}: not written back byte for byte`);
  if (XlMeta.decode(meta.encode()).versions.length !== meta.versions.length) faults.push(`${path}: versions lost`);
  for (const { header, body } of meta.versions) {
    const version = decodeVersion(body);
    const derived = headerOf(version);
    if (!equal(encodeVersion(version), body)) faults.push(`${path}: body of ${header.versionId} changes`);
    if (isCurrent ? !sameHeader(derived, header) : derived.signature !== header.signature) {
      faults.push(`${path}: header of ${header.versionId} changes`);
    }
    if (version.type === 1 && !isReadable(version)) faults.push(`${path}: ${header.versionId} is not readable`);
  }
  return faults;
}

test.each(takeoverSets())(
  "every xl.meta, format.json and part record of %s is read and written back as MinIO did",
  (set) => {
    let count = 0;
    for (const file of takeoverFiles(set, /(xl\.meta|format\.json|part\.\d+\.meta)$/)) {
      const { path, bytes } = file;
      count++;
      if (DAMAGED.has(`${set} ${path}`)) expect(() => XlMeta.decode(bytes)).toThrow(FormatError);
      else if (path.endsWith("xl.meta")) expect(faultsOf(file)).toEqual([]);
      else if (path.endsWith("format.json")) {
        const written = new TextDecoder().decode(serializeFormat(parseFormat(bytes).format));
        expect(written).toBe(new TextDecoder().decode(bytes));
      } else {
        const part = decodePartMeta(bytes);
        expect(part.number).toBe(Number(/part\.(\d+)\.meta$/.exec(path)?.[1]));
        // A sealed ETag has 96 digits.
        expect([32, 96]).toContain(part.etag.length);
        // Releases of 2022-10 to 2024-03 wrote an array. Ours is MinIO's map, and then five bytes of a checksum.
        if (bytes[0] !== 0xdc) expect(equal(encodePartMeta(part).subarray(0, -5), bytes)).toBe(true);
      }
    }
    expect(count).toBeGreaterThan(10);
  },
);
