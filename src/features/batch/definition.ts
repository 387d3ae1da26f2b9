/**
 * The YAML document that defines a batch job, in the format of `mc batch`. Unknown fields are refused, because a
 * misspelled filter would select more than its author meant. Source: docs/features/batch.md.
 */
import { z } from "zod";
import { OperatingError } from "#base/core/errors.ts";
import { Glob } from "#base/core/formats/glob.ts";
import { parseRfc3339 } from "#base/core/formats/go-time.ts";
import { sizeOf } from "#base/core/formats/sizes.ts";
import { redactWebhook } from "#base/core/formats/url-secrets.ts";

export class BatchError extends OperatingError<
  "Invalid" | "NoSuchSourceBucket" | "NoSuchTargetBucket" | "AccessDenied" | "TooMany" | "Offline"
> {}

export const JOB_TYPES = ["expire", "keyrotate", "replicate"] as const;
export type JobType = (typeof JOB_TYPES)[number];

const LIST_MAX = 100;
const DEPTH_MAX = 8;
const VALUES_MAX = 20_000;
/** Of all names and values together, with aliases expanded. */
const CHARACTERS_MAX = 128 * 1024;
/** The most that the aliases of a text could expand to. The parser expands some of them itself. */
const EXPANSION_MAX = 16 * 1024 * 1024;
const ANCHOR_LENGTH_MAX = 64;
/** A name ends where the parser ends it. `\s` would also end it at a no-break space. */
const ANCHOR_OR_ALIAS = new RegExp(`([&*])(?=([^ \\t\\r\\n,[\\]{}]{1,${ANCHOR_LENGTH_MAX}}))`, "g");
/** Tags and metadata of all rules together. Each is compared with every object. */
const PATTERNS_MAX = 200;
const PATTERN_LENGTH_MAX = 1024;
const SECRETS = ["secretKey", "sessionToken", "token"];
const UNIT_MS = { ms: 1, s: 1e3, m: 6e4, h: 3.6e6, d: 8.64e7, w: 6.048e8 } as const;

function parsed<T>(expected: string, parse: (text: string) => T | null) {
  return scalar.transform((text, context) => {
    const value = text === "" ? undefined : parse(text);
    if (value === null) context.addIssue(`expected ${expected}`);
    return value ?? undefined;
  });
}

function durationOf(text: string): number | null {
  if (!/^(?:0|(?:\d{1,9}(?:\.\d{1,9})?(?:ms|[smhdw])){1,8})$/.test(text)) return null;
  const parts = [...text.matchAll(/([\d.]+)(ms|[smhdw])/g)];
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit as "s"], 0);
}

function timeOf(text: string): number | null {
  const ns = parseRfc3339(text.length === 10 ? `${text}T00:00:00Z` : text);
  return ns === null ? null : Number(ns / 1_000_000n);
}

function originOf(text: string): string | null {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && url.username + url.password === "" ? url.href : null;
}

const scalar = z.union([z.string(), z.int(), z.boolean()]).transform(String);
const text = scalar.default("");
// YAML reads 01 as the number 1, which would select other keys.
const keyText = z.string("expected text in quotes");
const prefixes = z
  .union([keyText.transform((one) => [one]), z.array(keyText).max(LIST_MAX)], "expected text in quotes, or a list")
  .default([]);
const durationMs = parsed("a duration such as 7d12h or 500ms", durationOf).optional();
const timeMs = parsed("a time such as 2024-01-31T00:00:00Z", timeOf).optional();
const bytes = parsed("a size such as 10MiB", sizeOf).optional();
const url = parsed("an http or https URL without a user name", originOf).optional();
const bucket = scalar.pipe(z.string().min(1));
const apiVersion = z.literal("v1");
const pairs = z
  .array(
    z.strictObject({
      key: scalar.pipe(z.string().min(1)),
      value: text.pipe(z.string().max(PATTERN_LENGTH_MAX)).transform(Glob.of),
    }),
  )
  .max(LIST_MAX)
  .default([]);

const NOTIFY = z.strictObject({ endpoint: url, token: text }).prefault({});
const RETRY = z.strictObject({ attempts: z.int().min(0).max(1000).default(0), delay: durationMs }).prefault({});
const FILTER = z.strictObject({
  newerThan: durationMs,
  olderThan: durationMs,
  createdAfter: timeMs,
  createdBefore: timeMs,
  tags: pairs,
  metadata: pairs,
});
export type Filter = z.infer<typeof FILTER>;

const RULE = z
  .strictObject({
    type: z.enum(["object", "deleted"]),
    name: keyText.default("").transform((name) => Glob.of(name || "*")),
    olderThan: durationMs,
    createdBefore: timeMs,
    tags: pairs,
    metadata: pairs,
    size: z.strictObject({ lessThan: bytes, greaterThan: bytes }).prefault({}),
    purge: z.strictObject({ retainVersions: z.int().min(0).default(0) }).prefault({}),
  })
  .refine(
    ({ type, tags, metadata, size }) =>
      type === "object" || (tags.length + metadata.length === 0 && !size.lessThan && !size.greaterThan),
    "a delete marker has no tags, metadata or size",
  );
export type ExpireRule = z.infer<typeof RULE>;

const EXPIRE = z.strictObject({
  apiVersion,
  bucket,
  prefix: prefixes,
  notify: NOTIFY,
  retry: RETRY,
  rules: z
    .array(RULE)
    .min(1)
    .max(LIST_MAX)
    .refine(
      (rules) => rules.reduce((sum, { tags, metadata }) => sum + tags.length + metadata.length, 0) <= PATTERNS_MAX,
      `at most ${PATTERNS_MAX} tags and metadata in all rules together`,
    ),
});

