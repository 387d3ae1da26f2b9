/**
 * A drive has one owner: by the kernel's lock, or by marks on a file system without locks, such as the simulated disk.
 */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { realClock } from "#base/sys/clock.ts";
import type { SharedDisk } from "#base/sys/disk.ts";
import { SILENT_MS } from "#store/storage/files/while-responsive.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { detachLog } from "#store/storage/repair/detach-log.ts";
import { DriveOwners, type OwnerIdentity } from "#store/storage/slot/drive-owners.ts";
import { keyOf, must, put, ROOT, SMALL_LOG, simulatedDisk, tagAt, terms, write } from "../../../sim/one-drive.ts";
import { SimulatedClock, seededRng, timed } from "../../../support/seeded.ts";

const codec = loadCodec();
let seeds = 100;

function nameOf(pid: number): OwnerIdentity {
  return { host: "host", pid, command: "server" };
}
function ownersOf(disk: SharedDisk, pid: number, clock = new SimulatedClock()): DriveOwners {
  return new DriveOwners({ disk, clock, rng: seededRng(++seeds), identity: nameOf(pid) });
}
const unheard = (message: string): never => {
  throw new Error(`said without need: ${message}`);
};

async function openAs(owners: DriveOwners, disk: SharedDisk, clock: SimulatedClock): Promise<LocalDrive> {
  const marked = await owners.mark(ROOT);
  if (marked.kind === "failed") throw new Error(`errno ${marked.errno}`);
  const { guard } = marked;
  if (owners.isTakeover(ROOT)) expect(await detachLog(disk, ROOT)).toBe(0);
  const opened = LocalDrive.open({
    id: "id",
    root: ROOT,
    endpoint: ROOT,
    disk,
    rng: seededRng(++seeds),
    clock,
    log: SMALL_LOG,
    guard,
    warn: () => undefined,
  });
  return must(await opened);
}

test("the kernel's lock: a second owner learns who has the drives, and gets them when the first releases them", async () => {
  const folder = mkdtempSync(join(tmpdir(), "sherd-owners-"));
  const [one, two] = [join(folder, "one"), join(folder, "two")];
  for (const root of [one, two]) mkdirSync(root);
  const disk = new NativePool(codec, { threads: 2, threadsMax: 4 });
  const clock = realClock();
  const make = (pid: number): DriveOwners =>
    new DriveOwners({ disk, clock, rng: seededRng(pid), identity: nameOf(pid) });
  const [first, second] = [make(1), make(2)];
  await first.takeAll([one], 0, unheard);
  expect(await first.mark(one)).toEqual({ kind: "marked", guard: [] });
  expect(second.takeAll([one, two], 0, unheard)).rejects.toThrow(
    /one is in use by sherd server, process 1 on host, since 2/,
  );
  expect({ one: second.isOurs(one), two: second.isOurs(two) }).toEqual({ one: false, two: false });
  const said = Promise.withResolvers<string>();
  const waiting = second.takeAll([one, two], 60_000, said.resolve);
  expect(await said.promise).toContain("waiting up to 60 s");
  await first.releaseAll();
  await waiting;
  expect({ one: second.isOurs(one), two: second.isOurs(two) }).toEqual({ one: true, two: true });
  await second.releaseAll();
  rmSync(folder, { recursive: true });
});

test("without locks: a drive whose mark is renewed has an owner, and another one is taken over", async () => {
  const disk = simulatedDisk();
  const clock = new SimulatedClock();
  const [first, second] = [ownersOf(disk, 1, clock), ownersOf(disk, 2, clock)];
  await timed(clock, first.takeAll([ROOT], 0, unheard));
  await timed(clock, first.mark(ROOT), 50);
  const refused = second.takeAll([ROOT], 0, unheard).then(
    () => "taken",
    (error: Error) => error.message,
  );
  expect((await timed(clock, refused, 50)).value).toContain("/drive is in use by sherd server, process 1 on host");
  // The first one's machine dies: nothing renews its mark.
  const later = new SimulatedClock();
  const third = ownersOf(disk, 3, later);
  await timed(later, third.takeAll([ROOT], 0, unheard), 50);
  expect({ isOurs: third.isOurs(ROOT), isTakeover: third.isTakeover(ROOT) }).toEqual({
    isOurs: true,
    isTakeover: true,
  });
});

test("without locks: an owner that wakes up after a takeover acknowledges and changes nothing, and learns of it", async () => {
  const disk = simulatedDisk();
  const [sleeping, clock] = [new SimulatedClock(), new SimulatedClock()];
  const first = ownersOf(disk, 1, sleeping);
  await timed(sleeping, first.takeAll([ROOT], 0, unheard));
  const before = (await timed(sleeping, openAs(first, disk, sleeping), 50)).value;
  must(await before.makeBucket("bucket"));
  await write(before, "kept", 10n, "one");

  const second = ownersOf(disk, 2, clock);
  await timed(clock, second.takeAll([ROOT], 0, unheard), 50);
  const after = (await timed(clock, openAs(second, disk, clock), 50)).value;
  expect(await tagAt(after, "kept")).toBe("one");
  expect(must(await after.commit(keyOf("kept"), put(30n, "two"), terms(30n, [10n]))).accepted).toBe(true);
  must(await after.settle(keyOf("kept"), 30n));

  const late = await before.commit(keyOf("late"), put(20n, "late"), terms(20n));
  expect(late.ok).toBe(false);
  expect(await before.flush()).toBe(false);
  await sleeping.advance(5_000);
  expect(await first.lost).toContain("/drive is in use by sherd server, process 2 on host");
  await before.close();
  await first.releaseAll();

  // Late writes of the first owner harm neither the data nor the next start.
  expect({ kept: await tagAt(after, "kept"), late: await tagAt(after, "late") }).toEqual({ kept: "two", late: null });
  const third = ownersOf(disk, 3, clock);
  clock.advance(0).catch(() => undefined);
  await second.releaseAll();
  await timed(clock, third.takeAll([ROOT], 0, unheard), 50);
  const again = (await timed(clock, openAs(third, disk, clock), 50)).value;
  expect({ kept: await tagAt(again, "kept"), late: await tagAt(again, "late") }).toEqual({ kept: "two", late: null });
});

test("a hung drive is waited for once, and not owned", async () => {
  const clock = new SimulatedClock();
  const lane = { ended: 0, run: () => new Promise<never>(() => undefined) };
  const owners = ownersOf({ ...lane, lane: () => lane }, 1, clock);
  const { ms } = await timed(clock, owners.takeAll([ROOT], 0, unheard), 1_000);
  expect([ms < 1.5 * SILENT_MS, owners.isUnresponsive(ROOT), owners.isOurs(ROOT)]).toEqual([true, true, false]);
});
