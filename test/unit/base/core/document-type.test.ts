/** Versions, damage and unknown fields of the documents that sherd stores. */
import { describe, expect, test } from "bun:test";
import { z } from "zod";
import { FormatError } from "#base/core/format-error.ts";
import { documentType, InvalidDocumentError, NewerDocumentError } from "#base/core/formats/document-type.ts";
import { MemoryDocuments } from "../../../support/memory-documents.ts";

const schema = z.object({
  cursor: z.string().default(""),
  pass: z.object({ keys: z.number() }).optional(),
  entries: z.array(z.object({ id: z.number() })).default([]),
  names: z.record(z.string(), z.number()).optional(),
});
const EMPTY = { cursor: "", entries: [] };

/** A document of version 2 at the path "a", which holds `text` at first. */
function stored(text: string | null, ifDamaged: "empty" | "throw" = "empty") {
  const type = documentType({ name: "<name>", version: 2, schema, ifDamaged });
  const store = new MemoryDocuments();
  if (text !== null) store.set("a", Buffer.from(text, "latin1"));

  const textNow = (): string => Buffer.from(store.get("a") ?? []).toString("latin1");
  return { type, store, document: type.at(store, "a"), textNow };
}

test("a document is written with its version, read without it, changed and removed", async () => {
  const { store, document, textNow } = stored(null);
  expect(await document.read()).toBeNull();

  await document.write(EMPTY);
  expect(textNow()).toBe('{"version":2,"cursor":"","entries":[]}');

  await document.change((current) => ({ ...EMPTY, cursor: `${current?.cursor}x` }));
  await document.change(() => "keep");
  expect(await document.read()).toEqual({ cursor: "x", entries: [] });
  expect(store.writes).toBe(2);

  await document.change(() => "remove");
  expect(store.size).toBe(0);
});

test.each([Number.NaN, Number.POSITIVE_INFINITY, "secret", undefined])("the number %p is not stored", async (id) => {
  const { document, store } = stored(null);
  await document.write(EMPTY);

  const invalid = { ...EMPTY, entries: [{ id: id as number }] };
  await expect(document.change(() => invalid)).rejects.toBeInstanceOf(InvalidDocumentError);
  await expect(document.write(invalid)).rejects.toThrow("<name> was not stored: entries is invalid");
  expect([store.writes, await document.read()]).toEqual([1, EMPTY]);
});

test("a document of an earlier version is read", async () => {
  const { document } = stored('{"version":1,"entries":[{"id":7}]}', "throw");
  expect(await document.read()).toEqual({ cursor: "", entries: [{ id: 7 }] });
});

describe.each([
  "",
  "{",
  "null",
  "7",
  "[]",
  "{}",
  '{"version":2,"cursor":7}',
  '{"version":"3"}',
  '{"version":0}',
  '{"version":2,"cursor":"\xff"}',
])("the damaged document %j", (text) => {
  test("can count as absent", async () => {
    const { document, textNow } = stored(text);
    expect(await document.read()).toBeNull();

    await document.change(() => "keep");
    expect(textNow()).toBe(text);

    await document.change(() => EMPTY);
    expect(await document.read()).toEqual(EMPTY);
  });

  test("can be an error, which quotes nothing", async () => {
    const { document, textNow } = stored(text, "throw");
    await expect(document.read()).rejects.toEqual(new FormatError("a is damaged"));
    await expect(document.change(() => EMPTY)).rejects.toBeInstanceOf(FormatError);
    expect(textNow()).toBe(text);
  });
});

test.each(['{"version":3}', '{"version":3,"cursor":7}'])("the newer %s is neither read nor changed", async (text) => {
  const { type, document, textNow } = stored(text);
  expect(type.isNewer(Buffer.from(text))).toBe(true);

  await expect(document.read()).rejects.toThrow("a has version 3, and this release reads up to 2");
  await expect(document.change(() => EMPTY)).rejects.toBeInstanceOf(NewerDocumentError);
  await expect(document.change(() => "remove")).rejects.not.toBeInstanceOf(FormatError);
  expect(textNow()).toBe(text);
});

describe("unknown fields", () => {
  const TEXT =
    '{"version":2,"top":[1],"pass":{"keys":1,"inner":2},"entries":[{"id":1,"of":1},{"id":2,"of":2}],"names":{"gone":1}}';

  test("stay with their object at any depth, also in a copy and at another place of an array", async () => {
    const { document, textNow } = stored(TEXT);
    await document.change((current) => ({
      cursor: "x",
      pass: { ...current?.pass, keys: 5 },
      entries: [...(current?.entries.slice(1) ?? []), { id: 3 }],
      names: {},
    }));

    expect(JSON.parse(textNow())).toEqual({
      version: 2,
      top: [1],
      cursor: "x",
      pass: { keys: 5, inner: 2 },
      entries: [{ id: 2, of: 2 }, { id: 3 }],
      names: {},
    });
  });

  test("go with an object that is replaced, except at the top level", async () => {
    const { document, textNow } = stored(TEXT);
    await document.change(() => ({ ...EMPTY, pass: { keys: 0 } }));
    expect(JSON.parse(textNow())).toEqual({ version: 2, top: [1], ...EMPTY, pass: { keys: 0 } });
  });

  test("are seen by `encode` alone", () => {
    const { type } = stored(null);
    const value = type.parse(Buffer.from(TEXT));
    expect(JSON.stringify(value)).not.toMatch(/top|inner|of/);
    expect(JSON.parse(Buffer.from(type.encode(value)).toString())).toMatchObject(JSON.parse(TEXT));
  });

  test("may have any name", () => {
    const { type } = stored(null);
    const value = type.parse(Buffer.from('{"version":2,"__proto__":{"a":1},"constructor":2}'));
    expect(Buffer.from(type.encode(value)).toString()).toEndWith('"__proto__":{"a":1},"constructor":2}');
  });
});
