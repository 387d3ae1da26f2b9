/**
 * A simulated file system that knows what would survive a power cut: every directory change since the last sync is an
 * entry in a journal, every unsynced write a list of sectors. `crash` keeps a seeded part of both. A rename is atomic:
 * it happened or it did not. Paths are split by the caller.
 *
 * A writeback can fail as on Linux: the bytes stay readable from the page cache, but are never written (`WriteErrors`).
 */
import { Errno } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";

export const SECTOR_BYTES = 512;
const BLOCK_BYTES = 4096;

/** How much of the directory changes a crash may lose. */
export type CrashOrder =
  /** A tail of them, as journalling file systems do. */
  | "ordered"
  /** Any subset, as POSIX allows. */
  | "any";

/** Which syncs work on a file system. */
export type SyncMode =
  /** All of them, as on ext4. */
  | "local"
  /** syncfs does nothing, and neither does a sync of the machine. Only fsync works, as on a network file system. */
  | "remote"
  /**
   * A FUSE program over a journal, such as mergerfs over XFS. syncfs and the fsync of a directory do nothing. The fsync
   * of a file with a new name or size commits the journal.
   */
  | "fuse";

export interface Node {
  /** The inode number. It survives a crash, or the drive would take itself for a copy. */
  readonly id: number;
  readonly isDirectory: boolean;
  /** The entries of a directory. */
  entries: Map<string, Node>;
  durableEntries: Map<string, Node>;
  /** The content of a file. */
  bytes: Uint8Array;
  durableBytes: Uint8Array;
  pending: { readonly offset: number; readonly bytes: Uint8Array }[];
  mtimeNs: bigint;
  /** The failed writebacks of this file, which fsync reports. */
  readonly errors: WriteErrors;
  /** The number of its names. Without one it takes no space. */
  links: number;
}

type Change =
  | { readonly kind: "add"; readonly dir: Node; readonly name: string; readonly node: Node }
  | { readonly kind: "remove"; readonly dir: Node; readonly name: string; readonly node: Node }
  | {
      readonly kind: "move";
      readonly from: Node;
      readonly name: string;
      readonly to: Node;
      readonly toName: string;
      readonly node: Node;
    };

export class FsError extends Error {
  constructor(readonly errno: number) {
    super(`errno ${errno}`);
  }
}

/**
 * Counts failed writebacks like `errseq_t` in Linux. Each descriptor that was open at the time learns of an error once.
 * A descriptor that is opened later learns of it only if no other descriptor has.
 */
export class WriteErrors {
  count = 0;
  /** The count that was last reported. A new descriptor starts from here. */
  reported = 0;

  /** Throws EIO if there are errors that `observer` has not seen. */
  check(observer: { seen: number }): void {
    if (observer.seen === this.count) return;

    observer.seen = this.count;
    this.reported = this.count;
    throw new FsError(Errno.EIO);
  }
}

export class SimulatedFiles {
  /** The failed writebacks of all files, which syncfs reports. */
  readonly errors = new WriteErrors();
  readonly root: Node;
  /** Beyond this, writes fail with ENOSPC. A directory takes one block, and a file whole blocks. */
  totalBytes = Number.POSITIVE_INFINITY;
  syncMode: SyncMode = "local";
  /** The number of writes that have failed so. */
  refusals = 0;
  /** Includes `foreignBytes`. */
  private usedBytes = 0;
  /** What another program has taken. */
  private foreignBytes = 0;
  private journal: Change[] = [];
  private dirty = new Set<Node>();
  private readonly resized = new WeakSet<Node>();
  private nextId = 2;

  constructor(readonly device: number) {
    this.root = this.node(true);
  }

  private node(isDirectory: boolean, id = this.nextId++): Node {
    const none = new Uint8Array(0);
    return {
      id,
      isDirectory,
      entries: new Map(),
      durableEntries: new Map(),
      bytes: none,
      durableBytes: none,
      pending: [],
      mtimeNs: BigInt(id + 1),
      errors: new WriteErrors(),
      links: 0,
    };
  }

  // ---- space

  get freeBytes(): number {
    return Math.max(0, this.totalBytes - this.usedBytes);
  }

  /** Another program takes this much, or all that is left. */
  occupy(bytes: number): void {
    const taken = Math.min(bytes, this.freeBytes);
    this.foreignBytes += taken;
    this.usedBytes += taken;
  }

