/** `--accept-loss` brings back an erasure set that has lost most drives, whichever processes own the new drives. */
import { afterAll, expect, test } from "bun:test";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { STATUS_SUMMARY } from "#base/observe/status/status-summary.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { PROGRAM } from "../../support/program.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-accepted-loss-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const env = { MINIO_ERASURE_SET_DRIVE_COUNT: "4" };
/** So many that each set gets some of the keys, and the settings of some buckets. */
const NAMES = Array.from({ length: 16 }, (_, i) => `name-${10 + i}`);

/** A store with three sets of four drives. */
interface Store {
  drivesOf(set: number): string[];
  spawn(flags: readonly string[]): ServerProcess[];
}

async function singleNode(processes: number): Promise<Store> {
  const cwd = mkdtempSync(join(root, "single-"));
  const usual = ["--allow-root-drive", `--processes=${processes}`];
  return {
    drivesOf: (set) => [1, 2, 3, 4].map((drive) => join(cwd, `d${4 * set + drive}`)),
    spawn: (flags) => [ServerProcess.spawn({ cwd, env, endpoints: ["./d{1...12}"], flags: [...usual, ...flags] })],
  };
}

async function cluster(): Promise<Store> {
  const nodes = await NodeProcesses.create(mkdtempSync(join(root, "cluster-")), { drivesEach: 3 });
  return {
    drivesOf: (set) => nodes.numbers.map((number) => nodes.foldersOf(number)[set] as string),
    spawn: (flags) => nodes.numbers.map((number) => nodes.spawn(number, { env, flags })),
  };
}

/** Starts the store, runs `work` with a client for each node, and stops the store. */
async function serving(store: Store, flags: string[], work: (...clients: S3Client[]) => Promise<void>): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const servers = store.spawn(flags).map((server) => stack.use(server));
  for (const server of servers) expect(await server.until(({ event }) => event === "listening")).not.toBeNull();

  await work(...servers.map(({ client }) => client));
  await Promise.all(servers.map((server) => server.stop()));
}

/** Retries a PUT, because a node that has just started may not have reached all drives yet. */
async function put(client: S3Client, path: string, body: string): Promise<void> {
  await waitFor(`a PUT of ${path}`, async () => [200, 409].includes((await client.put(path, body)).status));
}

const STORES = { "one process": () => singleNode(1), "two processes": () => singleNode(2), "four nodes": cluster };
const ALL_CASES = (["one process", "two processes", "four nodes"] as const).flatMap((name) =>
  [0, 2].flatMap((set) => [3, 4].map((count) => ({ name, set, count }))),
);
/** The first set matters most, because that set normally lists the buckets. */
const SHORT_CASES: typeof ALL_CASES = [
  { name: "one process", set: 0, count: 4 },
  { name: "four nodes", set: 0, count: 3 },
];
const CASES = IS_LONG ? ALL_CASES : SHORT_CASES;

function isRebuilding(drive: string): boolean {
  return existsSync(join(drive, ".minio.sys/sherd/rebuild"));
}

function isFormatted(drive: string): boolean {
  return existsSync(join(drive, ".minio.sys/format.json"));
}

function replaceWithEmptyDrive(drive: string): void {
  renameSync(drive, `${drive}-old`);
  mkdirSync(drive);
}

/** Swaps in a drive that is formatted, but not yet rebuilt. A running server never formats most drives of a set. */
function replaceWithRebuildingDrive(drive: string): void {
  const system = `${drive}-new/.minio.sys`;
  mkdirSync(`${system}/sherd`, { recursive: true });
  writeFileSync(`${system}/sherd/rebuild`, "");
  copyFileSync(`${drive}/.minio.sys/format.json`, `${system}/format.json`);

  renameSync(drive, `${drive}-old`);
  renameSync(`${drive}-new`, drive);
}

test.each(CASES)("$name: set $set serves again after losing $count drives", async ({ name, set, count }) => {
  const store = await STORES[name]();
  const drives = store.drivesOf(set);
  const isInSet = (path: string): boolean => drives.some((drive) => existsSync(join(drive, path, "xl.meta")));

  await serving(store, [], async (client) => {
    for (const bucket of NAMES) await put(client, `/${bucket}`, "");
  });
  const bucket = NAMES.find((one) => !isInSet(`.minio.sys/buckets/${one}/.metadata.bin`)) as string;
  const paths = NAMES.map((key) => `/${bucket}/${key}`);
  await serving(store, [], async (client) => {
    for (const path of paths) await put(client, path, "old");
  });
  const lost = paths.filter(isInSet);
  const kept = paths.filter((path) => !lost.includes(path));

  for (const drive of drives.slice(0, count)) replaceWithEmptyDrive(drive);

  await serving(store, ["--accept-loss"], async (client) => {
    await waitFor("the rebuild", () => !drives.some(isRebuilding));
    for (const path of kept) expect((await client.get(path)).text).toBe("old");
    for (const path of lost) await put(client, path, "new");
  });

  await serving(store, [], async (...clients) => {
    for (const client of clients) {
      for (const path of kept) expect((await client.get(path)).text).toBe("old");
      for (const path of lost) expect((await client.get(path)).text).toBe("new");
      expect((await client.get(`/${bucket}`)).text.match(/<Key>/g)).toHaveLength(NAMES.length);
      expect((await client.get("/")).text.match(/<Bucket>/g)).toHaveLength(NAMES.length);
    }
  });
});

