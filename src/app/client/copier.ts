/** Copier copies single files and objects for `cp`, `mv`, `mirror` and `undo`, and reports them and their progress. */

import { UsageError } from "#app/config/usage-error.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { encodeS3 } from "#base/core/sigv4.ts";
import { durationText } from "#base/observe/progress.ts";
import { headerValue } from "#base/remote/client.ts";
import { ENCRYPTION_HEADER, encryptionHeadersOf } from "#base/remote/encryption-headers.ts";
import { isRefusal } from "#base/remote/errors.ts";
import { mediaTypeOf } from "#base/sys/media-type.ts";
import { readPieces, replaceFile, setAttributes, statOf } from "#base/sys/user-files.ts";
import { type Call, ClientError } from "./call.ts";
import { tagsOf } from "./commands/bucket-settings.ts";
import { headOf } from "./commands/list.ts";
import { type Headers, openObject, upload } from "./content.ts";
import { isSameServer, type LocalPath, nameOf, type PathOperand, type RemotePath } from "./places.ts";

export const FILES_AT_ONCE = 4;
/** S3's limit for CopyObject. */
const SERVER_COPY_BYTES_MAX = 5 * 1024 ** 3;
/** A server may be silent while it copies. */
const SERVER_COPY_TIMEOUT_MS = 15 * 60_000;
/** The headers that are stored with an object. */
const STORED_HEADER = /^(?:cache-control|content-(?:type|encoding|disposition|language)|expires|x-amz-meta-.*)$/;
/** Where `mc` keeps the attributes of a file, as `name:value/name:value`. A time is SECONDS#NANOSECONDS. */
const ATTRIBUTES = "x-amz-meta-mc-attrs";

export class Copier {
  private readonly headers: Headers;
  private readonly startedMs: number;
  private count = 0;
  private knownBytes = 0;
  private doneBytes = 0;

  /**
   * Creates the copier of a command. With `carriesTags`, tags are also copied to another server. Throws UsageError for
   * a malformed `--attr`.
   */
  constructor(
    private readonly call: Call,
    private readonly carriesTags = call.has("preserve"),
  ) {
    this.headers = headersOfFlags(call);
    this.startedMs = call.shell.clock.elapsedMs();
  }

  /** Adds to the total of the progress bar. */
  expect(bytes: number): void {
    this.knownBytes += bytes;
  }

  /**
   * Copies one file or object, and prints the result. `size` is null for a device or a pipe. Throws ClientError for an
   * unusable source or target, and RemoteError if a request fails.
   */
  async copy(from: PathOperand, to: PathOperand, size: number | null): Promise<void> {
    const { call } = this;
    if (to.kind === "remote" && to.key === "") {
      throw new ClientError(`${nameOf(to)} would be a bucket; the target must be ALIAS/BUCKET/KEY`);
    }
    if (!this.changesHeaders && (await isCurrentVersionOf(from, to))) return this.advance(size ?? 0);

    if (!call.has("dry-run")) await this.transfer(from, to, size);

    this.count++;
    const source = nameOf(from);
    const target = nameOf(to);
    const fields = { source, target, size: size ?? 0, totalCount: this.count, totalSize: this.knownBytes };
    await call.say(`\`${source}\` -> \`${target}\``, fields);
  }

  /** Prints the sum, unless something has failed. */
  async finish(): Promise<void> {
    if (this.call.hasFailed) return;

    const { doneBytes } = this;
    const text = `${counted(this.count, "file")}, ${bytesText(doneBytes)}, ${bytesText(Math.round(this.rate()))}/s`;
    const duration = Math.round(this.elapsedMs() * 1e6);
    const fields = { total: doneBytes, transferred: doneBytes, duration, speed: this.rate() };
    await this.call.say(this.call.showsProgress ? text : [], fields);
  }

  private async transfer(from: PathOperand, to: PathOperand, size: number | null): Promise<void> {
    if (from.kind === "remote") {
      return await (to.kind === "local" ? this.download(from, to) : this.copyObject(from, to, size ?? 0));
    }
    if (to.kind === "local") throw new ClientError("neither side is an alias");

    const attributes = this.call.has("preserve") ? await attributesHeader(from) : {};
    const headers = { "content-type": mediaTypeOf(from.path), ...attributes, ...this.headers };
    await upload(to, { size, pieces: readPieces(from.path) }, headers, this.advance);
  }

