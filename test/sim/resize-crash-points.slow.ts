/**
 * Power cuts before every step of the last renames of a resize, and of the deletion of what the old pool has left.
 * Unsynced names are lost in sampled subsets. A node starts on each image, without the flag. Every drive is then whole
 * and at its root, and nothing of the operator's is gone.
 *
 * CRASH_STRIDE=1 tries every step (`make test SUITE=crash-points`), the default every 29th.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { SILENT_MS } from "#store/storage/files/while-responsive.ts";
import { seedsToRun } from "../support/seeded.ts";
import { NodeClock } from "./cluster/simulated-time.ts";
import { type Machine, newMachine, startNode, untilDrained } from "./resizing-node.ts";
import type { SimulatedDisk } from "./simulated-disk.ts";
import type { SyncMode } from "./simulated-files.ts";
import { getBytes, mounts, putBytes } from "./simulated-store.ts";

const codec = loadCodec();
const STRIDE = process.env["CRASH_STRIDE"] === "1" ? 1 : 29;
const ORDERS = ["any", "any", "ordered"] as const;
const OBJECTS = new Map([50, 9_000].map((size) => [`folder/${size}`, Buffer.alloc(size, `${size} `)]));
/** The first two stay where they are. The others are in the way, and must survive elsewhere. */
const OWN_FILES = [
  "lost+found/17",
  "backup/notes",
  "bucket/readme",
  "bucket/legacy/xl.json",
  ".minio.sys/sherd/quarantine/1/xl.meta",
];

const RESIZES = [
  { from: "/d1", to: "/d{1...2}", drives: 2, isTurnedBack: false },
  { from: "/d{1...4}", to: "/d{1...3}", drives: 3, isTurnedBack: false },
  { from: "/d{1...3}", to: "/d{1...2}", drives: 2, isTurnedBack: true },
];
const MODES: readonly SyncMode[] = ["local", "remote", "fuse"];
type Resize = (typeof RESIZES)[number];

async function fill(machine: Machine, argument: string): Promise<void> {
  const { store, close } = await startNode(machine, argument);
  await store.pools.makeBucket("bucket");
  for (const [key, bytes] of OBJECTS) await putBytes(store.pools, key, bytes);
  await close();
}

async function addOwnFiles({ disk }: Machine): Promise<void> {
  for (const name of OWN_FILES) {
    const path = `/d1/${name}`;
    const folder = step.mkdirPath(path.slice(0, path.lastIndexOf("/")), "/d1");
    const { error } = await disk.run([folder, step.writeFile(path, Buffer.from("mine"))]);
    expect(error).toBe(0);
  }
  disk.fileSystem("/d1").syncAll();
}

/** Runs the resize to its end. Returns the disk as a power cut before some steps of the renames would leave it. */
async function recorded(machine: Machine, { from, to, isTurnedBack }: Resize, seed: number): Promise<SimulatedDisk[]> {
  const { disk, time } = machine;
  await time.finish(fill(machine, isTurnedBack ? to : from));
  if (isTurnedBack) await time.finish(startNode(machine, from, to).then(({ close }) => close()));

  const node = await time.finish(startNode(machine, to, from));
  await untilDrained(machine, node);
  await time.finish(node.close());
  await time.finish(addOwnFiles(machine));

  const images: SimulatedDisk[] = [];
  let steps = 0;
  disk.beforeMutation = () => {
    steps++;
    if (steps % STRIDE !== seed % STRIDE) return;
    images.push(...ORDERS.map((order, i) => disk.afterCrash(seed * 1000 + steps * 7 + i, order)));
  };
  await time.finish(node.store.makeDrivesPlain());
  disk.beforeMutation = null;
  return [...images, disk];
}