  /** The other program frees what it took. */
  vacate(): void {
    this.usedBytes -= this.foreignBytes;
    this.foreignBytes = 0;
  }

  private allocate(bytes: number): void {
    if (bytes > this.freeBytes) {
      this.refusals++;
      throw new FsError(Errno.ENOSPC);
    }
    this.usedBytes += bytes;
  }

  private reallocate(file: Node, size: number): void {
    if (file.links > 0) this.allocate(wholeBlocks(size) - spaceOf(file));
  }

  private addName(node: Node): void {
    if (node.links === 0) this.allocate(spaceOf(node));
    node.links++;
  }

  private dropName(node: Node): void {
    node.links--;
    if (node.links === 0) this.usedBytes -= spaceOf(node);
  }

  // ---- names

  /** Like `find`, but returns null instead of throwing, which is costly. */
  lookUp(names: readonly string[]): Node | null {
    let at: Node | undefined = this.root;
    for (const name of names) at = at?.entries.get(name);
    return at ?? null;
  }
  find(names: readonly string[]): Node {
    const found = this.lookUp(names);
    if (found !== null) return found;

    let at = this.root;
    for (const name of names) {
      if (Buffer.byteLength(name) > 255) throw new FsError(Errno.ENAMETOOLONG);
      if (!at.isDirectory) throw new FsError(Errno.ENOTDIR);
      const next = at.entries.get(name);
      if (next === undefined) throw new FsError(Errno.ENOENT);
      at = next;
    }
    return at;
  }
  private parent(names: readonly string[]): { dir: Node; name: string } {
    const dir = this.find(names.slice(0, -1));
    if (!dir.isDirectory) throw new FsError(Errno.ENOTDIR);
    const name = names[names.length - 1];
    if (name === undefined) throw new FsError(Errno.EEXIST);
    if (Buffer.byteLength(name) > 255) throw new FsError(Errno.ENAMETOOLONG);
    return { dir, name };
  }

  create(names: readonly string[], isDirectory: boolean): Node {
    const { dir, name } = this.parent(names);
    if (dir.entries.has(name)) throw new FsError(Errno.EEXIST);
    const node = this.node(isDirectory);
    this.addName(node);
    dir.entries.set(name, node);
    this.journal.push({ kind: "add", dir, name, node });
    return node;
  }
  link(from: readonly string[], to: readonly string[]): void {
    const node = this.find(from);
    const { dir, name } = this.parent(to);
    if (dir.entries.has(name)) throw new FsError(Errno.EEXIST);
    this.addName(node);
    dir.entries.set(name, node);
    this.journal.push({ kind: "add", dir, name, node });
  }
  remove(names: readonly string[], kind: "file" | "directory"): void {
    const { dir, name } = this.parent(names);
    const node = dir.entries.get(name);
    if (node === undefined) throw new FsError(Errno.ENOENT);
    if (kind === "file" && node.isDirectory) throw new FsError(Errno.EISDIR);
    if (kind === "directory" && !node.isDirectory) throw new FsError(Errno.ENOTDIR);
    if (node.entries.size > 0) throw new FsError(Errno.ENOTEMPTY);
    this.dropName(node);
    dir.entries.delete(name);
    this.journal.push({ kind: "remove", dir, name, node });
  }
  rename(fromNames: readonly string[], toNames: readonly string[]): void {
    const from = this.parent(fromNames);
    const node = from.dir.entries.get(from.name);
    if (node === undefined) throw new FsError(Errno.ENOENT);
    const to = this.parent(toNames);
    const there = to.dir.entries.get(to.name);
    if (there === node) return;
    if (there !== undefined) {
      if (node.isDirectory && !there.isDirectory) throw new FsError(Errno.ENOTDIR);
      if (!node.isDirectory && there.isDirectory) throw new FsError(Errno.EISDIR);
      if (there.entries.size > 0) throw new FsError(Errno.ENOTEMPTY);
      this.dropName(there);
    }
    from.dir.entries.delete(from.name);
    to.dir.entries.set(to.name, node);
    this.journal.push({ kind: "move", from: from.dir, name: from.name, to: to.dir, toName: to.name, node });
  }

  // ---- bytes

