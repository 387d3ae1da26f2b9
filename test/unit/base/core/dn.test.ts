/** The spellings of a distinguished name (RFC 4514), and the one that MinIO stores. */
import { expect, test } from "bun:test";
import { firstValueOf, foldedDn, normalDn } from "#base/core/formats/dn.ts";

const hexPairs = (text: string): string => Buffer.from(text).toString("hex").replace(/../g, "\\$&");

/** Each is a way to write a value. */
const SPELLINGS: readonly ((value: string) => string)[] = [
  hexPairs,
  (value) => hexPairs(value).toUpperCase(),
  (value) => value.replace(/[ "#+,;<=>\\]/g, "\\$&"),
  (value) => value.replace(/[ "#+,;<=>\\]/g, hexPairs),
  (value) => `#0c${Buffer.of(Buffer.byteLength(value)).toString("hex")}${Buffer.from(value).toString("hex")}`,
];

test.each([
  ["Doe, John", "Doe\\, John"],
  ["Dény", "D\\c3\\a9ny"],
  ["😀", "\\f0\\9f\\98\\80"],
  ['a+b;<c>"', 'a\\+b\\;\\<c\\>\\"'],
  ["a=b#/", "a=b#/"],
  ["#0400", "\\#0400"],
  [" both  ", "\\ both \\ "],
  [" ", "\\ "],
  ["ends\\", "ends\\\\"],
  ["\\2C", "\\\\2C"],
  ["a\nb", "a\\0ab"],
])("all spellings of the value %j have one normal form", (value, normal) => {
  const expected = `cn=${normal}+uid=${normal},ou=${normal},dc=x`;
  expect(normalDn(expected)).toBe(expected);

  for (const text of SPELLINGS.map((spell) => spell(value))) {
    expect(normalDn(`cn=${text}+uid=${text},ou=${text},dc=x`)).toBe(expected);
    expect(normalDn(` UID = ${text} + Cn=${text} , OU= ${text}; DC=x `)).toBe(expected);
    expect(firstValueOf(`cn=${text},dc=x`)).toBe(value);
  }
});

test("an escaped separator separates nothing, and only the folded form ignores the case of values", () => {
  expect(normalDn("cn=a\\2Cdc=x")).not.toBe(normalDn("cn=a,dc=x"));
  expect(normalDn("cn=DÉNY")).not.toBe(normalDn("cn=dény"));
  expect(foldedDn("cn=DÉNY")).toBe(foldedDn("cn=d\\c3\\a9ny"));
});

test.each(["", "Alice", "tls:CN=A", "CN=a,", "CN=a,b", "CN=a\\"])("%j is no DN, and stays as it is", (text) => {
  expect(normalDn(text)).toBe(text);
});
