/**
 * Spool is a persistent FIFO queue of text lines in a directory. Each file holds one batch, and is named
 * `<sequence number>-<lines>.jsonl`. It also drains the files that MinIO has queued for the same target.
 */
import { mkdir, open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";

const OWN_FILE = /^(\d{15})-(\d{1,9})\.jsonl$/;
const MINIO_FILE = /^(?:(\d{1,9}):)?[\w-]+\.\w+\.log(?:\.snappy)?$/;

export interface SpoolOptions {
  readonly directory: string;
  readonly minioDirectory: string;
  /** The directories of processes that no longer exist. Their files are drained first. */
  readonly retired?: readonly string[];
  /** Decodes an S2 block. */
  readonly decompress: (block: Uint8Array) => Uint8Array;
}

export interface SpoolFile {
  readonly path: string;
  readonly lines: number;
  /** When its first line was queued, in ms since 1970. After a restart, when it was written. */
  readonly timeMs: number;
}

export class Spool {
  /** Lines in the files that have not been taken. */
  length = 0;
  private readonly files: SpoolFile[] = [];
  private sequence = 0;

  private constructor(private readonly options: SpoolOptions) {}

  /** Creates the directory, and finds the files of earlier runs. */
  static async open(options: SpoolOptions): Promise<Spool> {
    const { directory, minioDirectory } = options;
    const spool = new Spool(options);
    await mkdir(directory, { recursive: true });

    for (const name of await readdir(minioDirectory).catch(noneIfAbsent)) {
      const match = MINIO_FILE.exec(name);
      if (match !== null) await spool.addExisting(join(minioDirectory, name), Number(match[1] ?? 1));
    }

    for (const other of options.retired ?? []) {
      const names = await readdir(other).catch(noneIfAbsent);
      for (const name of names.sort()) {
        const match = OWN_FILE.exec(name);
        if (match !== null) await spool.addExisting(join(other, name), Number(match[2]));
      }
    }

    for (const name of (await readdir(directory)).sort()) {
      const match = OWN_FILE.exec(name);
      if (match === null) continue;
      await spool.addExisting(join(directory, name), Number(match[2]));
      spool.sequence = Number(match[1]);
    }

    return spool;
  }

  /** Writes and fsyncs one batch. Calls must not overlap. */
  async append(lines: readonly string[], timeMs: number): Promise<void> {
    const { directory } = this.options;
    const temporary = join(directory, "next.tmp");
    this.sequence++;
    const path = join(directory, `${String(this.sequence).padStart(15, "0")}-${lines.length}.jsonl`);

    await using file = await open(temporary, "w");
    await file.writeFile(`${lines.join("\n")}\n`);
    await file.datasync();

    await rename(temporary, path);
    await using folder = await open(directory, "r");
    await folder.sync();

    this.add(path, lines.length, timeMs);
  }

  get oldest(): SpoolFile | undefined {
    return this.files[0];
  }

  /**
   * Takes the oldest file out of the queue, and returns its lines. There must be one. Throws if it cannot be read.
   * Until the file is removed, the next start queues it again.
   */
  async takeOldest(): Promise<{ readonly file: SpoolFile; readonly lines: string[] }> {
    const file = this.files[0] as SpoolFile;
    try {
      const bytes = await readFile(file.path);
      const plain = file.path.endsWith(".snappy") ? Buffer.from(this.options.decompress(bytes)) : bytes;
      return { file, lines: linesOf(plain) };
    } finally {
      this.files.shift();
      this.length -= file.lines;
    }
  }

  remove({ path }: SpoolFile): Promise<void> {
    return rm(path, { force: true });
  }

  private async addExisting(path: string, lines: number): Promise<void> {
    // Another process of the node may have delivered and removed one of MinIO's files.
    const found = await stat(path).catch(() => "gone" as const);
    if (found !== "gone") this.add(path, lines, found.mtimeMs);
  }

  private add(path: string, lines: number, timeMs: number): void {
    this.files.push({ path, lines: Math.max(1, lines), timeMs });
    this.length += Math.max(1, lines);
  }
}

/** Decodes each line by itself: a substring that waits for a retry would keep the text of the whole file in memory. */
function linesOf(bytes: Buffer): string[] {
  const lines: string[] = [];
  for (let start = 0; start < bytes.length; ) {
    const found = bytes.indexOf("\n", start);
    const end = found < 0 ? bytes.length : found;
    if (end > start) lines.push(bytes.toString("utf8", start, end));
    start = end + 1;
  }
  return lines;
}

function noneIfAbsent(error: { readonly code?: string }): string[] {
  if (error.code === "ENOENT") return [];
  throw error;
}