  write(file: Node, bytes: Uint8Array, offset: number): void {
    this.reallocate(file, Math.max(file.bytes.length, offset + bytes.length));
    const copy = new Uint8Array(bytes);
    file.bytes = written(file.bytes, copy, offset);
    file.pending.push({ offset, bytes: copy });
    file.mtimeNs++;
    this.dirty.add(file);
  }
  /** Extends or truncates. Here that is durable immediately if nothing else is pending; no code relies on it. */
  resize(file: Node, size: number): void {
    this.reallocate(file, size);
    const next = new Uint8Array(size);
    next.set(file.bytes.subarray(0, size));
    file.bytes = shared(next);
    file.durableBytes = next;
    file.pending = [];
    this.resized.add(file);
  }
  /** Flips a bit of the content and of what is durable. Beyond the end it does nothing. */
  damage(file: Node, offset: number): void {
    const flipped = Uint8Array.of((file.bytes[offset] as number) ^ 1);
    if (offset < file.bytes.length) file.bytes = written(file.bytes, flipped, offset);
    if (offset < file.durableBytes.length) file.durableBytes = written(file.durableBytes, flipped, offset);
  }
  /** fsync: the bytes of a file, or the entries of a directory. */
  syncFile(file: Node): void {
    if (this.syncMode === "fuse") {
      if (file.isDirectory) return;

      const hasNewSize = this.resized.delete(file) || file.bytes.length !== file.durableBytes.length;
      if (hasNewSize || this.journal.some(({ node }) => node === file)) this.commitJournal();
    }

    if (file.isDirectory) {
      const synced = changesFor(file, this.journal);
      for (const change of this.journal) if (synced.has(change)) applyDurably(change);
      this.journal = this.journal.filter((change) => !synced.has(change));
      return;
    }
    for (const { offset, bytes } of file.pending) file.durableBytes = written(file.durableBytes, bytes, offset);
    file.pending = [];
    this.dirty.delete(file);
  }
  /** Fails the writeback of one seeded file with unsynced bytes. Returns false if there is no such file. */
  failWriteback(rng: Rng): boolean {
    const candidates = [...this.dirty].filter(({ links, pending }) => links > 0 && pending.length > 0);
    const file = candidates[Math.floor(rng.next() * candidates.length)];
    if (file === undefined) return false;

    file.pending = [];
    file.errors.count++;
    this.errors.count++;
    return true;
  }
  /** Another program calls syncfs, and receives the errors so far. */
  syncByNeighbour(): void {
    this.syncAll();
    this.errors.reported = this.errors.count;
  }
  syncAll(): void {
    this.commitJournal();
    for (const file of [...this.dirty]) this.syncFile(file);
  }
  private commitJournal(): void {
    for (const change of this.journal) applyDurably(change);
    this.journal = [];
  }

  // ---- crashes

  /** Everything that is durably reachable. */
  private attached(): Set<Node> {
    const found = new Set<Node>([this.root]);
    for (const node of found) for (const child of node.durableEntries.values()) found.add(child);
    return found;
  }

  /** Returns what a power cut now would leave on the medium. */
  crash(rng: Rng, order: CrashOrder): SimulatedFiles {
    const survivors =
      order === "ordered" || this.syncMode === "fuse"
        ? this.journal.slice(0, Math.floor(rng.next() * (this.journal.length + 1)))
        : this.journal.filter(() => rng.next() < 0.5);
    const after = new SimulatedFiles(this.device);
    after.nextId = this.nextId;
    after.syncMode = this.syncMode;
    const view = new Map<Node, Map<string, Node>>();
    const entriesOf = (dir: Node): Map<string, Node> => {
      let entries = view.get(dir);
      if (entries === undefined) view.set(dir, (entries = new Map(dir.durableEntries)));
      return entries;
    };
    const attached = this.attached();
    for (const change of survivors) {
      const into = change.kind === "move" ? change.to : change.dir;
      if (!attached.has(into)) continue; // the directory itself was lost
      applyTo(change, entriesOf);
      if (change.kind === "add") attached.add(change.node);
      if (change.kind === "remove" && entriesOf(change.dir).get(change.name) === undefined)
        attached.delete(change.node);
    }
    const copies = new Map<Node, Node>();
    const copy = (node: Node, into: Node): void => {
      copies.set(node, into);
      if (!node.isDirectory) {
        into.bytes = shared(tornBytes(node, rng));
        into.durableBytes = into.bytes;
      }
      for (const [name, child] of entriesOf(node)) {
        const known = copies.get(child);
        const twin = known ?? after.node(child.isDirectory, child.id);
        into.entries.set(name, twin);
        into.durableEntries.set(name, twin);
        if (known === undefined) copy(child, twin);
        after.addName(twin);
      }
    };
    copy(this.root, after.root);
    after.totalBytes = this.totalBytes;
    after.occupy(this.foreignBytes);
    return after;
  }
}

