/** Session serves the SFTP requests of one connection, and owns its open files and directories. */
import { messageOf } from "#base/core/message-of.ts";
import type { RemoteClient } from "#base/remote/client.ts";
import { isRefusal } from "#base/remote/errors.ts";
import { SftpError } from "./errors.ts";
import { type File, ObjectTree, type Path, pathOf, type TreeEntry } from "./object-tree.ts";
import type { SessionMemory } from "./session-memory.ts";
import { type Attributes, type Name, type SftpHandler, type SftpResponse, STATUS } from "./ssh/listener.ts";
import { notSequential, Upload } from "./upload.ts";

/** The flags of OPEN. */
const OPEN = { write: 2, append: 4, create: 8, truncate: 16, exclusive: 32 } as const;
const HANDLES_MAX = 64;
/** Clients read 32 KiB at a time. The server is asked for blocks, and the last few are kept. */
const BLOCK_BYTES = 1024 * 1024;
const BLOCKS_MAX = 4;
const READ_BYTES_MAX = 128 * 1024;
/** With names of up to 1 KiB, each twice, a response stays below the 256 KiB that OpenSSH accepts. */
const NAMES_A_RESPONSE = 100;
/** What an entry of a directory costs besides its name. */
const ENTRY_BYTES = 128;
/** A transfer buffers this much in passing. It is not counted, because the count is not renewed while idle. */
const BUFFERED_BYTES_FREE = 4 * 1024 * 1024;
const OK = { status: STATUS.ok };
const EOF = { status: STATUS.eof };

type Opened =
  | { readonly path: Path; readonly file: File }
  | { readonly upload: Upload }
  | { readonly pages: AsyncGenerator<TreeEntry[]>; entries: TreeEntry[] };

export class Session implements SftpHandler {
  private readonly tree: ObjectTree;
  private readonly handles = new Map<string, Opened>();
  /** "handle offset" → block, oldest first. */
  private readonly blocks = new Map<string, Buffer>();
  private lastHandle = 0;

  constructor(
    private readonly client: RemoteClient,
    private readonly memory: SessionMemory,
    private readonly onClose: () => void,
  ) {
    this.tree = new ObjectTree(client);
  }

  get user(): string {
    return this.memory.user;
  }

  setBuffered(bytes: number): void {
    this.memory.set(this, Math.max(0, bytes - BUFFERED_BYTES_FREE));
  }

  async handle(request: string, fields: readonly unknown[]): Promise<SftpResponse> {
    try {
      return await (typeof fields[0] === "string" ? this.onPath(request, fields) : this.onHandle(request, fields));
    } catch (error) {
      if (error instanceof SftpError) return { status: STATUS[error.code], message: error.message };
      return { status: statusOf(error), message: messageOf(error).replace(`${this.client.host} responded `, "") };
    }
  }

  /** Ends the session. Files that were not closed are not stored. */
  async close(): Promise<void> {
    const uploads = [...this.handles.values()].flatMap((opened) => ("upload" in opened ? opened.upload : []));
    await Promise.all(uploads.map((upload) => upload.abort()));

    this.handles.clear();
    this.memory.clear();
    this.onClose();
  }

  private async onPath(request: string, [text, second]: readonly unknown[]): Promise<SftpResponse> {
    const { tree } = this;
    const path = pathOf(text as string);

    switch (request) {
      case "REALPATH": {
        const filename = `/${path.bucket}${path.key && "/"}${path.key}`;
        return { names: [{ filename, longname: filename, attrs: {} }] };
      }
      case "STAT":
      case "LSTAT":
        return { attrs: attributesOf(this.beingWritten(path) ?? (await tree.stat(path))) };
      case "OPEN": {
        const flags = second as number;
        if ((flags & OPEN.write) !== 0) return this.register({ upload: await this.create(path, flags) });
        return this.register({ path, file: await tree.requireFile(path) });
      }
      case "OPENDIR":
        if (!(await tree.stat(path)).isDirectory) throw new SftpError("failure", "It is not a directory.");
        return this.register({ pages: tree.list(path), entries: [] });
      case "SETSTAT": {
        // Objects have no owner, mode or time that could be set. Refusing them would fail `put -p` and `scp`.
        const { size } = second as Partial<Attributes>;
        if (size === undefined) return OK;

        const entry = this.beingWritten(path) ?? (await tree.stat(path));
        if (size !== entry.sizeBytes) throw notSequential();
        return OK;
      }
      case "RENAME":
        return await tree.rename(path, pathOf(second as string)).then(() => OK);
      case "REMOVE":
        return await tree.remove(path).then(() => OK);
      case "MKDIR":
        return await tree.makeDirectory(path).then(() => OK);
      case "RMDIR":
        return await tree.removeDirectory(path).then(() => OK);
      default:
        return { status: STATUS.unsupported };
    }
  }

