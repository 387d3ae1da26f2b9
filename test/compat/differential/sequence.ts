/**
 * A Sequence sends each request to both servers, in a bucket of its own, and reports how the responses differ. It keeps
 * track of what exists, so that a request can be wrong in exactly one way.
 */
import type { Chance } from "../../fuzz/fuzz.ts";
import { AdminClient, type AdminOptions } from "../../support/admin-client.ts";
import { md5Header, texts } from "../../support/server.ts";
import { differences, Ids, type Received } from "./compare.ts";
import type { Server } from "./servers.ts";

export interface Request extends AdminOptions {
  readonly method: string;
  /** A path without a leading slash is an operation of the admin API. */
  readonly path: string;
  /** Whether to add the Content-MD5 of the body, which MinIO requires for some documents. */
  readonly withMd5?: boolean;
}

/** One kind of request. `run` first makes what the request needs. */
export interface Case {
  /** `Operation` or `Operation [variant]`. */
  readonly name: string;
  readonly needs?: BucketKind | undefined;
  run(sequence: Sequence): Promise<void>;
}

export const BUCKET_KINDS = ["plain", "versioned", "suspended", "locked"] as const;
export type BucketKind = (typeof BUCKET_KINDS)[number];

/** Thrown when the servers may no longer hold the same, so that later differences would only be consequences. */
export class Diverged extends Error {}

export interface SequenceDeps {
  readonly sherd: Server;
  readonly minio: Server;
  readonly chance: Chance;
  /** Takes a difference as `case: field: sherd | MinIO`. Returns whether the sequence can continue after it. */
  readonly report: (difference: string, request: Request) => boolean;
}

const KEYS = ["a", "b.txt", "dir/a", "dir/b", "dir/sub/c", "sp ace", "plus+and&", "ünï€", "z=1"];
const SIZES = [1, 10, 10, 100, 4096, 200_000];

export function encodePath(key: string): string {
  return key.split("/").map(encodeURIComponent).join("/");
}