function wholeBlocks(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}

function spaceOf(node: Node): number {
  return node.isDirectory ? BLOCK_BYTES : wholeBlocks(node.bytes.length);
}

/**
 * The changes that an fsync of `directory` makes durable: those of its entries, and the earlier changes without which
 * they are impossible. The creation of the directory into which something was moved is not among them, so a crash can
 * lose that directory with its content.
 */
function changesFor(directory: Node, journal: readonly Change[]): Set<Change> {
  const whole = new Set([directory]);
  const names = new Map<Node, Set<string>>();
  const changes = new Set<Change>();

  for (const change of journal.toReversed()) {
    const places: [Node, string][] =
      change.kind === "move"
        ? [
            [change.from, change.name],
            [change.to, change.toName],
          ]
        : [[change.dir, change.name]];
    if (!places.some(([dir, name]) => whole.has(dir) || names.get(dir)?.has(name) === true)) continue;

    changes.add(change);
    for (const [dir, name] of places) names.set(dir, (names.get(dir) ?? new Set<string>()).add(name));
    if (change.kind === "remove") whole.add(change.node); // only an empty directory can be removed
  }
  return changes;
}

function applyDurably(change: Change): void {
  applyTo(change, (dir) => dir.durableEntries);
}

/** A change that builds on one that was lost does nothing. */
function applyTo(change: Change, entriesOf: (dir: Node) => Map<string, Node>): void {
  switch (change.kind) {
    case "add": {
      const entries = entriesOf(change.dir);
      if (!entries.has(change.name)) entries.set(change.name, change.node);
      return;
    }
    case "remove": {
      const entries = entriesOf(change.dir);
      if (entries.get(change.name) === change.node && entriesOf(change.node).size === 0) entries.delete(change.name);
      return;
    }
    case "move": {
      const from = entriesOf(change.from);
      if (from.get(change.name) !== change.node) return;
      from.delete(change.name);
      entriesOf(change.to).set(change.toName, change.node);
    }
  }
}

/** Memory that several contents use, such as those of a file and of its copy after a crash. It is never changed. */
const SHARED = new WeakSet<ArrayBufferLike>();

function shared(bytes: Uint8Array): Uint8Array {
  SHARED.add(bytes.buffer);
  return bytes;
}

/**
 * Returns `bytes` with the patch, in the same memory if that is not shared and has capacity. `patch` must not change.
 */
function written(bytes: Uint8Array, patch: Uint8Array, offset: number): Uint8Array {
  if (offset === 0 && patch.length >= bytes.length) return shared(patch);
  const size = Math.max(bytes.length, offset + patch.length);
  const isInPlace = !SHARED.has(bytes.buffer) && size <= bytes.buffer.byteLength;
  const memory = isInPlace ? bytes.buffer : new ArrayBuffer(size > bytes.length ? size * 2 : size);
  const into = new Uint8Array(memory, 0, size);
  if (!isInPlace) into.set(bytes);
  into.set(patch, offset);
  return into;
}

/** Each unsynced sector is there or not. */
function tornBytes(file: Node, rng: Rng): Uint8Array {
  let bytes = shared(file.durableBytes);
  const all = rng.next() < 0.25; // whole writes and none at all are what happens most
  const none = !all && rng.next() < 0.33;
  for (const write of file.pending) {
    for (let at = 0; at < write.bytes.length; ) {
      const end = Math.min(
        write.bytes.length,
        (Math.floor((write.offset + at) / SECTOR_BYTES) + 1) * SECTOR_BYTES - write.offset,
      );
      if (all || (!none && rng.next() < 0.5)) bytes = written(bytes, write.bytes.subarray(at, end), write.offset + at);
      at = end;
    }
  }
  return bytes;
}
