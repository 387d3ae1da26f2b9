/**
 * ProcessUsage reads the resource usage of the process and the machine from Linux's /proc (see proc(5)), outside the
 * JavaScript thread. Values that are missing or malformed are null, and their metrics are left out. Units are bytes,
 * seconds and counts.
 */
import { type Disk, type DiskResult, Ignore, step } from "#base/sys/disk.ts";
import { readdir } from "#base/sys/disk-queries.ts";

const FILE_BYTES = 16 * 1024;
const LISTING_BYTES = 512 * 1024;
/** USER_HZ, the unit of times in /proc/self/stat. It is 100 on every Linux that runs Bun. */
const TICKS_PER_SECOND = 100;
const FILES = [
  "/proc/self/stat",
  "/proc/self/status",
  "/proc/self/io",
  "/proc/self/limits",
  "/proc/meminfo",
  "/proc/loadavg",
] as const;

export interface ProcessUsage {
  readonly cpuSeconds: number | null;
  readonly residentBytes: number | null;
  readonly residentPeakBytes: number | null;
  readonly virtualBytes: number | null;
  readonly threads: number | null;
  readonly openFiles: number | null;
  readonly openFilesMax: number | null;
  /** Fields of /proc/self/io by name: rchar, wchar, syscr, syscw, read_bytes, write_bytes. */
  readonly io: ReadonlyMap<string, number>;
  /** Fields of /proc/meminfo by name, in bytes. */
  readonly memory: ReadonlyMap<string, number>;
  /** Load averages over 1, 5 and 15 minutes. */
  readonly load: readonly number[];
}

/** Reads the current resource usage from /proc, using `disk` so that the event loop is not blocked. */
export async function readProcessUsage(disk: Disk): Promise<ProcessUsage> {
  const buffers = FILES.map(() => new Uint8Array(new ArrayBuffer(FILE_BYTES)));
  const [files, descriptors] = await Promise.all([
    disk.run(FILES.map((path, i) => step.readFile(path, buffers[i] as Uint8Array, Ignore.any))),
    readdir(disk, "/proc/self/fd", LISTING_BYTES),
  ]);

  const texts = buffers.map((buffer, i) =>
    new TextDecoder().decode(buffer.subarray(0, lengthOf(files, i, FILE_BYTES))),
  );
  const [stat = "", status = "", io = "", limits = "", memory = "", load = ""] = texts;
  const openFiles = descriptors.error === 0 ? descriptors.names.length : null;
  return { ...parseProcess({ stat, status, io, limits, memory, load }), openFiles };
}

export interface ProcessTexts {
  readonly stat: string;
  readonly status: string;
  readonly io: string;
  readonly limits: string;
  readonly memory: string;
  readonly load: string;
}

/** Parses the files. The number of open files is not in them. */
export function parseProcess(texts: ProcessTexts): Omit<ProcessUsage, "openFiles"> {
  const fields = texts.stat.slice(texts.stat.lastIndexOf(")") + 2).split(" "); // the program's name may contain spaces
  const user = numberOf(fields[11]);
  const system = numberOf(fields[12]);
  const size = numberOf(fields[20]);
  const status = kilobytes(texts.status);
  const openFilesMax = numberOf(/^Max open files\s+(\d+)/m.exec(texts.limits)?.[1]);

  return {
    cpuSeconds: user === null || system === null ? null : (user + system) / TICKS_PER_SECOND,
    residentBytes: status.get("VmRSS") ?? null,
    residentPeakBytes: status.get("VmHWM") ?? null,
    virtualBytes: size,
    threads: numberOf(/^Threads:\s+(\d+)/m.exec(texts.status)?.[1]),
    openFilesMax,
    io: new Map([...texts.io.matchAll(/^(\w+): (\d+)$/gm)].map((m) => [m[1] as string, Number(m[2])])),
    memory: kilobytes(texts.memory),
    load: texts.load === "" ? [] : texts.load.split(" ").slice(0, 3).map(Number),
  };
}

function kilobytes(text: string): Map<string, number> {
  return new Map([...text.matchAll(/^([\w()]+):\s+(\d+) kB$/gm)].map((m) => [m[1] as string, Number(m[2]) * 1024]));
}

function numberOf(text: string | undefined): number | null {
  return text === undefined || !/^\d+$/.test(text) ? null : Number(text);
}

function lengthOf(result: DiskResult, index: number, most: number): number {
  return Math.min(most, Math.max(0, result.results[index] ?? 0));
}
