/**
 * What sherd stores, against the samples in test/fixtures/stored: this build reads and writes the same bytes as the
 * release, and leaves alone what a later one has written (docs/internals/format.md §12).
 */
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { DocumentType, NewerDocumentError } from "#base/core/formats/document-type.ts";
import { step } from "#base/sys/disk.ts";
import { decodeOwnDocuments, encodeOwnDocuments } from "#domain/bucket/own-documents.ts";
import {
  decodeGroup,
  decodeIdentity,
  decodeMapping,
  decodePolicy,
  encodeGroup,
  encodeIdentity,
  encodeMapping,
  encodePolicy,
  withLaterFields,
} from "#domain/iam/documents.ts";
import { HintQueue } from "#store/erasure/repair/hint-queue.ts";
import { type CheckpointNote, NoteFile } from "#store/storage/log/checkpoint-note.ts";
import {
  type CommitRecord,
  decodeRecord,
  KNOWN_FLAGS,
  type LogRecord,
  RecordWriter,
  sealRecords,
  TYPE,
} from "#store/storage/log/log-record.ts";
import { ROOT, simulatedDisk } from "../../../sim/one-drive.ts";
import { MemoryDocuments } from "../../../support/memory-documents.ts";
import { declaredTypes } from "../../tidy/document-types.ts";

const REPOSITORY = resolve(import.meta.dir, "../../../..");
const ADVICE =
  "Drives hold these bytes, and the last release must read what this one writes. Undo the change, or follow " +
  "docs/internals/format.md §12. A new kind needs a sample in test/fixtures/stored";

/** Each line has a name, a tab and a sample. */
function samplesIn(file: string): [name: string, sample: string][] {
  const lines = readFileSync(`${REPOSITORY}/test/fixtures/stored/${file}`, "utf8").split("\n");
  return lines.filter((line) => line !== "").map((line) => line.split("\t") as [string, string]);
}

const DOCUMENTS = samplesIn("documents.txt");
const BYTES = new Map(samplesIn("bytes.txt"));
const textOf = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

/** Checks what this build has written against the sample, and returns the sample. */
function expectSample(name: string, written: Uint8Array): Buffer {
  const hex = Buffer.from(written).toString("hex");
  expect(BYTES.get(name), `${ADVICE}/bytes.txt. This build writes:\n${name}\t${hex}\n`).toBe(hex);
  return Buffer.from(hex, "hex");
}

/** Every type that the sources declare, by name. */
async function documentTypes(): Promise<Map<string, DocumentType<object>>> {
  const types = new Map<string, DocumentType<object>>();
  for (const path of new Bun.Glob("src/**/*.ts").scanSync({ cwd: REPOSITORY, absolute: true })) {
    const declared = declaredTypes({ path, text: readFileSync(path, "utf8") });
    if (declared.length === 0) continue;

    const exported = Object.values(await import(path)).filter((value) => value instanceof DocumentType);
    if (exported.length !== declared.length) throw new Error(`${path} must export its documentType for this test`);
    for (const type of exported) types.set(type.spec.name, type);
  }
  return types;
}
const TYPES = await documentTypes();

function storedAs(name: string, text: string) {
  const type = TYPES.get(name) as DocumentType<object>;
  const store = new MemoryDocuments([["path", Buffer.from(text)]]);
  return { type, document: type.at(store, "path"), textNow: () => textOf(store.get("path")) };
}

async function expectRefused(name: string, text: string): Promise<void> {
  const { document, textNow } = storedAs(name, text);
  await expect(document.read()).rejects.toBeInstanceOf(NewerDocumentError);
  await expect(document.change(() => "remove")).rejects.toBeInstanceOf(NewerDocumentError);
  expect(textNow()).toBe(text);
}

test("every type of document has a sample", () => {
  const sampled = new Set(DOCUMENTS.map(([name]) => name));
  expect([...sampled].sort(), `${ADVICE}/documents.txt`).toEqual([...TYPES.keys()].sort());
});

describe.each(DOCUMENTS)("%s", (name, text) => {
  const { version, ...fields } = JSON.parse(text);

  test("is read and written as its sample", () => {
    const { type } = storedAs(name, text);
    const value = type.parse(Buffer.from(text));

    // Unlike `encode`, JSON leaves out a field that the schema no longer knows.
    expect(JSON.parse(JSON.stringify(value)), ADVICE).toEqual(fields);
    expect(textOf(type.encode(value)), ADVICE).toBe(text);
  });

  test("of the next version is refused and left untouched", async () => {
    await expectRefused(name, JSON.stringify({ ...fields, version: version + 1 }));
  });

  test("keeps an unknown field", async () => {
    const { document, textNow } = storedAs(name, JSON.stringify({ version, ...fields, later: [1] }));
    await document.change(() => fields);
    expect(JSON.parse(textNow())).toEqual({ version, ...fields, later: [1] });
  });
});

test.each([
  ["config/.sherd-pools", '"draining"'],
  ["config/sherd-batch/<job>.json", '"running"'],
  ["config/sherd-comparison/<bucket>.json", '"tags"'],
  ["config/sherd-events/<target>/<node>/<segment>", '"removed"'],
  ["config/sherd-tier-journal/<0-f>/<hash>.json", '"release"'],
])("%s with an unknown word for %s is refused and left untouched", async (name, word) => {
  const [, text = ""] = DOCUMENTS.find(([other]) => other === name) ?? [];
  await expectRefused(name, text.replace(word, '"later"'));
});

test("a changed setting of a bucket keeps the unknown fields of its file", () => {
  const before = Buffer.from('{"version":1,"created":"1","documents":{"later":"x"},"field":2}');
  const after = encodeOwnDocuments(decodeOwnDocuments(before, 1n), 1n, before);
  expect(JSON.parse(textOf(after))).toEqual({ version: 1, created: "1", documents: { later: "x" }, field: 2 });
});

