/**
 * KnownMembers caches where the members of recently read zip archives are. Clients that read many members of an archive
 * cause its directory to be read once. The cache key identifies one version of the archive, so that a new version never
 * uses old entries. The cache is limited in bytes and drops the least recently used archive first.
 */

import type { ZipDirectoryEntry } from "#base/core/formats/zip-directory.ts";
import type { VersionInfo } from "./types.ts";

export type MemberExtent = Omit<ZipDirectoryEntry, "name">;

/** Members by name. Each character is one byte of the name (Latin-1). */
export type MembersByName = ReadonlyMap<string, MemberExtent>;

const BYTES_MAX = 32 * 1024 * 1024;
/** Limit for one archive. If it has more members, its directory is read each time. */
const ARCHIVE_BYTES_MAX = 8 * 1024 * 1024;
/** Approximate memory of an entry without its name. */
const MEMBER_BYTES = 256;
/** How many directories can be collected at the same time. Others are read without being cached. */
const COLLECTING_MAX = 4;

export class KnownMembers {
  private readonly archives = new Map<string, { readonly members: MembersByName; readonly bytes: number }>();
  private bytes = 0;
  private collecting = 0;

  get(archive: VersionInfo): MembersByName | null {
    const name = nameOf(archive);
    const known = this.archives.get(name);
    if (known === undefined) return null;

    this.archives.delete(name); // to the end of the order
    this.archives.set(name, known);
    return known.members;
  }

  /**
   * Returns a collector for an archive's directory, which is filled while the directory is read. Returns null if
   * COLLECTING_MAX are in use, or if the archive is encrypted by the client's key, because nothing of such an object is
   * kept. Dispose it after use.
   */
  collect(archive: VersionInfo): MemberCollector | null {
    if (this.collecting === COLLECTING_MAX || archive.encryption?.kind === "SSE-C") return null;

    this.collecting++;
    return new MemberCollector(
      (members, bytes) => this.keep(nameOf(archive), members, bytes),
      () => this.collecting--,
    );
  }

  private keep(name: string, members: MembersByName, bytes: number): void {
    this.drop(name);
    this.archives.set(name, { members, bytes });
    this.bytes += bytes;

    for (const oldest of this.archives.keys()) {
      if (this.bytes <= BYTES_MAX) return;
      this.drop(oldest);
    }
  }

  private drop(name: string): void {
    this.bytes -= this.archives.get(name)?.bytes ?? 0;
    this.archives.delete(name);
  }
}

export class MemberCollector implements Disposable {
  private members: Map<string, MemberExtent> | null = new Map();
  private bytes = 0;

  constructor(
    private readonly keep: (members: MembersByName, bytes: number) => void,
    private readonly done: () => void,
  ) {}

  /** Adds a member. Of members with the same name the first wins. */
  add({ name, ...place }: ZipDirectoryEntry): void {
    if (this.members === null) return;
    const text = memberName(name);
    if (this.members.has(text)) return;

    this.members.set(text, place);
    this.bytes += MEMBER_BYTES + text.length;
    if (this.bytes > ARCHIVE_BYTES_MAX) this.members = null;
  }

  /** Caches the collected members. Call it only if the directory was read completely and is valid. */
  finish(): void {
    if (this.members !== null) this.keep(this.members, this.bytes);
  }

  [Symbol.dispose](): void {
    this.done();
  }
}

export function memberName(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

function nameOf({ bucket, key, versionId, modTimeNs, etag, sizeBytes }: VersionInfo): string {
  return [bucket, key, versionId, modTimeNs, etag, sizeBytes].join("\0");
}
