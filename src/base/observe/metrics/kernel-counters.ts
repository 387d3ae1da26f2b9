/** Reads the kernel's counters of block devices and network interfaces from /proc (see proc(5)). */
import { type Disk, Ignore, step } from "#base/sys/disk.ts";

const FILE_BYTES = 512 * 1024;

/** The columns of /proc/diskstats, as MinIO's clients spell them. */
const DISK_COLUMNS = [
  "read_ios read_merges read_sectors read_ticks",
  "write_ios write_merges wrte_sectors write_ticks",
  "current_ios total_ticks req_ticks",
  "discard_ios discard_merges discard_secotrs discard_ticks",
  "flush_ios flush_ticks",
].flatMap((names) => names.split(" "));

/** The columns of /proc/net/dev. */
const NET_COLUMNS = [
  "rx_bytes rx_packets rx_errors rx_dropped rx_fifo rx_frame rx_compressed rx_multicast",
  "tx_bytes tx_packets tx_errors tx_dropped tx_fifo tx_collisions tx_carrier tx_compressed",
].flatMap((names) => names.split(" "));

export type Counters = Record<string, number>;

/** Reads a file of /proc outside the JavaScript thread. Returns "" if that fails. */
export async function readProcFile(disk: Disk, path: string): Promise<string> {
  const buffer = new Uint8Array(new ArrayBuffer(FILE_BYTES));
  const { results } = await disk.run([step.readFile(path, buffer, Ignore.any)]);
  return new TextDecoder().decode(buffer.subarray(0, Math.max(0, results[0] ?? 0)));
}

/**
 * Finds the counters of a device in the text of /proc/diskstats. `device` is `st_dev`. Null for a file system without a
 * block device of its own, such as ZFS, Btrfs or NFS.
 */
export function deviceCounters(diskstats: string, device: number): Counters | null {
  const major = (device >>> 8) & 0xfff;
  const minor = (device & 0xff) | ((device >>> 12) & 0xfff00);
  const values = new RegExp(`^ *${major} +${minor} \\S+ (.*)$`, "m").exec(diskstats)?.[1];
  return values === undefined ? null : named(DISK_COLUMNS, values);
}

/**
 * Returns the interface that has carried the most bytes. Summing them would count traffic twice on bonds and bridges.
 * `isLoopback`: the server listens on loopback, so only that interface counts.
 */
export function busiestInterface(netDev: string, isLoopback: boolean): { name: string; counters: Counters } | null {
  const all = [...netDev.matchAll(/^ *([^\s:|]+): *(\d.*)$/gm)].map(([, name = "", values = ""]) => ({
    name,
    counters: named(NET_COLUMNS, values),
  }));

  const bytesOf = ({ counters }: (typeof all)[number]): number =>
    (counters["rx_bytes"] ?? 0) + (counters["tx_bytes"] ?? 0);
  const candidates = all.filter(({ name }) => (name === "lo") === isLoopback);
  return (candidates.length === 0 ? all : candidates).sort((a, b) => bytesOf(b) - bytesOf(a))[0] ?? null;
}

function named(columns: readonly string[], values: string): Counters {
  const numbers = values.trim().split(/\s+/).map(Number);
  return Object.fromEntries(columns.map((column, i) => [column, numbers[i] ?? 0]));
}
