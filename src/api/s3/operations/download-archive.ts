/**
 * DownloadArchive, sherd's own operation: streams objects and folders as one zip archive. The request is a form, so
 * that a browser saves the response as it arrives. Each object needs its own permission. Source: docs/reference/s3.md
 * §4.25.
 */

import { z } from "zod";
import { validated } from "#base/core/formats/validated.ts";
import { pressureAware } from "#domain/object/coding/pressure-aware-content.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { modTimeMs } from "#domain/object/context/version-info.ts";
import { openObject } from "#domain/object/get-object.ts";
import { listObjects } from "#domain/object/list-objects.ts";
import { denied, type WantedAccess } from "../auth/access.ts";
import { accessOf } from "../auth/access-facts.ts";
import { type Call, pausesOf } from "../call/call.ts";
import { readDocument } from "../call/request-body.ts";
import { mayList, onListing, onObject } from "../rights/authorize.ts";
import { WireError } from "../wire/wire-error.ts";
import { ZipWriter } from "../wire/zip-writer.ts";
import { recordRead } from "./event-operations.ts";

const FORM_BYTES_MAX = 1024 * 1024;
const PAGE_KEYS = 250;
const NOTED_MAX = 100;
const NOTE_NAME = "MISSING-FILES.txt";
/** What an archive reserves at a time, for its directory and its other state. */
const SHARE_BYTES = 1024 * 1024;
const KEY_LENGTH_MAX = 1024;
/** What a name takes in memory besides its text. */
const NAME_BYTES = 64;
/** One check for all names, because zod goes on after an element of the wrong length. */
const NAMES = z
  .array(z.string())
  .min(1)
  .refine((names) => names.every(({ length }) => length > 0 && length <= KEY_LENGTH_MAX));

export async function downloadArchive(call: Call): Promise<null> {
  requireSignedForm(call);

  const document = await readDocument(call, FORM_BYTES_MAX);
  const form = new URLSearchParams(Buffer.from(document).toString());
  const prefix = form.get("prefix") ?? "";
  if (prefix.length > KEY_LENGTH_MAX) throw new WireError("InvalidArgument", "The prefix is longer than any key.");
  const names = namesOf(form.get("names") ?? "");
  call.signal.holdsMore?.(names.size * NAME_BYTES);

  await bucketOf(call.objects, call.bucket);
  await call.objects.transforms.zipMemory.acquire(SHARE_BYTES, call.signal.client);
  using archive = new Archive(call, prefix, form.get("filename") || call.bucket);
  for (const name of names) {
    if (name.endsWith("/")) await archive.addFolder(prefix + name);
    else await archive.addObject(prefix + name);
  }

  await archive.finish();
  await call.response.end();
  return null;
}

/**
 * Checks that the signature covers the form. The form selects the objects. Whoever sees a presigned URL could otherwise
 * post it again for any others.
 */
function requireSignedForm({ identity: { payload } }: Call): void {
  if (payload.kind !== "plain" || payload.sha256 === null) {
    throw new WireError("AccessDenied", "The signature must cover the SHA-256 of the form.");
  }
}

function namesOf(json: string): ReadonlySet<string> {
  try {
    return new Set(validated(NAMES, JSON.parse(json)));
  } catch (cause) {
    throw new WireError("InvalidArgument", "The field names must be a JSON list of keys and folders.", {}, { cause });
  }
}

/**
 * Converts a key to a safe member name. Keys are arbitrary text. A member's name must not lead out of the folder into
 * which the archive is unpacked.
 */
function memberName(path: string): string {
  const segments = path
    .replace(/\\|\p{Cc}/gu, "_")
    .replace(/^(\w):/, "$1_")
    .split("/");

  const escaped = segments.map((segment, i) => {
    const endsFolder = segment === "" && i > 0 && i === segments.length - 1;
    return /^\.{0,2}$/.test(segment) && !endsFolder ? `_${segment}` : segment;
  });
  return escaped.join("/");
}

class Archive implements Disposable {
  private readonly zip: ZipWriter;
  private readonly pause: () => Promise<void>;
  private readonly notes: string[] = [];
  private missing = 0;
  private reservedBytes = SHARE_BYTES;
  private isFull = false;
  private firstDenied: WantedAccess | null = null;

