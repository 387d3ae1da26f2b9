/**
 * Downloads by flows (`erasure/shards/flow-range.ts`): which ranges they move, how the plain reader takes over at a
 * fault and hands back, and that they leave nothing open.
 */
import { expect, spyOn, test } from "bun:test";
import { HASH_BYTES } from "#base/codec/bitrot.ts";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { messageOf } from "#base/core/message-of.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import { type Download, NOTHING_SENT } from "#store/storage/drive/flows.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { SimulatedClock, seededRng, timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import type { SimulatedFlows } from "../simulated-flows.ts";
import { DRIVES, getBytes, putBytes, simulatedStore } from "../simulated-store.ts";

const codec = loadCodec();
const MIB = 1024 * 1024;
const BLOCKS = 12;
const BODY = Buffer.from(seededRng(1).fill(new Uint8Array(BLOCKS * MIB - 1_001)));
const FRAME_BYTES = HASH_BYTES + MIB / 2;
const KEY = { bucket: "bucket", path: "key" };
/** A hung drive is noticed after the read timeout, and two polls of the flow. */
const ONCE_MS = 1.25 * WAIT_MS.read + 50;
const FAILING: Download = {
  slice: () => Promise.resolve({ sent: NOTHING_SENT, unsent: new Uint8Array(0), hasFailed: true }),
  awaited: null,
  abandon: () => null,
  close: () => undefined,
};

/** A set of 2 + 2 with one object. `files`: its shard files, in the order of the shards. */
async function scene() {
  const clock = new SimulatedClock();
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(1) });
  await store.pools.makeBucket("bucket");
  await timed(clock, putBytes(store.pools, KEY.path, BODY));
  for (const drive of store.drives) await timed(clock, present(drive, "a drive").flush());

  const order = store.set.distribution(KEY);
  const files = DRIVES.map((_, shard) => {
    const folder = `${DRIVES[order.indexOf(shard + 1)]}/bucket/key`;
    return `${folder}/${disk.tree(folder).find((name) => name.endsWith("/part.1"))}`;
  }) as [string, string, string, string];

  const flows = store.set.resources.flows as SimulatedFlows;
  return { ...store, clock, disk, files, flows, downloads: spyOn(flows, "download") };
}
type Scene = Awaited<ReturnType<typeof scene>>;

/**
 * For each flow so far, its first block and its shards: "5: 1,2". A read knows only the data shards at first. When one
 * fails, it locates the others and begins again at that block.
 */
function plansOf({ downloads }: Scene): string[] {
  return downloads.mock.calls.map(([{ from, sources }]) => `${from / MIB}: ${sources.map(({ shard }) => shard)}`);
}

async function stream({ pools }: Scene, sink: ByteSink, offset = 0, length = BODY.length): Promise<void> {
  await using reader = await pools.openVersion(KEY.bucket, KEY.path);
  await present(reader, "the object").stream(sink, offset, length);
}

/** Returns how long the read took. */
async function expectRead(at: Scene, offset = 0, length = BODY.length): Promise<number> {
  const chunks: Buffer[] = [];
  const write = (bytes: Uint8Array): Promise<void> => Promise.resolve(void chunks.push(Buffer.from(bytes)));
  const { ms } = await timed(at.clock, stream(at, { write }, offset, length), 5);

  const isSame = Buffer.concat(chunks).equals(BODY.subarray(offset, offset + length));
  expect({ offset, length, isSame }).toEqual({ offset, length, isSame: true });
  return ms;
}

async function expectAllBack({ clock, flows, set }: Scene): Promise<void> {
  await clock.advance(1_000);
  const { lentBytes, strayBytes } = set.resources.readBlocks;
  expect({ open: flows.open, lentBytes, strayBytes }).toEqual({ open: 0, lentBytes: 0, strayBytes: 0 });
}

function reportsOf({ damage }: Scene): string[] {
  return [...new Set(damage.map(({ path, why }) => `${path}: ${why}`))];
}

test("a large read is one flow over the data shards, wherever it begins and ends", async () => {
  const at = await scene();
  await expectRead(at);
  expect(plansOf(at)).toEqual(["0: 0,1"]);

  await expectRead(at, MIB - 1, 7 * MIB);
  await expectRead(at, 2 * MIB + 7, MIB - 100);
  await expectRead(at, BODY.length - 4 * MIB, 4 * MIB);
  expect([at.flows.started, at.damage]).toEqual([4, []]);
  await expectAllBack(at);
});

test("short ranges and small objects use no flow", async () => {
  const at = await scene();
  await expectRead(at, 0, 1);
  await expectRead(at, 3 * MIB, MIB / 2);
  await expectRead(at, MIB - 200_000, 400_000);

  const small = BODY.subarray(0, 200_000);
  await timed(at.clock, putBytes(at.pools, "small", small));
  expect((await timed(at.clock, getBytes(at.pools, "small"))).value?.equals(small)).toBe(true);
  expect(at.flows.started).toBe(0);
});

test.each([
  ["is slow", (at: Scene) => () => at.clock.sleep(WAIT_MS.read / 4)],
  ["hangs", () => "hang" as const],
])("a sink that throws while a slice reads ahead and %s leaves nothing open", async (_, effectOf) => {
  const at = await scene();
  const lift = at.disk.fail({ prefix: at.files[0], ops: [Op.readFrame], effect: effectOf(at), skip: 1 });
  const { readBlocks } = at.set.resources;
  let lentBytes = 0;
  const write = (): Promise<void> => {
    lentBytes = readBlocks.lentBytes;
    return Promise.reject(new Error("the client has left"));
  };

  const { value } = await timed(at.clock, stream(at, { write }).catch(messageOf), 5);
  expect([value, at.flows.started, at.flows.open, readBlocks.lentBytes]).toEqual(["the client has left", 1, 0, 0]);
  expect(lentBytes).toBeGreaterThan(2 * MIB);

  lift();
  await expectAllBack(at);
});