export function versioning(status: string): string {
  return `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
}

export interface StoredObject {
  readonly key: string;
  readonly path: string;
  readonly etag: string;
  /** "null" in a bucket without versions. */
  readonly versionId: string;
}

export class Sequence {
  requests = 0;
  readonly path: string;
  readonly chance: Chance;
  private readonly ids = new Ids();
  /** Objects that no request has touched since they were written, by path. */
  private readonly objects = new Map<string, StoredObject>();
  private names = 0;

  constructor(
    private readonly deps: SequenceDeps,
    readonly bucket: string,
    readonly kind: BucketKind,
  ) {
    this.path = `/${bucket}`;
    this.chance = deps.chance;
  }

  async begin(): Promise<void> {
    const { path, kind } = this;
    const headers = kind === "locked" ? { "x-amz-bucket-object-lock-enabled": "true" } : {};
    await this.send("CreateBucket", { method: "PUT", path, headers });
    if (kind === "plain") return;
    const change = { method: "PUT", path, query: "versioning" };
    await this.send("PutBucketVersioning", { ...change, body: versioning("Enabled") });
    await this.newObject();
    if (kind === "suspended") await this.send("PutBucketVersioning", { ...change, body: versioning("Suspended") });
  }

  /** Returns sherd's response. Throws Diverged. */
  async send(name: string, request: Request): Promise<Received> {
    const { sherd, minio, report } = this.deps;
    this.requests++;
    if (request.method !== "GET" && request.method !== "HEAD") this.objects.delete(request.path);
    if (request.query === "delete") this.objects.clear();
    const [ours, theirs] = await Promise.all([answerOf(sherd, request), answerOf(minio, this.forMinio(request))]);
    const lines = differences(request.method, ours, theirs, this.ids);
    const keepsAlive = lines.map((line) => report(`${name}: ${line}`, request)).every(Boolean);
    const isRead = request.method === "GET" || request.method === "HEAD";
    if (!keepsAlive || (!isRead && ours.status < 300 !== theirs.status < 300)) throw new Diverged();
    return ours;
  }

  private forMinio(request: Request): Request {
    const { query = "", headers = {}, body } = request;
    const translated = (text: string): string => this.ids.translated(text);
    return {
      ...request,
      query: translated(query),
      headers: Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, translated(value)])),
      ...(typeof body === "string" ? { body: translated(body) } : {}),
    };
  }

  /** A name that nothing has yet. */
  newName(): string {
    return `${this.bucket}-${++this.names}`;
  }

  /** The path of a key that may or may not exist. */
  anyPath(): string {
    return `${this.path}/${encodePath(this.chance.pick(KEYS))}`;
  }

  content(): string {
    return String.fromCharCode(97 + this.chance.below(26)).repeat(this.chance.pick(SIZES));
  }

  /** Returns an object that exists, and writes one if there is none. */
  async object(): Promise<StoredObject> {
    return this.objects.size > 0 && this.chance.below(5) > 0
      ? this.chance.pick([...this.objects.values()])
      : await this.newObject();
  }

  async newObject(): Promise<StoredObject> {
    const key = this.chance.pick(KEYS);
    const path = `${this.path}/${encodePath(key)}`;
    const request = {
      method: "PUT",
      path,
      body: this.content(),
      headers: { "content-type": "text/plain" },
      withMd5: true,
    };
    const { headers } = await this.send("PutObject", request);
    const object = { key, path, etag: headers.get("etag") ?? "", versionId: headers.get("x-amz-version-id") ?? "null" };
    this.objects.set(path, object);
    return object;
  }

  /** Begins an upload. `query` names it. */
  async upload(headers: Record<string, string> = {}): Promise<{ path: string; query: string }> {
    const path = this.anyPath();
    const request = { method: "POST", path, query: "uploads", headers: { "content-type": "text/plain", ...headers } };
    const { text } = await this.send("CreateMultipartUpload", request);
    return { path, query: `uploadId=${encodeURIComponent(texts(text, "UploadId")[0] ?? "")}` };
  }
}

/** A connection that ends without a response gives status 0. */
function answerOf(server: Server, request: Request): Promise<Received> {
  const none = { status: 0, headers: new Map(), headerNames: [], body: Buffer.alloc(0), isCut: true, text: "" };
  return sendTo(server, request).catch((error: unknown) => {
    if (!String(error).includes("ended without an answer")) throw error;
    return { ...none, code: undefined };
  });
}

function sendTo(server: Server, { method, path, withMd5, ...options }: Request): Promise<Received> {
  if (!path.startsWith("/")) return new AdminClient(server).call(method, path, options);
  const headers = { ...(withMd5 === true ? md5Header(options.body ?? "") : {}), ...options.headers };
  return server.call(method, path, { ...options, headers });
}

/** What a variant changes in a request. Headers and query are added, everything else replaces. */
export type Change = Partial<Request>;
export type Variants<T> = Readonly<
  Record<string, Change | ((base: T, sequence: Sequence) => Change | Promise<Change>)>
>;

export interface Family<T extends Request> {
  readonly needs?: BucketKind;
  /** Makes the valid request. */
  readonly base: (sequence: Sequence) => T | Promise<T>;
  readonly variants?: Variants<NoInfer<T>>;
  /** Reads back what a successful request has written, by the name of the reading operation. */
  readonly check?: (sent: Request) => Readonly<Record<string, Request>>;
}

/** Returns the cases of an operation: its valid request, and one for each variant. */
export function family<T extends Request>(operation: string, { needs, base, variants, check }: Family<T>): Case[] {
  return Object.entries({ "": {}, ...variants }).map(([variant, change]) => {
    const name = variant === "" ? operation : `${operation} [${variant}]`;
    const run = async (sequence: Sequence): Promise<void> => {
      const valid = await base(sequence);
      const changed: Change = typeof change === "function" ? await change(valid, sequence) : change;
      const query = [valid.query, changed.query].filter(Boolean).join("&");
      const request = { ...valid, ...changed, query, headers: { ...valid.headers, ...changed.headers } };
      if ((await sequence.send(name, request)).status >= 300) return;
      for (const [reader, read] of Object.entries(check?.(request) ?? {}))
        await sequence.send(`${reader} after ${name}`, read);
    };
    return { name, needs, run };
  });
}

/** Variants that add one header each, named `header: value`. */
export function withHeaders(...lines: readonly string[]): Record<string, Change> {
  const change = (line: string): Change => ({
    headers: Object.fromEntries(
      line
        .split(" & ")
        .map((one) => [
          one.slice(0, one.indexOf(":")),
          Buffer.from(one.slice(one.indexOf(":") + 1).trim()).toString("latin1"),
        ]),
    ),
  });
  return Object.fromEntries(lines.map((line) => [line, change(line)]));
}

/** Variants that add to the query, named `?query`. */
export function withQueries(...queries: readonly string[]): Record<string, Change> {
  return Object.fromEntries(queries.map((query) => [`?${query}`, { query }]));
}

/** Variants that replace the body, by name. */
export function withBodies(bodies: Readonly<Record<string, string>>): Record<string, Change> {
  return Object.fromEntries(Object.entries(bodies).map(([name, body]) => [name, { body }]));
}