  private async download(from: RemotePath, to: LocalPath): Promise<void> {
    using object = await openObject(from);
    await replaceFile(to.path, this.counting(object.pieces), { rng: this.call.shell.rng });
    if (!this.call.has("preserve")) return;

    const attributes = object.headers.get(ATTRIBUTES) ?? "";
    const [, seconds, nanoseconds = "0"] = /\bmtime:(\d{1,11})(?:#(\d{1,9}))?/.exec(attributes) ?? [];
    const mode = Number(/\bmode:(\d+)/.exec(attributes)?.[1]);
    await setAttributes(to.path, mode, Number(seconds) * 1000 + Number(nanoseconds) / 1e6);
  }

  private get changesHeaders(): boolean {
    return Object.keys(this.headers).length > 0;
  }

  /** Copies an object or a version without printing a result. Throws like `copy`. */
  copyObject(from: RemotePath, to: RemotePath, size: number): Promise<void> {
    const isForServer = from.server.name === to.server.name && size <= SERVER_COPY_BYTES_MAX;
    return isForServer ? this.copyOnServer(from, to, size) : this.copyThroughClient(from, to);
  }

  /** Copies an object with CopyObject. The server copies the metadata and the tags, unless flags change them. */
  private async copyOnServer(from: RemotePath, to: RemotePath, size: number): Promise<void> {
    // The listing has chosen the version already.
    const source = await headOf({ ...from, atMs: undefined });
    if (source === null) throw new ClientError("the object does not exist");

    const version = from.versionId === undefined ? "" : `?versionId=${encodeS3(from.versionId, false)}`;
    const headers = {
      "x-amz-copy-source": `/${encodeS3(`${from.bucket}/${from.key}`, true)}${version}`,
      ...(await this.keptEncryption(from, to, source.headers)),
      ...this.changedHeaders(source.headers),
    };

    const { bucket, key } = to;
    await to.server.xml({ method: "PUT", bucket, key, headers, timeoutMs: SERVER_COPY_TIMEOUT_MS }, "CopyObjectResult");
    this.advance(size);
  }

  /** Returns the headers with which CopyObject applies the flags. CopyObject replaces all metadata or none. */
  private changedHeaders(source: ReadonlyMap<string, string>): Headers {
    if (!this.changesHeaders) return {};

    return {
      "x-amz-metadata-directive": "REPLACE",
      ...("x-amz-tagging" in this.headers ? { "x-amz-tagging-directive": "REPLACE" } : {}),
      ...storedHeadersOf(source),
      ...this.headers,
    };
  }

  private async copyThroughClient(from: RemotePath, to: RemotePath): Promise<void> {
    using object = await openObject(from);
    const stored = storedHeadersOf(object.headers);
    const encryption = await this.keptEncryption(from, to, object.headers);

    const keepsTags = this.carriesTags || isSameServer(from, to);
    const hasTags = keepsTags && object.headers.has("x-amz-tagging-count") && !("x-amz-tagging" in this.headers);
    const tags = hasTags ? { "x-amz-tagging": new URLSearchParams(await tagsOf(from)).toString() } : {};

    const written = await upload(to, object, { ...stored, ...encryption, ...tags, ...this.headers }, this.advance);

    const isDecrypted =
      !isSameServer(from, to) && object.headers.has(ENCRYPTION_HEADER) && !written.has(ENCRYPTION_HEADER);
    if (isDecrypted) {
      const bucket = nameOf({ ...to, key: "" });
      this.call.warnOnce(`encrypted objects are stored unencrypted in ${bucket}; see "mc encrypt set --help"`);
    }
  }

  /** Returns the headers that encrypt the copy like its source. Another server does not have the source's keys. */
  private async keptEncryption(
    from: RemotePath,
    to: RemotePath,
    source: ReadonlyMap<string, string>,
  ): Promise<Headers> {
    if (!source.has(ENCRYPTION_HEADER) || !isSameServer(from, to) || ENCRYPTION_HEADER in this.headers) return {};

    // The headers would override the key that the owner of the target bucket has chosen. Copying the current version
    // onto itself is the usual way to apply that key to an existing object.
    const prefersDefault = from.bucket !== to.bucket || (from.key === to.key && from.versionId === undefined);
    if (prefersDefault && (await hasDefaultEncryption(to))) return {};

    return encryptionHeadersOf(source);
  }

  private async *counting(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      yield piece;
      this.advance(piece.length);
    }
  }

