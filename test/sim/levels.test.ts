/** The level of a single node and of its drives (ADR 0146). */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import type { VersionRange } from "#base/core/versions.ts";
import { Errno, step } from "#base/sys/disk.ts";
import { POOL_META_PATH } from "#store/erasure/layout/pool-meta.ts";
import { rejectionOf } from "./rejection-of.ts";
import { type Machine, newMachine, type ResizingNode, startNode, untilDrained } from "./resizing-node.ts";

const codec = loadCodec();
const FOUR = "/d{1...4}";
const DRIVES = ["/d1", "/d2", "/d3", "/d4", "/d5"];
const OLD = { lowest: 1, highest: 1 };
const NEW = { lowest: 1, highest: 2 };

function start(machine: Machine, levels: VersionRange, to = FOUR, from = ""): Promise<ResizingNode> {
  return machine.time.finish(startNode({ ...machine, levels }, to, from));
}

/** Of the store, and then of each open drive. */
function levelsOf({ store }: ResizingNode): number[] {
  return [store.pools.layout.level, ...store.drives().map(({ level }) => level.current)];
}

function noteOf(drive: string): string {
  return `${drive}/.minio.sys/sherd/level`;
}

/** A closed store that the release with these levels has made. */
async function madeBy(levels: VersionRange): Promise<Machine> {
  const machine = newMachine(codec, 1, DRIVES);
  await machine.time.finish((await start(machine, levels)).close());
  return machine;
}

test("a new store starts at the highest level, and an existing one keeps its own until the finish", async () => {
  expect(levelsOf(await start(newMachine(codec, 1, DRIVES), NEW))).toEqual([2, 2, 2, 2, 2]);

  const machine = await madeBy(OLD);
  const node = await start(machine, NEW);
  await machine.time.pass(10_000);
  expect(levelsOf(node)).toEqual([1, 1, 1, 1, 1]);

  await machine.time.finish(node.store.level.finish("node", () => undefined));
  expect(levelsOf(node)).toEqual([2, 2, 2, 2, 2]);
});

test.each([
  ["too old", OLD, /level 2, and this release supports level 1: install sherd \d.*Nothing was written/],
  ["too new", { lowest: 3, highest: 4 }, /level 2, and this release supports level 3-4: .* one release at a time/],
])("a build that is %s refuses the store for a single note, also without format.json", async (_, levels, message) => {
  const machine = await madeBy(NEW);
  const { disk, time } = machine;
  const removals = [...["/d1", "/d2", "/d3"].map(noteOf), "/d4/.minio.sys/format.json"];
  await time.finish(disk.run(removals.map((path) => step.unlink(path))));

  const before = DRIVES.map((drive) => disk.tree(drive));
  expect(String(await rejectionOf(start(machine, levels)))).toMatch(message);
  expect(DRIVES.map((drive) => disk.tree(drive))).toEqual(before);
});

test.each([
  ["of a higher level", '{"version":1,"level":3,"release":"9.0.0"}', "install sherd 9.0.0"],
  ["of a later form", '{"version":2}', "upgrade sherd"],
  ["damaged", "{", "copy it from another drive"],
])("a drive whose note is %s is neither opened nor rebuilt", async (_, note, advice) => {
  const machine = await madeBy(NEW);
  const { disk, time } = machine;
  await time.finish(disk.run([step.writeFile(noteOf("/d4"), Buffer.from(note))]));
  const image = disk.image("/d4");

  disk.wipe("/d4");
  const lift = disk.fail({ prefix: "/d4", effect: 5 });
  const { store } = await start(machine, NEW);
  lift();
  disk.putBack("/d4", image);

  const slot = present(store.localSlots[3], "the fourth slot");
  for (const lost of ["nothing", "format.json"]) {
    await time.finish(disk.run([step.unlink(`/d4/.minio.sys/${lost}`)]));
    const before = disk.tree("/d4");
    for (let polls = 0; polls < 3; polls++) {
      await time.pass(10_000);
      await time.finish(slot.poll());
    }

    expect([slot.drive, (await slot.fault())?.reason]).toEqual([null, expect.stringContaining(advice)]);
    expect(disk.tree("/d4")).toEqual(before);
  }
});

test("a drive that fails the read of its note may be replaced, and is used when the read works", async () => {
  const machine = await madeBy(OLD);
  const mend = machine.disk.fail({ prefix: noteOf("/d4"), effect: Errno.EIO });
  const { store } = await start(machine, OLD);
  const slot = present(store.localSlots[3], "the fourth slot");
  expect((await slot.fault())?.advice).toContain("If the drive is failing, replace it");

  mend();
  for (let polls = 0; polls < 3; polls++) {
    await machine.time.pass(10_000);
    await machine.time.finish(slot.poll());
  }
  expect(slot.drive).not.toBeNull();
});

test("a replacement drive records the store's feature level", async () => {
  const machine = await madeBy(NEW);
  const node = await start(machine, NEW);
  machine.disk.wipe("/d4");

  for (const slot of Array(4).fill(node.store.localSlots[3])) await machine.time.finish(slot.poll());
  await machine.time.pass(100);
  expect(levelsOf(node)).toEqual([2, 2, 2, 2, 2]);
  expect(machine.disk.tree("/d4").join()).toContain("sherd/level");
});

test("the level outlasts MinIO's pool.bin, and a resize", async () => {
  const machine = await madeBy(NEW);
  const { time } = machine;
  const first = await start(machine, NEW);
  await time.finish(first.store.pools.removeDocument(POOL_META_PATH));
  await time.finish(first.close());

  const second = await start(machine, NEW);
  expect(await time.finish(second.store.pools.readDocument(POOL_META_PATH))).not.toBeNull();
  await time.finish(second.close());

  const resizing = await start(machine, NEW, "/d{1...5}", FOUR);
  await untilDrained(machine, resizing);
  await time.finish(resizing.close());

  expect(String(await rejectionOf(start(machine, OLD, "/d{1...5}")))).toContain("Nothing was written");
  expect(levelsOf(await start(machine, NEW, "/d{1...5}"))).toEqual([2, 2, 2, 2, 2, 2]);
});
