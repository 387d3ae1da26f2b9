/**
 * Types of option values. Each is a zod schema that parses the text of a flag or variable, with a message that says
 * what is expected. Durations are in milliseconds, sizes in bytes.
 */

import { z } from "zod";
import { type Destinations, parseDestinations } from "#base/core/formats/destinations.ts";
import { parseGoDuration } from "#base/core/formats/go-time.ts";
import { type IpRange, parseIpRange } from "#base/core/formats/ip-range.ts";
import { sizeOf } from "#base/core/formats/sizes.ts";

/** Makes a schema from a parser. `parse` returns null for invalid text. */
function parsedAs<T>(expected: string, parse: (text: string) => { readonly value: T } | null) {
  return z.string().transform((text, context): T => {
    const result = parse(text.trim());
    if (result !== null) return result.value;

    context.addIssue({ code: "custom", message: `expected ${expected}` });
    return z.NEVER;
  });
}

const TRUE_WORDS: ReadonlySet<string> = new Set(["on", "true", "t", "yes", "1", "enable", "enabled"]);
const FALSE_WORDS: ReadonlySet<string> = new Set(["off", "false", "f", "no", "0", "disable", "disabled"]);

export const onOff = parsedAs("on or off", (text) => {
  const word = text.toLowerCase();
  if (TRUE_WORDS.has(word)) return { value: true };
  return FALSE_WORDS.has(word) ? { value: false } : null;
});

/**
 * An address to listen on. `host` is "" for all interfaces, and has no brackets for IPv6. Port 0 means any free port.
 */
export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

const ADDRESS_FORM = "HOST:PORT or :PORT, with [ ] around an IPv6 host";

/** Returns the address, or a text that says what is wrong. */
function parseAddress(text: string): ListenAddress | string {
  const colon = text.lastIndexOf(":");
  const host = text.slice(0, Math.max(colon, 0));
  const port = text.slice(colon + 1);
  if (colon < 0 || text.endsWith("]")) return `${ADDRESS_FORM}; there is no port`;
  if (port === "") return `${ADDRESS_FORM}; the port is missing after the colon`;
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535) return `${ADDRESS_FORM}; a port is a number from 0 to 65535`;
  if (text.includes("//")) return `${ADDRESS_FORM}, and not a URL`;

  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^:[\]\s/]*))$/.exec(host);
  return match === null ? ADDRESS_FORM : { host: match[1] ?? match[2] ?? "", port: Number(port) };
}

function validated(text: string, context: z.RefinementCtx): ListenAddress {
  const parsed = parseAddress(text.trim());
  if (typeof parsed !== "string") return parsed;

  context.addIssue({ code: "custom", message: `expected ${parsed}` });
  return z.NEVER;
}

export const listenAddress = z.string().transform(validated);
export const optionalListenAddress = z
  .string()
  .transform((text, context) => (text.trim() === "" ? null : validated(text, context)));

/** Returns the host under which clients on this machine reach the server, as it is written in a URL. */
export function reachableHost({ host }: ListenAddress): string {
  if (host === "" || host === "0.0.0.0" || host === "::") return "127.0.0.1";
  return host.includes(":") ? `[${host}]` : host;
}

export const anyText = z.string();

/** Any text, or null if it is empty. */
export const optionalText = z.string().transform((text): string | null => (text === "" ? null : text));

/** The words between spaces. */
export const spacedWords = z.string().transform((text): readonly string[] => text.match(/\S+/g) ?? []);

/** The trimmed items between commas, without empty ones. */
function itemsOf(text: string): string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

/** Words separated by commas. A single "*" stands for all and gives an empty list. */
export const wordList = parsedAs<readonly string[]>("words separated by commas", (text) => {
  const words = itemsOf(text);
  return { value: words.includes("*") ? [] : words };
});

/**
 * An access key or a secret. Control characters are refused, because no client can send them. The most common one is a
 * Windows line ending.
 */
export function credentialOfLength(min: number) {
  return z
    .string()
    .min(min, `expected at least ${min} characters`)
    .refine((text) => text.trim() !== "", "expected more than whitespace")
    .refine((text) => !/\p{Cc}/u.test(text), "expected no control characters, such as a line ending");
}

export function integerBetween(min: number, max: number) {
  return parsedAs(`a whole number from ${min} to ${max}`, (text) => {
    const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    return value >= min && value <= max ? { value } : null;
  });
}

const DURATION_FORM = "a duration such as 30s, 1m30s, 1.5h or 500ms";
/** Go's longest duration, about 292 years. */
const DURATION_MAX_MS = 2 ** 63 / 1e6;
/** Four days. A timer can wait for 24 days, and some wait several times their timeout. */
const TIMEOUT_MAX_MS = 4 * 24 * 3_600_000;

