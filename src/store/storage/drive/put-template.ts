/**
 * PutTemplate: encodes a new version once for all drives of a set. The copies differ only in the shard's number and in
 * the inline data. If the version is the only one of its key, the whole xl.meta is made from the template too. The
 * bytes equal those of XlMeta.encode (docs/internals/format.md §5.8).
 */
import { assert } from "#base/core/assert.ts";
import { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { VERSION_TYPE } from "../xl-meta/version-type.ts";
import { XlMeta } from "../xl-meta/xl-meta.ts";
import {
  CHECKSUM_BYTES,
  InlineSection,
  PAYLOAD_AT,
  payloadChecksum,
  writeContainer,
} from "../xl-meta/xl-meta-container.ts";
import { headerOf, type XlHeader } from "../xl-meta/xl-meta-header.ts";
import {
  decodeVersion,
  encodeObjectVersionTemplate,
  type ObjectVersion,
  type ObjectVersionTemplate,
} from "../xl-meta/xl-meta-version.ts";
import type { DataSource, PutChange, SingleVersion } from "./drive.ts";

const NOTHING = new Uint8Array(0);
const KEPT_BODY_BYTES_MAX = 64 * 1024;

export class PutTemplate {
  readonly header: XlHeader;
  /** The decoded xl.meta with this version only and without inline data, for the CommitSink. */
  readonly parsed: XlMeta;
  private readonly encoded: ObjectVersionTemplate;
  private file: SingleVersionFile | null = null;

  constructor(readonly version: ObjectVersion) {
    this.header = headerOf(version);
    this.encoded = encodeObjectVersionTemplate(version);
    this.parsed = XlMeta.of({ header: this.header, body: this.encoded.body, decoded: version });
  }

  /** The change for the drive with this shard number, 1 to k + m. */
  changeFor(shard: number, data: DataSource): PutChange {
    return new TemplatePut(this, shard, data);
  }

  bodyOf(shard: number): Uint8Array {
    return this.encoded.withIndex(shard);
  }

  /** The shard number for which `bodyOf` gives these very bytes, or null if there is none. */
  shardOf(body: Uint8Array): number | null {
    const shard = body[this.encoded.indexOffset] ?? 0;
    return shard >= 1 && shard <= 0x7f && Buffer.compare(this.bodyOf(shard), body) === 0 ? shard : null;
  }

  /** The xl.meta of a key with only this version, for the given size of inline data; -1 = none. */
  fileOf(inlineBytes: number): SingleVersionFile {
    if (this.file?.inlineBytes !== inlineBytes) {
      this.file = new SingleVersionFile(this.header, this.encoded, inlineBytes);
    }
    return this.file;
  }
}

/** Lets the puts that a peer sends to several local drives share a template. They arrive consecutively. */
export class ReceivedPuts {
  private last: PutTemplate | null = null;

  /** Returns the same change with its header. Throws FormatError if its body is no version. */
  complete(put: PutChange): PutChange {
    const known = this.fromLast(put);
    if (known !== null) return known;

    const version = decodeVersion(put.body);
    const isUsual = version.type === VERSION_TYPE.object && put.body.length <= KEPT_BODY_BYTES_MAX;
    this.last = isUsual ? new PutTemplate(version) : null;
    return this.fromLast(put) ?? { ...put, header: headerOf(version) };
  }

  private fromLast({ body, versionId, dataDir, data }: PutChange): PutChange | null {
    const { last } = this;
    if (last?.version.dataDir !== dataDir || last.version.versionId !== versionId) return null;
    const shard = last.shardOf(body);
    return shard === null ? null : last.changeFor(shard, data);
  }
}

class TemplatePut implements PutChange, SingleVersion {
  readonly kind = "put";

  constructor(
    readonly template: PutTemplate,
    private readonly shard: number,
    readonly data: DataSource,
  ) {}

  get header(): XlHeader {
    return this.template.header;
  }

  get versionId(): string {
    return this.template.version.versionId;
  }

  get dataDir(): string {
    return this.template.version.dataDir;
  }

  get body(): Uint8Array {
    return this.template.bodyOf(this.shard);
  }

  get singleVersion(): SingleVersion {
    return this;
  }

  get parsed(): XlMeta {
    return this.template.parsed;
  }

  get inlineVersion(): string | null {
    return this.inline.length > 0 && this.header.isInline ? this.versionId : null;
  }

  get length(): number {
    return this.file.head.length + this.inline.length;
  }

  writeTo(target: Uint8Array, at: number): void {
    this.file.writeTo(target, at, { shard: this.shard, inline: this.inline });
  }

  private get file(): SingleVersionFile {
    return this.template.fileOf(this.data.kind === "inline" ? this.data.bytes.length : -1);
  }

  private get inline(): Uint8Array {
    return this.data.kind === "inline" ? this.data.bytes : NOTHING;
  }
}

/** An xl.meta with one version, for inline data of one length; -1 = none. */
class SingleVersionFile {
  /** The file without the inline data, as shard 1 has it. */
  readonly head: Uint8Array;
  private readonly payloadEnd: number;
  private readonly indexAt: number;

  constructor(
    header: XlHeader,
    { body, indexOffset }: ObjectVersionTemplate,
    readonly inlineBytes: number,
  ) {
    const versions = writeContainer([{ header, body }], new InlineSection(NOTHING));
    this.payloadEnd = versions.length - CHECKSUM_BYTES;
    this.indexAt = this.payloadEnd - body.length + indexOffset; // the payload ends with the body

    const writer = new MsgpackWriter(versions.length + 64);
    writer.raw(versions);
    if (inlineBytes >= 0) InlineSection.writeHead(writer, header.versionId, inlineBytes);
    this.head = writer.finish();
  }

  writeTo(target: Uint8Array, at: number, own: { readonly shard: number; readonly inline: Uint8Array }): void {
    assert(own.shard >= 1 && own.shard <= 0x7f, "a shard number fits a template");

    const { head } = this;
    target.set(head, at);
    target[at + this.indexAt] = own.shard;

    const end = at + this.payloadEnd;
    const sum = payloadChecksum(target.subarray(at + PAYLOAD_AT, end));
    target[end + 1] = sum >>> 24;
    target[end + 2] = sum >>> 16;
    target[end + 3] = sum >>> 8;
    target[end + 4] = sum;

    target.set(own.inline, at + head.length);
  }
}