  private async onHandle(request: string, [handle, second, third]: readonly unknown[]): Promise<SftpResponse> {
    const name = String(handle);
    const opened = this.handles.get(name);
    if (opened === undefined) throw new SftpError("failure", "The handle is not open.");

    if (request === "CLOSE") {
      this.handles.delete(name);
      this.memory.set(opened, 0);
      if ("upload" in opened) await opened.upload.finish();
      return OK;
    }

    if (request === "FSETSTAT") {
      const { size } = second as Partial<Attributes>;
      if (size === undefined) return OK;
      if (!("upload" in opened)) throw notSequential();
      opened.upload.truncate(size);
      return OK;
    }

    if (request === "WRITE" && "upload" in opened) {
      await opened.upload.write(second as number, third as Buffer);
      return OK;
    }

    if (request === "READ" && "file" in opened) return await this.read(name, opened, second as number, third as number);
    if (request === "READDIR" && "pages" in opened) return await readDirectory(opened, this.memory);
    if (request === "FSTAT" && "file" in opened) return { attrs: attributesOf(opened.file) };
    if (request === "FSTAT" && "upload" in opened) return { attrs: attributesOf(this.entryOf(opened.upload)) };
    return { status: STATUS.unsupported };
  }

  private register(opened: Opened): SftpResponse {
    if (this.handles.size >= HANDLES_MAX) throw new SftpError("failure", "Too many files are open.");

    this.lastHandle++;
    const name = String(this.lastHandle);
    this.handles.set(name, opened);
    return { handle: Buffer.from(name) };
  }

  private async create(path: Path, flags: number): Promise<Upload> {
    if (path.key === "") throw new SftpError("permissionDenied", "A file must be inside a bucket.");
    const has = (flag: keyof typeof OPEN): boolean => (flags & OPEN[flag]) !== 0;

    // A user who may only write cannot know of an existing object, and replaces it.
    const existing = await this.tree.file(path).catch((error: unknown) => {
      const mayReplace = isRefusal(error, 403) && has("create") && !has("append");
      return mayReplace ? null : Promise.reject(error);
    });

    if (existing === null && !has("create") && !has("truncate")) throw new SftpError("noSuchFile", "No such file.");
    if (existing !== null && has("exclusive")) throw new SftpError("failure", "The file exists.");

    const keptBytes = has("truncate") ? null : (existing?.sizeBytes ?? null);
    if (has("append") && (keptBytes ?? 0) > 0) throw notSequential();
    return new Upload(this.client, { ...path, isExclusive: has("exclusive"), keptBytes }, this.memory);
  }

  /** Describes the open upload at a path, if there is one. Some clients check a file before they close it. */
  private beingWritten({ bucket, key }: Path): TreeEntry | null {
    for (const opened of this.handles.values()) {
      if (!("upload" in opened)) continue;
      const { target } = opened.upload;
      if (target.bucket === bucket && target.key === key) return this.entryOf(opened.upload);
    }
    return null;
  }

  private entryOf({ target, sizeBytes }: Upload): TreeEntry {
    return { name: target.key, isDirectory: false, sizeBytes, modTimeMs: this.client.clock.nowMs() };
  }

  /** Reads from an open file. Fills the whole range, because some clients take a short read for the end of the file. */
  private async read(handle: string, { path, file }: { path: Path; file: File }, offset: number, length: number) {
    if (offset >= file.sizeBytes) return EOF;

    const end = Math.min(file.sizeBytes, offset + Math.min(length, READ_BYTES_MAX));
    const pieces: Buffer[] = [];
    for (let start = offset - (offset % BLOCK_BYTES); start < end; start += BLOCK_BYTES) {
      const name = `${handle} ${start}`;
      const block =
        this.blocks.get(name) ??
        (await this.tree.read(path, file, start, Math.min(BLOCK_BYTES, file.sizeBytes - start)));
      this.blocks.set(name, block);
      if (this.blocks.size > BLOCKS_MAX) this.blocks.delete(this.blocks.keys().next().value as string);

      pieces.push(block.subarray(Math.max(0, offset - start), end - start));
    }

    return { data: pieces.length === 1 ? (pieces[0] as Buffer) : Buffer.concat(pieces) };
  }
}

function statusOf(error: unknown): number {
  if (isRefusal(error, 404)) return STATUS.noSuchFile;
  return isRefusal(error, 403) ? STATUS.permissionDenied : STATUS.failure;
}

async function readDirectory(
  directory: Extract<Opened, { pages: unknown }>,
  memory: SessionMemory,
): Promise<SftpResponse> {
  while (directory.entries.length === 0) {
    const { done, value } = await directory.pages.next();
    if (done) return EOF;

    directory.entries = value;
    const bytes = value.reduce((sum, { name }) => sum + ENTRY_BYTES + 2 * name.length, 0);
    memory.set(directory, bytes);
  }

  return { names: directory.entries.splice(0, NAMES_A_RESPONSE).map(nameOf) };
}

function attributesOf({ isDirectory, sizeBytes, modTimeMs }: TreeEntry): Attributes {
  const mtime = Math.floor(modTimeMs / 1000);
  return { mode: isDirectory ? 0o40755 : 0o100644, size: sizeBytes, uid: 0, gid: 0, atime: mtime, mtime };
}

/** Converts an entry for a directory listing. `longname` is the line that `ls -l` prints. */
function nameOf(entry: TreeEntry): Name {
  const [, day, month, year] = new Date(entry.modTimeMs).toUTCString().split(" ");
  const mode = entry.isDirectory ? "drwxr-xr-x" : "-rw-r--r--";
  const longname = `${mode} 1 0 0 ${String(entry.sizeBytes).padStart(12)} ${month} ${day}  ${year} ${entry.name}`;
  return { filename: entry.name, longname, attrs: attributesOf(entry) };
}