function durationOf(text: string): { value: number } | null {
  const ms = parseGoDuration(text);
  return ms === null || ms > DURATION_MAX_MS ? null : { value: Math.ceil(ms) };
}

/** A duration such as "30s", "1m30s" or "1.5h", in whole milliseconds. */
export const durationMs = parsedAs(DURATION_FORM, durationOf);

/** A duration for which a timer is set. A longer one than four days counts as four days. */
export const waitMs = durationMs.transform((ms) => Math.min(ms, TIMEOUT_MAX_MS));

/** Like `waitMs`, but 0 is the longest wait, because MinIO then has no timeout. */
export const timeoutMs = waitMs.transform((ms) => ms || TIMEOUT_MAX_MS);

/** A duration, or null if the text is empty. */
export const optionalDurationMs = parsedAs<number | null>(DURATION_FORM, (text) =>
  text === "" ? { value: null } : durationOf(text),
);

/** A size such as "128KiB" or "131072", or null if the text is empty. */
export const optionalSizeBytes = parsedAs<number | null>("a size such as 128KiB", (text) => {
  if (text === "") return { value: null };
  const value = sizeOf(text);
  return value === null ? null : { value };
});

/** A size such as "64MiB" between two bounds. */
export function sizeBetween(min: string, max: string) {
  const least = sizeOf(min);
  const most = sizeOf(max);
  return parsedAs(`a size from ${min} to ${max}`, (text) => {
    const value = sizeOf(text);
    if (value === null || least === null || most === null) return null;
    return value >= least && value <= most ? { value } : null;
  });
}

/** A storage class such as "EC:2", or "" for the default. `storage-class.ts` checks it against the set sizes. */
export const storageClassText = parsedAs("EC:PARITY, for example EC:2", (text) =>
  text === "" || /^EC:\d{1,2}$/.test(text) ? { value: text } : null,
);

const DOMAIN = /^[a-z0-9](?:[a-z0-9._-]*[a-z0-9])?$/i;

/** Leaves out the items that no request has as its host, such as an application's `http://localhost:9000`. */
export function onlyDomains(text: string): string {
  return itemsOf(text)
    .filter((name) => DOMAIN.test(name))
    .join(",");
}

/** DNS names separated by commas. None may be a suffix of another, because a host could then name two buckets. */
export const domainList = parsedAs<readonly string[]>(
  "domain names separated by commas, none a suffix of another",
  (text) => {
    const value = itemsOf(text.toLowerCase());
    const wellFormed = value.every((name) => DOMAIN.test(name));
    const overlapping = value.some((a, i) => value.some((b, j) => i !== j && (a === b || a.endsWith(`.${b}`))));
    return wellFormed && !overlapping ? { value } : null;
  },
);

const ACCESS = ["private", "download", "upload", "public"] as const;

/**
 * Bucket names, each with an optional access level: "one,two:download". Semicolons and spaces are also accepted as
 * separators, as in Bitnami's image.
 */
export const bucketList = parsedAs<readonly { readonly name: string; readonly access: (typeof ACCESS)[number] }[]>(
  `names of buckets separated by commas, each alone or with :${ACCESS.join(", :")}`,
  (text) => {
    const buckets = [];
    for (const word of text.split(/[,;\s]+/).filter((one) => one !== "")) {
      const [name = "", given = "private", ...more] = word.split(":");
      const access = ACCESS.find((one) => one === (given === "none" ? "private" : given));
      const isName = /^[A-Za-z0-9][A-Za-z0-9._-]{1,61}[A-Za-z0-9]$/.test(name);
      if (!isName || access === undefined || more.length > 0) return null;
      buckets.push({ name, access });
    }
    return { value: buckets };
  },
);

export const addressList = parsedAs<readonly IpRange[]>(
  "addresses and networks separated by commas, such as 10.0.0.0/8,fd00::/8",
  (text) => {
    const value = text === "none" ? [] : itemsOf(text).map(parseIpRange);
    return value.includes(null) ? null : { value: value as IpRange[] };
  },
);

export const destinationList = parsedAs<Destinations>(
  "none, or hosts and networks separated by commas, such as *.example.org:443,10.1.0.0/16",
  (text) => {
    const value = parseDestinations(text);
    return value === null ? null : { value };
  },
);

export const originList = parsedAs<readonly string[]>("origins separated by commas, one * in each at most", (text) => {
  const value = itemsOf(text);
  const wellFormed = value.every((origin) => /^[\x21-\x7e]+$/.test(origin) && origin.split("*").length <= 2);
  return wellFormed ? { value } : null;
});

export function oneOf<const Words extends readonly [string, ...string[]]>(words: Words) {
  return z.enum(words, { error: `expected ${words.slice(0, -1).join(", ")} or ${words.at(-1)}` });
}
