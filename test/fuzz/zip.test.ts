/**
 * Damaged zip archives: each gives its members or an ObjectError. Nothing outside the archive is read, and no member is
 * longer than declared.
 */
import { expect } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { type Archive, findMember, listMembers, openMember } from "#domain/object/archive/zip-archive.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { VersionInfo } from "#domain/object/context/types.ts";
import { zipOf } from "../support/zip-writer.ts";
import { type Chance, fuzz } from "./fuzz.ts";

const noPause = (): Promise<void> => Promise.resolve();

const MEMBERS = [
  { name: "a", content: "x".repeat(600) },
  { name: "b/c", content: "stored", method: 0 },
  { name: "b/", mode: 0o40755 },
  { name: "z", content: Buffer.alloc(50_000, "zip") },
];
const NAMES = MEMBERS.map(({ name }) => name);
const codec = loadCodec();

function archiveOf(bytes: Uint8Array, chance: Chance): Archive {
  return {
    info: { sizeBytes: bytes.length } as VersionInfo,
    async stream(sink: ByteSink, offset: number, length: number) {
      if (!(offset >= 0 && length >= 0 && offset + length <= bytes.length))
        throw new Error(`read of ${length} bytes from ${offset} in ${bytes.length}`);
      for (let at = offset; at < offset + length; ) {
        const end = Math.min(offset + length, at + 1 + chance.below(3000));
        await sink.write(bytes.slice(at, end));
        at = end;
      }
    },
  };
}

fuzz("zip archives", {
  samples: [
    zipOf(MEMBERS),
    zipOf(MEMBERS, { comment: "PK\x05\x06" }),
    zipOf(
      MEMBERS.map((member) => ({ ...member, zip64: true })),
      { zip64: true },
    ),
    zipOf(MEMBERS, { prefix: Buffer.from("before") }),
  ].map((b) => new Uint8Array(b)),
  errors: [ObjectError],
  words: [
    "PK\x01\x02",
    "PK\x03\x04",
    "PK\x05\x06",
    "PK\x06\x06",
    "PK\x06\x07",
    "\xff\xff\xff\xff",
    "\x01\0\x18\0",
    "b/c",
  ],
  async run(input, chance) {
    const archive = archiveOf(input, chance);
    const { members } = await listMembers(
      archive,
      {
        prefix: "",
        delimiter: chance.pick(["", "/"]),
        after: "",
        limit: 3,
      },
      noPause,
    );
    expect(members.length).toBeLessThanOrEqual(3);
    const member = await findMember(archive, chance.pick(NAMES), noPause);
    if (member === null) return;
    const ctx = { codec } as ObjectContext;
    await using content = await openMember(ctx, archive, member);
    let total = 0;
    for (let chunk = await content.next(); chunk !== null; chunk = await content.next()) total += chunk.length;
    expect(total).toBe(member.sizeBytes);
  },
});
