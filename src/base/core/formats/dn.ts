/**
 * Distinguished names of LDAP (RFC 4514). One DN has many spellings: `CN=Doe\2C John, DC=x` is `cn=Doe\, John,dc=x`.
 * The LDAP library can build DNs, but cannot parse them.
 */

interface Attribute {
  /** In lower case. */
  readonly type: string;
  readonly value: string;
}

/** A type, its value, and what follows: "+" within a multi-valued RDN, else the end of the RDN. */
const ATTRIBUTE = / *([A-Za-z0-9.-]+) *=((?:\\.|[^\\,;+])*)([,;+]|$)/gsy;
/** Several hex pairs can make up one character. */
const CHARACTER = /(?:\\[0-9a-f]{2})+|\\.|./gis;
/** BER in hexadecimal: a tag, a length below 128, and the text. */
const ENCODED_VALUE = /^#[0-9a-f]{2}[0-7][0-9a-f]((?:[0-9a-f]{2})*)$/i;

/** Whether the text starts like a DN (`attribute=`). */
export function isDn(text: string): boolean {
  return /^ *[A-Za-z0-9.-]+ *=/.test(text);
}

/**
 * Returns the spelling under which MinIO stores a DN: types in lower case, no optional spaces, the parts of an RDN
 * sorted, special characters after a backslash, and all but printable ASCII in hex pairs. Values keep their case.
 * Text that is no DN is returned as it is.
 */
export function normalDn(text: string): string {
  return respelled(text, escaped);
}

/** Like `normalDn`, with the values in lower case. For comparisons only. */
export function foldedDn(text: string): string {
  return respelled(text, (value) => escaped(value.toLowerCase()));
}

/** Returns the value that a DN begins with, without escapes, or "". */
export function firstValueOf(dn: string): string {
  return parsed(dn)?.[0]?.[0]?.value ?? "";
}

function respelled(text: string, spell: (value: string) => string): string {
  const rdns = parsed(text)?.map((rdn) => rdn.map(({ type, value }) => `${type}=${spell(value)}`));
  return rdns?.map((parts) => parts.sort().join("+")).join(",") ?? text;
}

/** Returns the RDNs, or null if the text is no DN. */
function parsed(text: string): Attribute[][] | null {
  const rdns: Attribute[][] = [];
  let rdn: Attribute[] = [];

  for (const [, type = "", value = "", separator] of text.matchAll(ATTRIBUTE)) {
    rdn.push({ type: type.toLowerCase(), value: unescaped(value) });
    if (separator === "+") continue;

    rdns.push(rdn);
    if (separator === "") return rdns;
    rdn = [];
  }
  return null;
}

function unescaped(value: string): string {
  const encoded = ENCODED_VALUE.exec(value.trim())?.[1];
  if (encoded !== undefined) return Buffer.from(encoded, "hex").toString();

  const characters = value.match(CHARACTER) ?? [];
  const start = characters.findIndex((one) => one !== " ");
  const end = characters.findLastIndex((one) => one !== " ") + 1;
  return characters.slice(start, end).map(unescapedCharacter).join("");
}

function unescapedCharacter(text: string): string {
  return text.length <= 2 ? text.slice(-1) : Buffer.from(text.replaceAll("\\", ""), "hex").toString();
}

function escaped(value: string): string {
  const hexPairs = (text: string): string => Buffer.from(text).toString("hex").replace(/../g, "\\$&");
  return value.replace(/^[ #]|["+,;<>\\]| $/g, "\\$&").replace(/[^ -~]+/g, hexPairs);
}
