/** LinkWriter: which writes go over a link, under which lease, and which are left to an RPC (null). */
import { expect, test } from "bun:test";
import { bad, good } from "#base/core/fan-out.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { Errno } from "#base/sys/disk.ts";
import { LinkWriter } from "#store/cluster/flows/link-writer.ts";
import { DriveError, type DriveOutcome, type DriveState } from "#store/storage/drive/drive.ts";
import { stagePath } from "#store/storage/drive/paths.ts";
import { LINK_MEMORY_BYTES } from "#store/storage/drive/shard-access.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { turns } from "../../../support/seeded.ts";
import { type FakeLink, FakePeer } from "./fake-links.ts";

const MIB = 1024 * 1024;
const BLOCK = new Uint8Array(MIB);
const FILE = { op: "op", dataDir: "data", part: 3 };
const WRITTEN = good(undefined);

class FakeDrive {
  state: DriveState = "ok";
  /** The bytes of each lease that was asked for. */
  readonly leases: number[] = [];
  answer: DriveOutcome<boolean> = good(true);

  leaseSpace(_op: string, _dataDir: string, bytes: number): Promise<DriveOutcome<boolean>> {
    this.leases.push(bytes);
    return Promise.resolve(this.answer);
  }
}

async function setUp(kind: "whole" | "append", linkCount = 1, slotCount = 2) {
  const peer = new FakePeer();
  const links = await peer.idleLinks(linkCount);
  const drive = new FakeDrive();
  const slots = new Semaphore(slotCount);
  const newWriter = (): LinkWriter => new LinkWriter({ drive, number: 5, links: peer.links, slots }, FILE, kind);
  return { peer, links, link: links[0] as FakeLink, drive, slots, newWriter, writer: newWriter() };
}

test("a whole file is created under a lease of its size", async () => {
  const { writer, link, drive } = await setUp("whole");
  expect(await writer.write(BLOCK, 0)).toEqual(WRITTEN);

  const path = `${stagePath(FILE.op, FILE.dataDir)}/part.3`;
  expect(link.writes).toEqual([{ drive: 5, path, bytes: BLOCK, offset: 0, creates: true }]);
  expect(drive.leases).toEqual([MIB]);
});

test("appends create nothing, and share a lease until it is used up", async () => {
  const { writer, link, drive } = await setUp("append");

  for (let block = 0; block < 9; block++) {
    expect(await writer.write(BLOCK, block * MIB)).toEqual(WRITTEN);
    expect(link.writes.at(-1)).toMatchObject({ offset: block * MIB, creates: false });
    expect(drive.leases).toEqual(block < 8 ? [8 * MIB] : [8 * MIB, 8 * MIB]);
  }
});

test("a lease is renewed long before the drive lets it lapse", async () => {
  const { writer, peer, drive } = await setUp("append");

  for (let block = 0; block < 3; block++) {
    expect(await writer.write(BLOCK, block * MIB)).toEqual(WRITTEN);
    await peer.clock.advance(WAIT_MS.call / 5);
  }
  expect(drive.leases.length).toBe(2);
});

test.each([
  ["append", 64 * 1024 - 1],
  ["whole", 256 * 1024 - 1],
  ["whole", LINK_MEMORY_BYTES + 1],
] as const)("%s of %d bytes is left to an RPC", async (kind, bytes) => {
  const { writer, link, drive } = await setUp(kind);
  expect([await writer.write(new Uint8Array(bytes), 0), link.writes, drive.leases]).toEqual([null, [], []]);
});

test("without an idle link the write is left to an RPC, and the next one finds a link", async () => {
  const { writer, peer, drive } = await setUp("append", 0);
  expect([await writer.write(BLOCK, 0), drive.leases]).toEqual([null, []]);

  await peer.acceptDials();
  expect(await writer.write(BLOCK, MIB)).toEqual(WRITTEN);
});

test("a drive that is not ok gets no write over a link", async () => {
  const { writer, link, drive } = await setUp("append");
  drive.state = "faulty";
  expect([await writer.write(BLOCK, 0), link.writes]).toEqual([null, []]);
});

