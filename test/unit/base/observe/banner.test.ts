/** The banner says what is served, and gives advice only where it applies. */
import { expect, test } from "bun:test";
import { bannerText } from "#app/node/banner/banner.ts";
import type { ServedStore } from "#app/node/runtime/served-store.ts";

const GIB = 2 ** 30;
const ADDRESSES = { url: "http://127.0.0.1:9000", consoleUrl: "http://127.0.0.1:9001" };
const OWN_KEYS = { rootUser: "keeper", rootPassword: "hunter2-hunter2", rootIsDefault: false };
const CLUSTER: ServedStore = {
  nodes: 4,
  pools: 2,
  drives: 24,
  offlineDrives: 1,
  sets: [16, 8].map((size) => ({ size, parity: 4 })),
  usableBytes: 200 * GIB,
  freeBytes: 150 * GIB,
  rootDrives: [],
  resize: null,
  isEmpty: false,
};

test("a cluster in use gets facts and no advice", () => {
  expect(bannerText(ADDRESSES, CLUSTER, OWN_KEYS).split("\n").slice(1)).toEqual([
    "Serving:     a cluster of 4 nodes with 24 drives in 2 pools (1 drive not online)",
    "Parity:      EC:4, each object has 12 or 4 data and 4 parity shards",
    "Space:       200 GiB usable, 150 GiB of it free",
    "Console:     http://127.0.0.1:9001",
    "S3 API:      http://127.0.0.1:9000",
    "Access key:  keeper",
    "Secret key:  (as given)",
    "",
    "",
  ]);
});

test("an empty store gets first steps without its secret, and the root file system is pointed out", () => {
  const text = bannerText(ADDRESSES, { ...CLUSTER, rootDrives: ["./d2", "./d1"], isEmpty: true }, OWN_KEYS);

  expect(text).toContain("./d{1..2} are on the root file system, and fail together.");
  expect(text).toContain("First steps");
  expect(text).not.toContain("hunter2");
});

test("pools that differ in parity each show theirs", () => {
  const sets = [1, 4, 4].map((size) => ({ size, parity: size >> 1 }));
  const text = bannerText(ADDRESSES, { ...CLUSTER, sets }, OWN_KEYS);
  expect(text).toContain("EC:0 in sets of 1 drive, EC:2 in sets of 4 drives\n");
});

test("a resize is named", () => {
  const text = bannerText(ADDRESSES, { ...CLUSTER, resize: "from /a to /b" }, OWN_KEYS);

  expect(text).toContain("\nResize:      from /a to /b; sherd status shows the progress\n");
});
