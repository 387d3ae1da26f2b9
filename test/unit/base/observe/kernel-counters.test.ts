/** Parsing of /proc/diskstats and /proc/net/dev. */
import { expect, test } from "bun:test";
import { busiestInterface, deviceCounters } from "#base/observe/metrics/kernel-counters.ts";

test("a device is found by its major and minor number, also beyond 255", () => {
  const diskstats =
    "   8       1 sda1 1 2 3 4 5 6 7 8 9 10 11\n 259     300 nvme9n1 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 36 37\n";
  expect(deviceCounters(diskstats, 0x801)).toMatchObject({ read_ios: 1, wrte_sectors: 7, flush_ticks: 0 });
  expect(deviceCounters(diskstats, 0x11032c)).toMatchObject({ total_ticks: 30, flush_ticks: 37 });
  expect(deviceCounters(diskstats, 0x2a)).toBeNull();
});

test("the busiest interface stands for the node, unless the server listens on loopback", () => {
  const row = (name: string, bytes: number): string => `${name}:${bytes} 1 0 0 0 0 0 0 ${bytes + 1} 1 0 0 0 0 0 0\n`;
  const netDev = `Inter-|   Receive\n face |bytes\n${row("    lo", 900)}${row("  eth0", 40)}${row(" bond0", 70)}`;
  expect(busiestInterface(netDev, false)).toMatchObject({ name: "bond0", counters: { rx_bytes: 70, tx_bytes: 71 } });
  expect(busiestInterface(netDev, true)?.name).toBe("lo");
  expect(busiestInterface("", false)).toBeNull();
});
