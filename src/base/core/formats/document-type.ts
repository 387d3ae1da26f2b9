/**
 * DocumentType is the one form of the JSON that sherd stores for itself, in system documents and in the notes of
 * drives. docs/internals/format.md §11 lists the types, and says when a change of a schema needs a new version.
 *
 * A stored document is an object with a `version`. One of a newer version is neither read nor changed. Nor is one with
 * an unknown word where the schema has a choice of words: damage does not turn one word into another.
 *
 * A field that the schema does not know stays with the object in which it was read, at any depth, and is written back
 * with it. A copy by spreading has it too. An object that is built anew has none, but `change` always keeps those of
 * the top level. Only `encode` sees these fields: they reach no client, no peer and no digest.
 */
import type { z } from "zod";
import { OperatingError } from "../errors.ts";
import { FormatError } from "../format-error.ts";

/** A newer release has written the document. It is no FormatError, because callers replace what is damaged. */
export class NewerDocumentError extends OperatingError<"NewerDocument"> {}

/** A value does not fit its type's schema, and was not stored. It is no FormatError, because nothing is damaged. */
export class InvalidDocumentError extends OperatingError<"InvalidDocument"> {}

/**
 * Returns a NewerDocumentError, and rethrows any other error. Use it in a `catch` that confines the refusal to one
 * document.
 */
export function newerOrThrow(error: unknown): NewerDocumentError {
  if (error instanceof NewerDocumentError) return error;
  throw error;
}

export interface DocumentSpec<T> {
  /** The path below `.minio.sys`, with placeholders such as `<bucket>`. */
  readonly name: string;
  /** The version that is written. The schema must accept all earlier ones too. */
  readonly version: number;
  /** Without the field `version`. */
  readonly schema: z.ZodType<T>;
  /** "empty": a damaged document counts as absent, and may be replaced. "throw": it is a FormatError. */
  readonly ifDamaged: "empty" | "throw";
}

type BytesChange = (bytes: Uint8Array | null) => Promise<Uint8Array | null>;

/** The system documents of a store, as `erasure/store.ts` describes them. */
export interface DocumentStore {
  readDocument(path: string): Promise<Uint8Array | null>;
  writeDocument(path: string, bytes: Uint8Array): Promise<void>;
  changeDocument(path: string, change: BytesChange): Promise<unknown>;
  removeDocument(path: string): Promise<void>;
}

/** The same for documents that are sealed if there is a KMS, as `iam/config-documents.ts` describes them. */
export interface SealedDocuments {
  read(path: string): Promise<Uint8Array | null>;
  write(path: string, bytes: Uint8Array): Promise<void>;
  change(path: string, change: BytesChange): Promise<unknown>;
  remove(path: string): Promise<void>;
}

/** One document. Its methods throw what the store, `encode` and `decode` throw. */
export interface StoredDocument<T> {
  /** Reads the document, or returns null if there is none. Throws the errors of the store and of `decode`. */
  read(): Promise<T | null>;
  /** Stores the document without reading the path. For one that may exist, use `change`. */
  write(value: T): Promise<void>;
  /**
   * Changes the document by compare-and-swap. `edit` may be called several times, and may throw. Also throws the errors
   * of the store and of `decode`.
   */
  change(edit: (current: T | null) => T | "keep" | "remove"): Promise<void>;
  /** Removes the document unread, whatever its version: what it describes is gone. */
  remove(): Promise<void>;
}

/** Holds the unknown fields of a decoded object. Spreading copies a symbol, and serializers skip it. */
const UNKNOWN = Symbol("unknown fields");
type Fields = Record<string, unknown> & { [UNKNOWN]?: object };

type Reading<T> =
  | { readonly kind: "read"; readonly value: T }
  | { readonly kind: "damaged" }
  | { readonly kind: "newer"; readonly what: string };

const UTF8 = new TextDecoder("utf-8", { fatal: true });

/** Declares a type. Add its row to docs/internals/format.md §11. */
export function documentType<T extends object>(spec: DocumentSpec<T>): DocumentType<T> {
  return new DocumentType(spec);
}

export class DocumentType<T extends object> {
  constructor(readonly spec: DocumentSpec<T>) {}

  /**
   * Encodes a document. Throws InvalidDocumentError if `parse` would refuse the result. That is no assertion, because
   * the value may stem from a client or a peer. The error quotes no content, which may be secret.
   */
  encode(value: T): Uint8Array {
    const { name, version, schema } = this.spec;
    const text = JSON.stringify({ version, ...value }, (_, inner: unknown) => withUnknownFields(inner));

    // The text is checked instead of the value, because JSON turns NaN into null and drops what is undefined.
    const { version: _, ...fields } = JSON.parse(text) as Fields;
    const issue = schema.safeParse(fields).error?.issues[0];
    if (issue !== undefined) {
      throw new InvalidDocumentError("InvalidDocument", `${name} was not stored: ${String(issue.path[0])} is invalid`);
    }
    return Buffer.from(text);
  }