test("the override does not cover drives that a cluster loses after the start", async () => {
  const store = await cluster();
  const drives = store.drivesOf(2);
  const paths = NAMES.map((key) => `/bucket/${key}`);
  await serving(store, [], async (client) => {
    for (const path of ["/bucket", ...paths]) await put(client, path, "");
  });
  const lost = paths.filter((path) => drives.some((drive) => existsSync(join(drive, path))));

  await serving(store, ["--accept-loss"], async (client) => {
    for (const path of paths) await waitFor(`a GET of ${path}`, async () => (await client.get(path)).status === 200);

    for (const drive of drives) replaceWithRebuildingDrive(drive);
    await waitFor("the new drives", async () => {
      const { text } = await client.adminGet("sherd/summary");
      return STATUS_SUMMARY.parse(JSON.parse(text)).sets.some(({ rebuilding }) => rebuilding === drives.length);
    });

    for (const path of [...lost, ...lost]) expect((await client.get(path)).status).toBe(503);
    expect((await client.adminGet("sherd/summary")).text).toContain("too many drives need a rebuild");
  });
});

const UNMOUNT_CASES = IS_LONG
  ? (["one process", "two processes", "four nodes"] as const)
  : (["two processes"] as const);

test.each([...UNMOUNT_CASES])("%s: empty drives are formatted only while half of the set is intact", async (name) => {
  const store = await STORES[name]();
  const drives = store.drivesOf(2).slice(0, 3);
  const paths = NAMES.map((key) => `/bucket/${key}`);
  await serving(store, [], async (client) => {
    await put(client, "/bucket", "");
    for (const path of paths) await put(client, path, "old");
  });

  await serving(store, [], async (client) => {
    for (const drive of drives) replaceWithEmptyDrive(drive);
    await waitFor("a decision about the empty drives", async () => {
      const { text } = await client.adminGet("sherd/summary");
      const refusals = text.match(/too few drives of its set are intact/g) ?? [];
      return refusals.length >= drives.length || drives.some(isFormatted);
    });
    expect(drives.filter(isFormatted)).toEqual([]);

    // One returning drive completes half of the set, which is enough to rebuild the other half.
    const returning = drives[0] as string;
    renameSync(`${returning}-old`, returning);
    await waitFor("the rebuild", () => drives.every(isFormatted) && !drives.some(isRebuilding));

    for (const path of paths) await waitFor(`a GET of ${path}`, async () => (await client.get(path)).text === "old");
  });
});

/** Fills a bucket whose settings are outside the last set, and returns the paths of its objects in that set. */
async function fillLastSet(store: Store): Promise<string[]> {
  const isInSet = (path: string): boolean =>
    store.drivesOf(2).some((drive) => existsSync(join(drive, path, "xl.meta")));
  await serving(store, [], async (client) => {
    for (const bucket of NAMES) await put(client, `/${bucket}`, "");
  });

  const bucket = NAMES.find((one) => !isInSet(`.minio.sys/buckets/${one}/.metadata.bin`)) as string;
  const paths = NAMES.map((key) => `/${bucket}/${key}`);
  await serving(store, [], async (client) => {
    for (const path of paths) await put(client, path, "old");
  });
  return paths.filter(isInSet);
}

test.each([...UNMOUNT_CASES])("%s: a start does not format a third drive while two are being rebuilt", async (name) => {
  const store = await STORES[name]();
  const paths = await fillLastSet(store);
  const [first, second, third] = store.drivesOf(2) as [string, string, string];

  // The third drive's process owns the first drive, and cannot see the flag of the second drive.
  for (const drive of [first, second]) replaceWithRebuildingDrive(drive);
  replaceWithEmptyDrive(third);

  await serving(store, [], async (client) => {
    expect(isFormatted(third)).toBe(false);
    for (const path of paths) expect((await client.get(path)).status).toBe(503);

    renameSync(`${third}-old`, third);
    for (const path of paths) await waitFor(`a GET of ${path}`, async () => (await client.get(path)).text === "old");
  });
});

test("neither a single process nor sherd heal takes the objects of three replaced drives for deleted", async () => {
  const store = await singleNode(1);
  const paths = await fillLastSet(store);
  const drives = store.drivesOf(2).slice(0, 3);
  for (const drive of drives) replaceWithRebuildingDrive(drive);

  const heal = Bun.$`${PROGRAM} heal --allow-root-drive ${"./d{1...12}"}`.cwd(dirname(drives[0] as string));
  expect((await heal.env(env).quiet().nothrow()).exitCode).toBe(1);
  expect(drives.filter(isRebuilding)).toEqual(drives);

  await serving(store, [], async (client) => {
    for (const path of paths) expect((await client.get(path)).status).toBe(503);
    expect((await client.adminGet("sherd/summary")).text).toContain("too many drives need a rebuild");
  });
});

test("two processes rebuild a replaced drive whose folder does not exist yet", async () => {
  const store = await singleNode(2);
  const paths = await fillLastSet(store);
  const drives = store.drivesOf(2).slice(0, 2);
  for (const drive of drives) rmSync(drive, { recursive: true });

  await serving(store, [], async () => {
    await waitFor("the rebuild", () => drives.every(isFormatted) && !drives.some(isRebuilding));
  });
  for (const drive of drives) expect(paths.filter((path) => existsSync(join(drive, path, "xl.meta")))).toEqual(paths);
});

test("a cluster that needs a replaced drive for its write quorum uses that drive from the start", async () => {
  await using nodes = await NodeProcesses.create(mkdtempSync(join(root, "cluster-")));
  await nodes.start(1, 2, 3, 4);
  for (const path of ["/bucket", "/bucket/old"]) await put(nodes.client(1), path, "");
  await Promise.all(nodes.numbers.map((number) => nodes.node(number).stop()));

  const [drive] = nodes.foldersOf(3) as [string];
  replaceWithEmptyDrive(drive);
  await nodes.start(1, 2, 3);

  expect(isFormatted(drive)).toBe(true);
  await put(nodes.client(3), "/bucket/new", "new");
  expect((await nodes.client(3).get("/bucket/old")).status).toBe(200);
});
