/**
 * Spool is a persistent FIFO queue of text lines in a directory. Each file holds one batch, and is named
 * `<sequence number>-<lines>.jsonl`. It also drains the files that MinIO has queued for the same target.
 */
import { mkdir, open, readdir, readFile, rename, rm } from "node:fs/promises";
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

export class Spool {
  /** Lines in all files. */
  length = 0;
  private readonly files: { readonly path: string; readonly lines: number }[] = [];
  private sequence = 0;

  private constructor(private readonly options: SpoolOptions) {}

  /** Creates the directory, and finds the files of earlier runs. */
  static async open(options: SpoolOptions): Promise<Spool> {
    const { directory, minioDirectory } = options;
    const spool = new Spool(options);
    await mkdir(directory, { recursive: true });
    for (const name of await readdir(minioDirectory).catch(noneIfAbsent)) {
      const match = MINIO_FILE.exec(name);
      if (match !== null) spool.add(join(minioDirectory, name), Number(match[1] ?? 1));
    }
    for (const other of options.retired ?? [])
      for (const name of (await readdir(other).catch(noneIfAbsent)).sort()) {
        const match = OWN_FILE.exec(name);
        if (match !== null) spool.add(join(other, name), Number(match[2]));
      }
    for (const name of (await readdir(directory)).sort()) {
      const match = OWN_FILE.exec(name);
      if (match === null) continue;
      spool.add(join(directory, name), Number(match[2]));
      spool.sequence = Number(match[1]);
    }
    return spool;
  }

  /** Writes and fsyncs one batch. Calls must not overlap. */
  async append(lines: readonly string[]): Promise<void> {
    const { directory } = this.options;
    const temporary = join(directory, "next.tmp");
    const path = join(directory, `${String(++this.sequence).padStart(15, "0")}-${lines.length}.jsonl`);
    await using file = await open(temporary, "w");
    await file.writeFile(`${lines.join("\n")}\n`);
    await file.datasync();
    await rename(temporary, path);
    await using folder = await open(directory, "r");
    await folder.sync();
    this.add(path, lines.length);
  }

  /** Returns the lines of the oldest file. There must be one. Throws if it cannot be read. */
  async readOldest(): Promise<string[]> {
    const path = this.files[0]?.path ?? "";
    const bytes = await readFile(path);
    const text = Buffer.from(path.endsWith(".snappy") ? this.options.decompress(bytes) : bytes).toString();
    return text.split("\n").filter((line) => line !== "");
  }

  /** Takes the oldest file out of the queue. If it is kept, the next start queues it again. */
  async dropOldest({ keepFile }: { readonly keepFile: boolean }): Promise<void> {
    const file = this.files.shift();
    this.length -= file?.lines ?? 0;
    if (file !== undefined && !keepFile) await rm(file.path, { force: true });
  }

  private add(path: string, lines: number): void {
    this.files.push({ path, lines: Math.max(1, lines) });
    this.length += Math.max(1, lines);
  }
}

function noneIfAbsent(error: { readonly code?: string }): string[] {
  if (error.code === "ENOENT") return [];
  throw error;
}
