/** Editing a file in the console changes only what was typed. */
import { expect, test } from "bun:test";
import { decodeText, encodeText } from "#api/console/web/pages/objects/editable-text.ts";

test.each([
  ["", ""],
  ["ä\n😀\n", "ä\n😀\n"],
  ["\ufeffa\r\nb\r\n", "a\nb\n"],
])("%j comes back as it was", (stored, shown) => {
  const { text, format } = decodeText(Buffer.from(stored));

  expect(text).toBe(shown);
  expect(encodeText(text, format)).toBe(stored);
});

test.each([
  ["Latin-1", Buffer.from("Köln", "latin1"), "not valid UTF-8"],
  ["UTF-16", Buffer.from("ab", "utf16le"), "not text"],
  ["mixed line endings", Buffer.from("a\r\nb\n"), "line endings"],
  ["a lone carriage return", Buffer.from("a\rb"), "line endings"],
])("%s is refused", (_, bytes, reason) => {
  expect(() => decodeText(bytes)).toThrow(reason);
});