async function check(machine: Machine, { to, drives }: Resize, where: string): Promise<void> {
  const { store, log, close } = await startNode(machine, to);
  const whole = store.localSlots.filter((slot) => slot.drive !== null && !slot.isRebuilding);
  expect([where, whole.map(({ path }) => path)]).toEqual([where, mounts(drives)]);
  for (const [key, bytes] of OBJECTS) expect([where, await getBytes(store.pools, key)]).toEqual([where, bytes]);
  await close();

  for (const root of mounts(drives)) {
    const tree = machine.disk.tree(root);
    const missing = [...OBJECTS.keys()].filter((key) => !tree.includes(`bucket/${key}/xl.meta`));
    const inner = tree.filter((path) => /^\.sherd-resize\/(?:new|rising)\//.test(path));
    expect([where, root, missing, inner]).toEqual([where, root, [], []]);
  }

  const first = machine.disk.tree("/d1");
  const lost = OWN_FILES.filter((name, i) => !first.some((path) => (i < 2 ? path === name : path.endsWith(name))));
  expect([where, lost, log.includes("warn resize cleanup failed on a drive")]).toEqual([where, [], false]);
}

/** The short form runs only the first resize on the file systems whose syncfs does nothing. */
const CASES = MODES.flatMap((mode) =>
  (mode === "local" || STRIDE === 1 ? RESIZES : RESIZES.slice(0, 1)).map((resize) => ({ mode, resize })),
);

test.each(seedsToRun(1).flatMap((seed) => CASES.map(({ mode, resize }) => [resize.from, mode, seed, resize] as const)))(
  "the last renames of a resize from %s survive a cut before every step on %s file systems, seed %p",
  async (_, mode, seed, resize) => {
    const machine = newMachine(codec, seed, mounts(4));
    machine.disk.setSyncMode(mode);
    const images = await recorded(machine, resize, seed);
    expect(images.length).toBeGreaterThan(Math.floor(58 / STRIDE));

    for (const [i, disk] of images.entries()) {
      await machine.time.finish(check({ ...machine, disk }, resize, `seed ${seed}, image ${i}`));
    }
  },
  600_000,
);

test.each(["stat", "readdir"] as const)("a drive whose last renames meet a failed %s is not formatted", async (op) => {
  const machine = newMachine(codec, 1, mounts(4));
  const { disk, time } = machine;
  const resize = RESIZES[1] as Resize;
  const prefix = "/d2/.sherd-resize/rising";

  const resume = disk.fail({ prefix, ops: [Op.readdir], effect: Errno.EIO });
  await recorded(machine, resize, 1);
  resume();

  const lift = disk.fail({ prefix, ops: [Op[op]], effect: Errno.EIO });
  const { close } = await time.finish(startNode(machine, resize.to));
  await time.finish(close());
  lift();

  await time.finish(check(machine, resize, op));
});

test.each(["/d2", "/d1"])("no new store is made over an unreadable resize, if %s lists nothing", async (unlisted) => {
  const machine = newMachine(codec, 1, mounts(4));
  const { disk, time } = machine;
  const resize = { from: "/d{1...2}", to: "/d1", drives: 1, isTurnedBack: false };
  const fault = { prefix: "/d1/.sherd-resize/rising", ops: [Op.readdir], effect: Errno.EIO };

  const resume = disk.fail(fault);
  await recorded(machine, resize, 1);
  resume();

  const lift = disk.fail({ ...fault, ops: [Op.stat, Op.readFile] });
  const liftListing = disk.fail({ ...fault, prefix: unlisted });
  const starting = startNode(machine, resize.to).then(({ close }) => close());
  const refusal = await time.finish(starting.catch(String));
  lift();
  liftListing();

  await time.finish(check(machine, resize, "readable again"));
  expect(refusal).toContain("a resize that has not been finished");
});

test("the last renames wait for a disk that another program keeps busy", async () => {
  const machine = newMachine(codec, 1, mounts(4));
  const { disk, time } = machine;
  const { from, to } = RESIZES[0] as Resize;
  await time.finish(fill(machine, from));
  const node = await time.finish(startNode(machine, to, from));
  await untilDrained(machine, node);
  await time.finish(node.close());

  const clock = new NodeClock(time);
  disk.fail({ prefix: "/d1", ops: [Op.syncfs], effect: () => clock.sleep(2 * SILENT_MS), times: 2 });
  await time.finish(node.store.makeDrivesPlain());

  expect(node.log).not.toContain("warn resize cleanup failed on a drive");
  expect(disk.tree("/d1/bucket")).toContain("folder/50/xl.meta");
});
