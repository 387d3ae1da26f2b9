import { expect, test } from "bun:test";
import { FormatError } from "#base/core/format-error.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { decodeOwnDocuments, encodeOwnDocuments } from "#domain/bucket/own-documents.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const one = new Map([["cors", bytes("<CORSConfiguration>ü</CORSConfiguration>")] as const]);

test("documents are read as they were written", () => {
  expect(decodeOwnDocuments(encodeOwnDocuments(one, 5n), 5n)).toEqual(one);
});

test("documents of an earlier bucket of the same name are ignored if the time of creation is known", () => {
  expect(decodeOwnDocuments(encodeOwnDocuments(one, 5n), 6n).size).toBe(0);
  expect(decodeOwnDocuments(encodeOwnDocuments(one, GO_ZERO_TIME), 6n).size).toBe(1);
  expect(decodeOwnDocuments(encodeOwnDocuments(one, 5n), GO_ZERO_TIME).size).toBe(1);
});

test("a document of a newer release is left as it is", () => {
  const newer = bytes('{"version":1,"created":"5","documents":{"later":"x"}}');
  const read = decodeOwnDocuments(newer, 5n);
  expect(Buffer.from(encodeOwnDocuments(read, 5n)).toString()).toBe(Buffer.from(newer).toString());
});

test.each([
  "",
  "[]",
  "null",
  "{",
  '{"version":2}',
  '{"version":1,"created":"x","documents":{}}',
  '{"version":1,"created":"9","documents":{"cors":1}}',
])("%p is a format error, not a bucket without settings", (text) => {
  expect(() => decodeOwnDocuments(bytes(text), 5n)).toThrow(FormatError);
});