test("after a refused lease the whole file goes by RPC, where the drive counts each write", async () => {
  const { writer, link, drive, peer } = await setUp("append");
  drive.answer = good(false);
  expect(await writer.write(BLOCK, 0)).toBeNull();

  drive.answer = good(true);
  expect([await writer.write(BLOCK, MIB), drive.leases.length, link.writes]).toEqual([null, 1, []]);
  expect(peer.links.take()).toBe(link);
});

test("the error of a lease is that of the write", async () => {
  const { writer, link, drive, peer } = await setUp("append");
  const failure = bad(new DriveError("Io", "broken"));
  drive.answer = failure;

  expect([await writer.write(BLOCK, 0), link.writes]).toEqual([failure, []]);
  expect(peer.links.take()).toBe(link);
});

test("without a free thread the write is left to an RPC, and the link is kept", async () => {
  const { writer, link, peer } = await setUp("append");
  link.answer = () => null;

  expect(await writer.write(BLOCK, 0)).toBeNull();
  expect(peer.links.take()).toBe(link);
});

test.each([Errno.EIO, Errno.ETIMEDOUT])("a write that fails with errno %d is left to an RPC", async (errno) => {
  const { writer, link, slots } = await setUp("append");
  link.answer = () => Promise.resolve(errno);

  expect([await writer.write(BLOCK, 0), link.state, slots.inUse]).toEqual([null, "closed", 0]);
});

test("writes that have waited long for a slot go by RPC, so that the drive's circuit breaker sees them", async () => {
  const { newWriter, links, peer } = await setUp("append", 3);
  const hanging = Promise.withResolvers<number>();
  for (const link of links) link.answer = () => hanging.promise;

  const writes = Array.from({ length: 5 }, () => newWriter().write(BLOCK, 0));
  await peer.clock.advance(2 * WAIT_MS.transfer);
  hanging.resolve(Errno.ETIMEDOUT);

  expect(await Promise.all(writes)).toEqual(writes.map(() => null));
  expect(links.flatMap((link) => link.writes).length).toBe(2);
});

test("a drive that hangs keeps no more links than it has slots", async () => {
  const { newWriter, links, peer } = await setUp("append", 3);
  const hanging = Promise.withResolvers<number>();
  for (const link of links) link.answer = () => hanging.promise;

  const writes = Array.from({ length: 5 }, () => newWriter().write(BLOCK, 0));
  await turns();
  expect([links.flatMap((link) => link.writes).length, peer.dialling]).toEqual([2, 0]);

  hanging.resolve(0);
  expect(await Promise.all(writes)).toEqual(writes.map(() => WRITTEN));
});

test("overlapping appends share a lease, and ask ahead for the next, which covers those in flight", async () => {
  const { writer, links, drive } = await setUp("append", 5, 5);
  const written = Promise.withResolvers<number>();
  for (const link of links) link.answer = () => written.promise;

  const writes = Array.from({ length: 5 }, (_, block) => writer.write(BLOCK, block * MIB));
  await turns();
  expect([links.flatMap((link) => link.writes).length, drive.leases]).toEqual([5, [8 * MIB, 13 * MIB]]);

  written.resolve(0);
  expect(await Promise.all(writes)).toEqual(writes.map(() => WRITTEN));
});

test("no request for a lease outlasts the writes, so none can follow the commit", async () => {
  const { writer, drive } = await setUp("append", 5, 5);
  const writes = Promise.all(Array.from({ length: 5 }, (_, block) => writer.write(BLOCK, block * MIB)));

  const next = Promise.withResolvers<DriveOutcome<boolean>>();
  drive.leaseSpace = () => next.promise;
  await turns();
  expect(Bun.peek.status(writes)).toBe("pending");

  next.resolve(good(true));
  expect(await writes).toEqual(new Array(5).fill(WRITTEN));
});

test("appends that overlap beyond their lease are left to RPCs", async () => {
  const { writer, links, drive } = await setUp("append", 10, 10);
  const writes = Array.from({ length: 10 }, (_, block) => writer.write(BLOCK, block * MIB));

  drive.answer = good(false);
  const byRpc = (await Promise.all(writes)).filter((outcome) => outcome === null);
  expect([links.flatMap((link) => link.writes).length, byRpc.length]).toEqual([8, 2]);
});