test.each<[string, (at: Scene) => unknown]>([
  ["corrupt", ({ disk, files }) => disk.damage(files[0], 6 * FRAME_BYTES + 100)],
  ["cut off", ({ disk, files }) => disk.cut(files[0], 6 * FRAME_BYTES)],
  ["missing", ({ disk, files }) => disk.fail({ prefix: files[0], ops: [Op.open], effect: Errno.ENOENT, skip: 6 })],
])("a shard that is %s in the middle is reported, and a flow moves the rest without it", async (_, harm) => {
  const at = await scene();
  harm(at);

  expect(await expectRead(at)).toBeLessThan(WAIT_MS.read);
  expect([plansOf(at), reportsOf(at)]).toEqual([["0: 0,1", "6: 1,2"], ["key: shard"]]);
  await expectAllBack(at);
});

test("a shard that hangs in the middle is waited for once and not reported, and keeps the slice's memory", async () => {
  const at = await scene();
  const { readBlocks } = at.set.resources;
  const lift = at.disk.fail({ prefix: at.files[0], ops: [Op.readFrame], effect: "hang", skip: 5 });

  const ms = await expectRead(at);
  expect(ms >= WAIT_MS.read && ms <= ONCE_MS ? true : ms).toBe(true);
  expect(plansOf(at)).toEqual(["0: 0,1", "5: 1,2"]);
  expect([at.flows.open, readBlocks.lentBytes, readBlocks.strayBytes > 0]).toEqual([0, 0, true]);

  expect(await expectRead(at)).toBeLessThan(WAIT_MS.read);
  expect(plansOf(at).at(-1)).toBe("0: 1,2");

  lift();
  await expectAllBack(at);
  await expectRead(at);
  expect([plansOf(at).at(-1), at.damage]).toEqual(["0: 0,1", []]);
});

test("a shard that is slow within the timeout stays in its flow", async () => {
  const at = await scene();
  at.disk.fail({ prefix: at.files[0], ops: [Op.readFrame], effect: () => at.clock.sleep(WAIT_MS.read / 2), skip: 6 });

  await expectRead(at);
  expect([plansOf(at), at.damage]).toEqual([["0: 0,1"], []]);
  await expectAllBack(at);
});

test("flows that wait for more drives than the parity can replace are under load, and none is abandoned", async () => {
  const at = await scene();
  const { clock, pools } = at;
  const keys = [..."abcdef"];
  const body = BODY.subarray(0, 2 * MIB);
  for (const key of keys) await timed(clock, putBytes(pools, key, body));
  for (const prefix of DRIVES)
    at.disk.fail({ prefix, ops: [Op.readFrame], effect: () => clock.sleep(3 * WAIT_MS.read) });

  const { value } = await timed(clock, Promise.all(keys.map((key) => getBytes(pools, key))), 25);
  expect(value.every((bytes) => bytes?.equals(body))).toBe(true);
  expect(plansOf(at)).toEqual(keys.map(() => "0: 0,1"));
  expect(at.set.resources.readBlocks.lendings).toBe(2 * keys.length);
  await expectAllBack(at);
});

test("two shards that are damaged in different blocks are left out one after the other", async () => {
  const at = await scene();
  at.disk.damage(at.files[0], 2 * FRAME_BYTES + 100);
  at.disk.damage(at.files[1], 6 * FRAME_BYTES + 100);

  await expectRead(at);
  expect([plansOf(at), reportsOf(at)]).toEqual([["0: 0,1", "2: 1,2", "7: 2,3"], ["key: shard"]]);
  await expectAllBack(at);
});

test("an object is read while each block has enough shards, even if no shard is whole", async () => {
  const at = await scene();
  for (const [shard, file] of at.files.entries()) at.disk.damage(file, (1 + 3 * shard) * FRAME_BYTES + 100);

  await expectRead(at);
  await expectAllBack(at);
});

test("a block with too few shards ends the read with an error, after the right bytes", async () => {
  const at = await scene();
  for (const file of at.files.slice(0, 3)) at.disk.damage(file, 3 * FRAME_BYTES + 100);

  const chunks: Buffer[] = [];
  const write = (bytes: Uint8Array): Promise<void> => Promise.resolve(void chunks.push(Buffer.from(bytes)));
  const failing = stream(at, { write }).catch((error: unknown) => error);
  expect((await timed(at.clock, failing, 5)).value).toBeInstanceOf(QuorumError);
  expect(Buffer.concat(chunks).equals(BODY.subarray(0, 3 * MIB))).toBe(true);
  await expectAllBack(at);
});

test.each([
  ["fail", FAILING],
  ["cannot start", null],
])("flows that %s are tried less and less often, and the plain reader moves the bytes", async (_, download) => {
  const at = await scene();
  at.downloads.mockImplementation(() => download as Download);

  await expectRead(at);
  expect([plansOf(at), at.damage]).toEqual([["0: 0,1", "1: 0,1", "3: 0,1", "7: 0,1"], []]);
  await expectAllBack(at);
});