const SALT = 0xc0ff_ee42;
const key = { bucket: "bucket", path: "a/ключ" };
const COMMIT: CommitRecord = {
  type: "commit",
  key,
  stamp: 2n ** 60n + 5n,
  image: { kind: "bytes", bytes: Buffer.from("image") },
  prev: { kind: "bytes", bytes: Buffer.from("prev") },
  prevStamp: 9n,
  heals: false,
  fastQuorum: 3,
  basis: 0,
  newDirs: [
    { name: "d1", from: ".minio.sys/tmp/op.d1", keepParts: null },
    { name: "d2", from: ".minio.sys/multipart/x/d2", keepParts: [1, 10_000] },
  ],
  oldDirs: ["old"],
};
const RECORDS: Readonly<Record<string, LogRecord>> = {
  commit: COMMIT,
  "commit of a heal, with files": {
    ...COMMIT,
    image: { kind: "file", name: "image-1" },
    prev: { kind: "file", name: "image-2" },
    heals: true,
  },
  "precommit of a delete, with a basis": {
    ...COMMIT,
    image: null,
    prev: { kind: "before" },
    fastQuorum: 255,
    basis: 7,
  },
  settle: { type: "settle", sequences: [1, 2 ** 40 + 3] },
  fence: { type: "fence", key, stamp: 3n },
  rollBack: { type: "rollBack", key, stamp: 4n, expect: 3n },
  promise: { type: "promise", key, stamp: 5n },
  dropBucket: { type: "dropBucket", bucket: "bucket" },
  remove: { type: "remove", key },
};

function encodeRecord(record: LogRecord): Buffer {
  const bytes = Buffer.alloc(512);
  const { padded } = new RecordWriter(bytes, SALT).write(record, 0);
  sealRecords(bytes, 2 ** 33 + 7);
  return bytes.subarray(0, padded);
}

test.each(Object.entries(RECORDS))("the record `%s` is written and read as its sample", (name, record) => {
  const sample = expectSample(`record ${name}`, encodeRecord(record));
  expect(decodeRecord(sample, 0, SALT)?.record, ADVICE).toEqual(record);
});

test("every type and every flag of a record has a sample", () => {
  const records = Object.values(RECORDS);
  expect(new Set<string>(records.map(({ type }) => type)), ADVICE).toEqual(new Set(Object.keys(TYPE)));

  const flags = records.filter(({ type }) => type === "commit").map((record) => encodeRecord(record).readUInt32LE(40));
  expect(
    flags.reduce((all, one) => all | one),
    ADVICE,
  ).toBe(KNOWN_FLAGS);
});

test("a checkpoint is written and read as its sample", async () => {
  const session = "00112233-4455-4677-8899-aabbccddeeff";
  const note: CheckpointNote = {
    sequence: 2 ** 33,
    floor: 2n ** 60n,
    isClean: true,
    session,
    segment: 2,
    offset: 4096,
    salt: SALT,
  };
  const disk = simulatedDisk();
  const file = new NoteFile(disk, `${ROOT}/checkpoint`);
  await file.write(note);

  const bytes = new Uint8Array(8192);
  const { results } = await disk.run([step.readFile(`${ROOT}/checkpoint`, bytes)]);
  expectSample("checkpoint slot", bytes.subarray(4096, results[0]));
  expect(await file.read(), ADVICE).toEqual({ kind: "intact", note });
});

test("hints are written and read as their sample, and an unknown line voids their note", () => {
  const queue = new HintQueue(1_000_000);
  queue.add({ key, stamp: 2n ** 60n, removed: "null", sinceMs: 7 });
  const sample = textOf(expectSample("hints", Buffer.from(queue.dirty()[0]?.text ?? "")));

  const again = new HintQueue(1_000_000);
  expect(again.load(1, sample, 0), ADVICE).toBe(true);
  expect(again.all(), ADVICE).toEqual(queue.all());

  const noteOf = (line: string): string => `${line}\nend ${Bun.hash.xxHash64(`${line}\n`).toString(16)}\n`;
  expect(again.adopt(noteOf('["b","k","1",7,"","appended"]'))).toBe(true);
  expect(again.adopt(noteOf('{"version":2}'))).toBe(false);
  expect(again.load(2, noteOf('["b","k",{}]'), 0)).toBe(false);
});

const REWRITES: Readonly<Record<string, (bytes: Uint8Array) => Uint8Array>> = {
  identity: (bytes) => encodeIdentity(decodeIdentity(bytes)),
  group: (bytes) => encodeGroup(decodeGroup(bytes)),
  policy: (bytes) => encodePolicy(decodePolicy(bytes)),
  mapping: (bytes) => encodeMapping(decodeMapping(bytes)),
};

describe.each(samplesIn("identities.txt"))("sherd's fields in an IAM %s", (name, text) => {
  const rewrite = REWRITES[name] as (bytes: Uint8Array) => Uint8Array;
  const extended = (fields: object): Buffer => Buffer.from(JSON.stringify({ ...JSON.parse(text), ...fields }));

  test("are read and written as their sample", () => {
    expect(textOf(rewrite(Buffer.from(text))), ADVICE).toBe(text);
  });

  test("survive a change only if they are unknown", () => {
    expect(textOf(withLaterFields(Buffer.from("{}"), extended({ sherdLater: 1 }), "path"))).toBe('{"sherdLater":1}');
  });

  test("of the next version are neither read nor replaced", () => {
    const newer = extended({ sherdVersion: 2 });
    expect(() => rewrite(newer)).toThrow("has version 2");
    expect(() => withLaterFields(Buffer.from(text), newer, "path")).toThrow(NewerDocumentError);
  });
});
