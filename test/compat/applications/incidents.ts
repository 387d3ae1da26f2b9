/** What happens to the store while the applications run, and what sherd must report about each incident. */
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../../support/wait-for.ts";
import type { Store, StoreNode } from "./store.ts";
import type { Workload } from "./workload.ts";

const FULL_DISK_SECONDS = 90;

/** The patterns are matched against a log line's event, followed by the whole line as JSON. */
export interface ExpectedLog {
  /** Each pattern must match a line. */
  readonly required: readonly RegExp[];
  /** Every warning and error must match one of these patterns, or a required pattern. */
  readonly allowed: readonly RegExp[];
}

export interface Incident extends ExpectedLog {
  readonly name: string;
  /** Causes the incident, and then removes the cause. */
  run(store: Store, workload: Workload): Promise<void>;
}

const FULL_DISK: ExpectedLog = {
  required: [/^drive .*the drive is full/, /^drive .*accepting new data again/],
  allowed: [
    /XMinioStorageFull|ENOSPC|disk is full|drive is full/,
    /^drive .*the commit log is applied again/,
    /^drive .*the key index was lost while it was being built/,
  ],
};

/** When all nodes stop together, the last writes lose their quorum and stay in doubt until the next start. */
const CLUSTER_STOP = [
  /^node not connected /,
  /^request failed .*(offline|not responding|not returning the key's metadata)/,
  /^not flushed /,
];

export const ON_ONE_FOLDER: readonly Incident[] = [
  { name: "restart", run: restartAll, required: [/^stopping /], allowed: [] },
  { name: "kill", run: killAll, required: [], allowed: [] },
  { name: "full disk", run: fillAll, ...FULL_DISK },
  { name: "move", run: move, required: [/^drive .*buckets were copied/], allowed: [] },
];

export const ON_FOUR_NODES: readonly Incident[] = [
  { name: "restart of all nodes", run: restartAll, required: [/^stopping /], allowed: CLUSTER_STOP },
  { name: "kill of one node", run: killOne, required: [/^node not connected /], allowed: [] },
  { name: "one full disk", run: fillOne, ...FULL_DISK },
  { name: "kill of all nodes", run: killAll, required: [], allowed: CLUSTER_STOP },
  {
    name: "four full disks",
    run: fillAll,
    required: FULL_DISK.required,
    allowed: [...FULL_DISK.allowed, ...CLUSTER_STOP],
  },
];

async function restartAll(store: Store, workload: Workload): Promise<void> {
  await workload.duringOutage(store.nodes, async () => {
    expect(await store.stop()).toEqual(store.nodes.map(() => 0));
    await store.start();
  });
}

async function killAll(store: Store, workload: Workload): Promise<void> {
  await workload.duringOutage(store.nodes, async () => {
    await store.kill();
    await store.start();
  });
}

async function killOne(store: Store, workload: Workload): Promise<void> {
  const victim = store.node(3);

  await workload.duringOutage([victim], async () => {
    await store.kill([victim]);
    await untilStatusShows(store, victim, "unreachable");
    await workload.untilAllHaveWritten();
    await store.start([victim]);
  });
}

/** The other three nodes have a write quorum, so no application may fail. */
async function fillOne(store: Store, workload: Workload): Promise<void> {
  const victim = store.node(1);

  await keepFull(store, [victim]);
  await workload.untilAllHaveWritten();
  victim.freeDisk();
}

/** Also restarts the store while the disks are full, because that is an operator's usual first reaction. */
async function fillAll(store: Store, workload: Workload): Promise<void> {
  await workload.duringOutage(store.nodes, () => keepFull(store, store.nodes), "writes");

  await workload.duringOutage(store.nodes, async () => {
    await store.stop();
    await store.start();
  });

  // The stop has freed some space. Unless the new servers find their disks full again, they log no recovery.
  await workload.duringOutage(store.nodes, () => keepFullAndFree(store), "writes");
}

async function keepFullAndFree(store: Store): Promise<void> {
  await keepFull(store, store.nodes);

  for (const node of store.nodes) node.freeDisk();
  await waitFor("sherd to notice the free space", async () => {
    const { drives } = await store.node(0).status();
    return drives.every(({ state }) => state !== "full");
  });
}

/** Follows docs/operate/drives.md, "Move a store to another disk". */
async function move(store: Store, workload: Workload): Promise<void> {
  const node = store.node(0);
  const destination = join(node.disk, "moved");
  const copy = () => Bun.$`rsync -a --delete ${node.drive}/ ${destination}/`.quiet();

  // Files vanish during the first pass.
  await copy().nothrow();

  await workload.duringOutage(store.nodes, async () => {
    await store.stop();
    await copy();

    rmSync(node.drive, { recursive: true });
    node.drive = destination;
    await store.start();
  });
}

/** Like a runaway log file, the filler also takes any space that sherd frees. */
async function keepFull(store: Store, nodes: readonly StoreNode[]): Promise<void> {
  for (let second = 0; second < FULL_DISK_SECONDS; second++) {
    await Promise.all(nodes.map((node) => node.fillDisk()));
    await Bun.sleep(1_000);
  }

  for (const node of nodes) await untilStatusShows(store, node, "full");
}

async function untilStatusShows(store: Store, node: StoreNode, wanted: string): Promise<void> {
  await waitFor(`the status to show ${node.drive} as ${wanted}`, async () => {
    const { drives, problems } = await store.node(0).status();
    return problems.length > 0 && drives.some(({ path, state }) => path === node.drive && state === wanted);
  });
}