  /**
   * Parses a document that may be absent. Returns null if there is no document, or a damaged document that counts as
   * absent. Otherwise it throws like `parse`.
   */
  decode(bytes: Uint8Array | null, path = this.spec.name): T | null {
    try {
      return bytes === null ? null : this.parse(bytes, path);
    } catch (error) {
      if (error instanceof FormatError && this.spec.ifDamaged === "empty") return null;
      throw error;
    }
  }

  /**
   * Parses and validates a document. Throws FormatError if it is damaged, and NewerDocumentError if it needs a newer
   * release. The errors name `path` and quote no content, which may be secret.
   */
  parse(bytes: Uint8Array, path = this.spec.name): T {
    const reading = this.read(bytes);
    if (reading.kind === "damaged") throw new FormatError(`${path} is damaged`);
    if (reading.kind === "newer")
      throw new NewerDocumentError("NewerDocument", `${path} ${reading.what}: upgrade sherd`);
    return reading.value;
  }

  /** Whether `decode` would throw NewerDocumentError. */
  isNewer(bytes: Uint8Array | null): boolean {
    return bytes !== null && this.read(bytes).kind === "newer";
  }

  private read(bytes: Uint8Array): Reading<T> {
    const stored = unwrap(bytes);
    if (stored === null) return { kind: "damaged" };

    const { version, schema } = this.spec;
    if (stored.version > version) {
      return { kind: "newer", what: `has version ${stored.version}, and this release reads up to ${version}` };
    }

    const parsed = schema.safeParse(stored.fields, { reportInput: true });
    if (!parsed.success) {
      const isNewer = parsed.error.issues.some(isUnknownWord);
      return isNewer ? { kind: "newer", what: "has a value that this release does not know" } : { kind: "damaged" };
    }

    attachUnknownFields(parsed.data, stored.fields);
    return { kind: "read", value: parsed.data };
  }

  at(store: DocumentStore | SealedDocuments, path: string): StoredDocument<T> {
    const documents = "readDocument" in store ? withShortNames(store) : store;

    return {
      read: async () => this.decode(await documents.read(path), path),
      write: async (value) => await documents.write(path, this.encode(value)),
      remove: () => documents.remove(path),
      change: async (edit) => {
        await documents.change(path, async (bytes) => {
          const current = this.decode(bytes, path);
          const next = edit(current);
          if (next === "keep") return bytes;
          if (next === "remove") return null;
          return this.encode({ ...next, [UNKNOWN]: (current as Fields | null)?.[UNKNOWN] });
        });
      },
    };
  }
}

function withShortNames(store: DocumentStore): SealedDocuments {
  return {
    read: (path) => store.readDocument(path),
    write: (path, bytes) => store.writeDocument(path, bytes),
    change: (path, change) => store.changeDocument(path, change),
    remove: (path) => store.removeDocument(path),
  };
}

/** Splits a document into its version and its other fields. Null: it is damaged. */
function unwrap(bytes: Uint8Array): { readonly version: number; readonly fields: Fields } | null {
  let json: unknown;
  try {
    json = JSON.parse(UTF8.decode(bytes));
  } catch {
    return null;
  }

  if (!isObject(json)) return null;

  const { version, ...fields } = json;
  return typeof version === "number" && Number.isInteger(version) && version >= 1 ? { version, fields } : null;
}

/**
 * Whether a validation issue is about a word that the schema does not know. A word may be the value of an enum, the tag
 * of a union, or a key of a record whose keys are an enum.
 */
function isUnknownWord(issue: z.core.$ZodIssue): boolean {
  if (issue.code === "invalid_value") return typeof issue.input === "string";
  if (issue.code === "unrecognized_keys") return true;
  if (issue.code !== "invalid_union" || issue.discriminator === undefined) return false;
  return isObject(issue.input) && typeof issue.input[issue.discriminator] === "string";
}

/** Gives each object in `parsed` the fields that the schema has dropped from its counterpart in `stored`. */
function attachUnknownFields(parsed: unknown, stored: unknown): void {
  // What a schema passes through, such as `z.unknown()`, has lost nothing.
  if (parsed === stored || !isObject(parsed) || !isObject(stored)) return;

  if (Array.isArray(stored)) {
    for (let i = 0; i < stored.length; i++) attachUnknownFields(parsed[i], stored[i]);
    return;
  }

  for (const [name, value] of Object.entries(stored)) {
    if (Object.hasOwn(parsed, name)) attachUnknownFields(parsed[name], value);
    else parsed[UNKNOWN] = { ...parsed[UNKNOWN], [name]: value };
  }
}

function withUnknownFields(value: unknown): unknown {
  return isObject(value) && value[UNKNOWN] !== undefined ? { ...value, ...value[UNKNOWN] } : value;
}

/** Whether the value is an object or an array. */
function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}