  private readonly advance = (bytes: number): void => {
    this.doneBytes += bytes;
    if (!this.call.showsProgress || this.doneBytes === 0) return;

    const done = this.doneBytes;
    const total = Math.max(done, this.knownBytes);
    const left = durationText((total - done) / this.rate());
    const text = `${bytesText(done)} of ${bytesText(total)}, ${bytesText(Math.round(this.rate()))}/s, ${left} left`;
    this.call.progress.show({ done, total, unit: "bytes", text });
  };

  private elapsedMs(): number {
    return Math.max(1, this.call.shell.clock.elapsedMs() - this.startedMs);
  }

  /** Returns the average speed in bytes per second. */
  private rate(): number {
    return (this.doneBytes * 1000) / this.elapsedMs();
  }
}

function storedHeadersOf(headers: ReadonlyMap<string, string>): Headers {
  return Object.fromEntries([...headers].filter(([name]) => STORED_HEADER.test(name)));
}

/** Whether `version` is the current version of `object`, so that restoring the version would only store it twice. */
async function isCurrentVersionOf(version: PathOperand, object: PathOperand): Promise<boolean> {
  if (version.kind === "local" || object.kind === "local" || version.versionId === undefined) return false;
  if (!isSameServer(version, object) || version.bucket !== object.bucket || version.key !== object.key) return false;

  try {
    const current = await headOf(object);
    return current !== null && (current.headers.get("x-amz-version-id") ?? "null") === version.versionId;
  } catch (error) {
    // A current version that cannot be read, for example because of SSE-C, must not prevent the restore.
    if (isRefusal(error, 400, 403)) return false;
    throw error;
  }
}

/** Returns whether the bucket has a default encryption, or false if the caller may not read the setting. */
async function hasDefaultEncryption({ server, bucket }: RemotePath): Promise<boolean> {
  try {
    await server.setting(bucket, "encryption", "ServerSideEncryptionConfiguration");
    return true;
  } catch (error) {
    if (isRefusal(error, 403, 404, 501)) return false;
    throw error;
  }
}

async function attributesHeader({ path }: LocalPath): Promise<Headers> {
  const found = await statOf(path);
  if (found === null) return {};

  const time = (ms: number): string => `${Math.floor(ms / 1000)}#${Math.floor(ms % 1000) * 1e6}`;
  const { atimeMs, gid, mode, mtimeMs, uid } = found;
  return { [ATTRIBUTES]: `atime:${time(atimeMs)}/gid:${gid}/mode:${mode}/mtime:${time(mtimeMs)}/uid:${uid}` };
}

/** Returns the headers that --attr, --tags and --storage-class ask for. Throws UsageError. */
export function headersOfFlags(call: Call): Headers {
  const headers = new Map<string, string>();

  // A value in quotes may contain semicolons.
  for (const pair of call.text("attr")?.match(/(?:"[^"]*"|'[^']*'|[^;])+/g) ?? []) {
    const [, typed, value = ""] = /^\s*([\w-]+)=(.*)$/s.exec(pair) ?? [];
    if (typed === undefined) throw new UsageError("--attr needs pairs such as 'Cache-Control=max-age=60;Owner=me'");

    const name = typed.toLowerCase();
    const isHeader = STORED_HEADER.test(name) || name.startsWith("x-amz-");
    headers.set(isHeader ? name : `x-amz-meta-${name}`, headerValue(value.replace(/^(["'])(.*)\1$/s, "$2")));
  }

  const tags = call.text("tags");
  const storageClass = call.text("storage-class");
  if (tags) headers.set("x-amz-tagging", new URLSearchParams(tags).toString());
  if (storageClass) headers.set("x-amz-storage-class", storageClass.toUpperCase());
  return Object.fromEntries(headers);
}