  /** Begins the response. Takes over one share of `zipMemory` from its caller. */
  constructor(
    private readonly call: Call,
    private readonly prefix: string,
    filename: string,
  ) {
    const encoded = encodeURIComponent(filename.slice(0, 200).toWellFormed()).replace(/['()*]/g, "_");
    const headers = [
      ["Content-Type", "application/zip"],
      ["Content-Disposition", `attachment; filename*=UTF-8''${encoded}.zip`],
    ] as const;
    this.zip = new ZipWriter(call.response.start(200, [...headers, ...call.commonHeaders], null));
    this.pause = pausesOf(call);
  }

  async addFolder(prefix: string): Promise<void> {
    const { objects, bucket, signal, permit } = this.call;
    let after = "";
    while (!this.isFull) {
      await this.pause();
      await permit?.renew();
      if (!(await mayList(this.call, prefix))) return this.deny(prefix, onListing(bucket, prefix));

      const page = await listObjects(objects, { bucket, prefix, delimiter: "", after, maxKeys: PAGE_KEYS, signal });
      for (const { key } of page.objects) await this.addObject(key);
      if (!page.isTruncated) return;
      after = page.nextAfter;
    }
  }

  /**
   * Adds an object to the archive. Leaves out an object that is denied, gone or locked by a customer key. Any other
   * error aborts the response.
   */
  async addObject(key: string): Promise<void> {
    const { objects, bucket, signal, permit } = this.call;
    await this.pause();
    if (this.isFull) return;
    if (this.zip.heldBytes >= this.reservedBytes && !this.reserve()) {
      this.isFull = true;
      this.notes.unshift(`${key} and all that follow it: too many objects for one archive. Download fewer at a time.`);
      return;
    }

    this.call.sending = null;
    await permit?.renew(); // a download can outlast the key that began it
    const reading = { ...onObject("s3:GetObject", bucket, key), headers: {} };
    if (!(await this.call.access.may(reading))) return this.deny(key, reading);
    this.call.sending = reading;

    await using opened = await openObject(objects, { bucket, key, conditions: {} }).catch((error: unknown) => {
      if (!(error instanceof ObjectError)) throw error;
      this.note(key, error.message);
      return null;
    });
    if (opened === null) return;

    const { inline, info } = opened;
    if (!(await this.call.access.mayUse(reading, accessOf(info)))) return this.deny(key, reading);
    recordRead(this.call, info);

    // Unpackers would take an object with such a key for a folder, and drop its content.
    const suffix = key.endsWith("/") && info.sizeBytes > 0 ? "_" : "";
    const content = pressureAware(opened, objects.transforms, signal);
    await this.zip.add({
      name: memberName(key.slice(this.prefix.length)) + suffix,
      sizeBytes: info.sizeBytes,
      modTimeMs: modTimeMs(info),
      stream: (sink) => (inline === null ? content.stream(sink, 0, info.sizeBytes) : sink.write(inline)),
    });
  }

  /**
   * Ends the archive, with a note on the objects that are missing from it. Throws AccessDenied instead of sending an
   * archive that has nothing but refusals.
   */
  async finish(): Promise<void> {
    if (this.firstDenied !== null && this.zip.heldBytes === 0) throw denied(this.firstDenied);

    if (this.missing > NOTED_MAX) this.notes.push(`and ${this.missing - NOTED_MAX} more`);
    const text = Buffer.from(`These objects are not in this archive:\n\n${this.notes.join("\n")}\n`);
    const note = { name: NOTE_NAME, sizeBytes: text.length, modTimeMs: this.call.objects.clock.nowMs() };
    if (this.notes.length > 0) await this.zip.add({ ...note, stream: (sink) => sink.write(text) });
    await this.zip.finish();
  }

  [Symbol.dispose](): void {
    this.call.objects.transforms.zipMemory.release(this.reservedBytes, this.call.signal.client);
  }

  private reserve(): boolean {
    const isFree = this.call.objects.transforms.zipMemory.tryAcquire(SHARE_BYTES, this.call.signal.client);
    if (isFree) this.reservedBytes += SHARE_BYTES;
    return isFree;
  }

  private deny(key: string, wanted: WantedAccess): void {
    this.firstDenied ??= wanted;
    this.note(key, "Access denied.");
  }

  private note(key: string, reason: string): void {
    this.missing++;
    if (this.missing <= NOTED_MAX) this.notes.push(`${key}: ${reason}`);
  }
}