const KEYROTATE = z.strictObject({
  apiVersion,
  bucket,
  prefix: prefixes,
  encryption: z.strictObject({ type: z.enum(["sse-s3", "sse-kms"]), key: text, context: text }),
  // The template of mc says kmskey, and MinIO reads kmskeyid.
  flags: z
    .strictObject({
      filter: FILTER.extend({ kmskey: text, kmskeyid: text }).prefault({}),
      notify: NOTIFY,
      retry: RETRY,
    })
    .prefault({}),
});

const SIDE = z.strictObject({
  type: z.enum(["minio", "s3"]).default("minio"),
  bucket,
  endpoint: url,
  path: text,
  credentials: z.strictObject({ accessKey: text, secretKey: text, sessionToken: text }).prefault({}),
});
export type Side = z.infer<typeof SIDE>;

const REPLICATE = z
  .strictObject({
    apiVersion,
    source: SIDE.extend({ prefix: prefixes, snowball: z.looseObject({}).optional() }),
    target: SIDE.extend({ prefix: keyText.default("") }),
    flags: z.strictObject({ filter: FILTER.prefault({}), notify: NOTIFY, retry: RETRY }).prefault({}),
  })
  .refine(
    ({ source, target }) => (source.endpoint === undefined) !== (target.endpoint === undefined),
    "exactly one of source and target must have an endpoint",
  );

const DOCUMENT = z.strictObject({
  expire: EXPIRE.optional(),
  keyrotate: KEYROTATE.optional(),
  replicate: REPLICATE.optional(),
});

/** What all types have. `bucket` is the one of this deployment. */
interface Common {
  readonly bucket: string;
  readonly notify: z.infer<typeof NOTIFY>;
  readonly retry: z.infer<typeof RETRY>;
}

export type ExpireDefinition = Common & { readonly type: "expire" } & z.infer<typeof EXPIRE>;
export type KeyrotateDefinition = Common & { readonly type: "keyrotate" } & z.infer<typeof KEYROTATE>;
export type ReplicateDefinition = Common & { readonly type: "replicate" } & z.infer<typeof REPLICATE>;
export type Definition = ExpireDefinition | KeyrotateDefinition | ReplicateDefinition;

/** Parses YAML into a plain value without empty fields. Throws BatchError. */
export function readYaml(yaml: string): unknown {
  if (yaml.length * repetitionsMax(yaml) > EXPANSION_MAX) {
    throw new BatchError("Invalid", "The job has too many aliases.");
  }

  let value: unknown;
  try {
    value = Bun.YAML.parse(yaml);
  } catch {
    throw new BatchError("Invalid", "The job is not valid YAML."); // the parser's message could quote a secret
  }
  return mapValues(value, (_, field) => field ?? undefined);
}

/** How often aliases can repeat a piece of the text, if every anchor is nested in the next. */
function repetitionsMax(yaml: string): number {
  const latest = new Map<string, { uses: number }>();
  const anchors: { uses: number }[] = [];

  for (const [, sign, name = ""] of yaml.matchAll(ANCHOR_OR_ALIAS)) {
    const anchor = sign === "&" ? { uses: 0 } : latest.get(name);
    if (anchor === undefined) continue;
    // The name may be cut off. Several anchors would then count as one, and their uses as a sum.
    if (sign === "*" && name.length === ANCHOR_LENGTH_MAX) return Number.POSITIVE_INFINITY;

    anchor.uses++;
    if (anchor.uses > 1) continue;

    latest.set(name, anchor);
    anchors.push(anchor);
  }
  return anchors.reduce((product, { uses }) => product * uses, 1);
}

/** Validates what `readYaml` returned. Throws BatchError, which names the field. */
export function definitionOf(document: unknown): Definition {
  const { data, error } = DOCUMENT.safeParse(document);
  if (data === undefined) {
    const [{ path, message }] = error.issues as [z.core.$ZodIssue];
    throw new BatchError("Invalid", `${path.join(".") || "the job"}: ${message.slice(0, 300)}`);
  }

  const { expire, keyrotate, replicate } = data;
  if (JOB_TYPES.filter((type) => data[type] !== undefined).length === 1) {
    if (expire !== undefined) return { type: "expire", ...expire };
    if (keyrotate !== undefined) return { type: "keyrotate", ...keyrotate, ...keyrotate.flags };
    if (replicate !== undefined) {
      const { bucket } = replicate.source.endpoint === undefined ? replicate.source : replicate.target;
      return { type: "replicate", bucket, ...replicate, ...replicate.flags };
    }
  }
  throw new BatchError("Invalid", `A job has exactly one of ${JOB_TYPES.join(", ")}.`);
}

/** The document as YAML, without its secrets. */
export function describe(document: unknown): string {
  const masked = mapValues(document, (name, value) => {
    if (name === "endpoint" && typeof value === "string") return redactWebhook(URL.parse(value)?.href ?? value);
    return SECRETS.includes(name) && value !== "" ? "**REDACTED**" : value;
  });
  return `${Bun.YAML.stringify(masked, null, 2)}\n`;
}

/** Copies a tree and edits its fields; undefined drops one. Bounded, because YAML aliases can repeat or loop. */
function mapValues(root: unknown, edit: (name: string, value: unknown) => unknown): unknown {
  let count = 0;
  let characters = 0;

  const copy = (value: unknown, depth: number): unknown => {
    count++;
    if (typeof value === "string") characters += value.length;
    if (depth > DEPTH_MAX || count > VALUES_MAX || characters > CHARACTERS_MAX) {
      throw new BatchError("Invalid", "The job is too large.");
    }

    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => copy(item, depth + 1));

    for (const name of Object.keys(value)) characters += name.length;
    const fields = Object.entries(value).map(([name, field]) => [name, copy(edit(name, field), depth + 1)] as const);
    return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
  };
  return copy(root, 0);
}
