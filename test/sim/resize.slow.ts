/** Resizes of a single node at moments, and with drives, that real servers meet only by chance. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { Errno } from "#base/sys/disk.ts";
import { sealPool } from "#store/erasure/move/layout-changes.ts";
import { type Machine, newMachine, type ResizingNode, startNode, untilDrained } from "./resizing-node.ts";
import { getBytes, mounts, putBytes } from "./simulated-store.ts";

const codec = loadCodec();
const THREE = "/d{1...3}";
const FOUR = "/d{1...4}";
const BYTES = Buffer.alloc(9_000, "kept ");

function start(machine: Machine, to: string, from = ""): Promise<ResizingNode> {
  return machine.time.finish(startNode(machine, to, from));
}

async function stop({ time }: Machine, node: ResizingNode): Promise<void> {
  await time.finish(node.close());
  await time.finish(node.store.makeDrivesPlain());
}

async function filled(argument: string): Promise<Machine> {
  const machine = newMachine(codec, 1, [...mounts(4), ...mounts(3, "e")]);
  const node = await start(machine, argument);
  await machine.time.finish(node.store.pools.makeBucket("bucket"));
  await machine.time.finish(putBytes(node.store.pools, "key", BYTES));
  await stop(machine, node);
  return machine;
}

function usedSlots({ store }: ResizingNode): string[] {
  return store.localSlots.filter(({ drive }) => drive !== null).map(({ path }) => path);
}

test("turned back after the seal, a resize ends first, and the same command then moves the objects back", async () => {
  const machine = await filled(THREE);
  const { time } = machine;

  const forth = await start(machine, FOUR, THREE);
  const { pools, layoutStore } = forth.store;
  await time.finish(forth.maintenance.moves.resize(pools.options.pools.slice(0, 1), pools.options.pools.slice(1)));
  const { id, drain } = present(layoutStore.current.pools[0], "the old pool");
  await time.finish(layoutStore.change((layout) => sealPool(layout, id, drain?.id ?? "", 1)));
  await stop(machine, forth);

  const late = await start(machine, THREE, FOUR);
  await untilDrained(machine, late);
  expect(late.maintenance.resizer?.waitsFor).toEqual({
    reason: expect.stringContaining("too late"),
    needsOperator: true,
  });
  await stop(machine, late);

  const back = await start(machine, THREE, FOUR);
  await untilDrained(machine, back);
  await stop(machine, back);

  const plain = await start(machine, THREE);
  expect(usedSlots(plain)).toEqual(mounts(3));
  expect(await time.finish(getBytes(plain.store.pools, "key"))).toEqual(BYTES);
});

test("a resize without room is refused in one line, and begins when there is room", async () => {
  const machine = await filled(THREE);
  const wanted = machine.disk.fileSystem("/e1");
  const node = await start(machine, "/e1", THREE);
  wanted.occupy(wanted.freeBytes - 16_384);

  node.maintenance.start();
  await machine.time.pass(35_000);
  expect(node.log.filter((line) => line.includes("resize"))).toEqual(["warn resize cannot begin"]);
  expect(node.maintenance.resizer?.waitsFor?.reason).toContain("room");

  wanted.vacate();
  expect(await machine.time.run(() => node.log.includes("info resize started"), 60_000)).toBe(true);
});

test("a drive that cannot do the last renames stops no start, and does them when it can", async () => {
  const machine = await filled(THREE);
  const moving = await start(machine, FOUR, THREE);
  await untilDrained(machine, moving);
  await machine.time.finish(moving.close());

  const lift = machine.disk.fail({ prefix: "/d2", effect: Errno.EROFS });
  const plain = await start(machine, FOUR);
  expect(plain.log).toContain("warn resize cleanup failed on a drive");
  expect(usedSlots(plain)).toEqual(["/d1", "/d3", "/d4"]);

  lift();
  plain.maintenance.start();
  await machine.time.pass(3_000);
  expect(usedSlots(plain)).toEqual(mounts(4));
  expect(plain.store.localSlots.some(({ isReplaced }) => isReplaced)).toBe(false);
});

test("a drive of another store gets no inner slot", async () => {
  const machine = await filled(THREE);
  await stop(machine, await start(machine, "/e{1...3}"));
  await stop(machine, await start(machine, FOUR, THREE));

  machine.disk.swap("/d2", "/e2");
  const before = machine.disk.tree("/d2");
  const node = await start(machine, FOUR);
  await untilDrained(machine, node);
  await stop(machine, node);
  expect(machine.disk.tree("/d2")).toEqual(before);
});

test("the flag of a resize that has ended makes no new store on other drives", async () => {
  const machine = await filled("/d1");
  const moving = await start(machine, FOUR, "/d1");
  await untilDrained(machine, moving);
  await stop(machine, moving);

  const refusal = await start(machine, "/e{1...3}", "/d1").catch(String);
  expect(refusal).toEndWith("sherd server '/e{1...3}' --resize-from '/d{1...4}'");
  expect(machine.disk.tree("/e1")).toEqual([]);
});
