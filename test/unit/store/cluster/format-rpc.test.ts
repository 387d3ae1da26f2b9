/** The RPCs by which a node reports the formats of its drives to a peer. */
import { expect, test } from "bun:test";
import { NO_PEERS, type Peers } from "#base/core/peers.ts";
import { type DrivePosition, RemotePosition, serveFormatRpcs } from "#store/cluster/format-rpc.ts";
import { PeerHandlers } from "#store/cluster/peer-handlers.ts";
import type { PeerNode } from "#store/cluster/peer-node.ts";
import { type DriveFormat, type FormatReading, freshFormats } from "#store/storage/slot/format.ts";
import { seededRng } from "../../../support/seeded.ts";

const rng = seededRng(1);
const [FORMAT] = freshFormats(rng.uuid(), 1, 4, () => rng.uuid()) as [DriveFormat];
const CLOCK = { yieldNow: () => Promise.resolve() };

test("each reading arrives as it was made, and so does a format that is to be written", async () => {
  const answers = new PeerHandlers();
  const readings: readonly FormatReading[] = [
    { kind: "format", format: FORMAT },
    { kind: "unformatted" },
    { kind: "offline" },
    { kind: "corrupt", reason: "it is not JSON" },
    { kind: "format", format: FORMAT, isRebuilding: true },
  ];
  const asked: unknown[] = [];
  serveFormatRpcs(
    { ...NO_PEERS, handle: (topic, handler) => answers.set(topic, handler) },
    {
      readFormat: ({ position }: DrivePosition) => Promise.resolve(readings[position] as FormatReading),
      prepareFormat: (at, format) => {
        asked.push({ ...at }, format);
        return Promise.resolve(at.position === 0 ? "it is full" : null);
      },
    },
    CLOCK,
  );
  const node = {
    request: (topic: number, request: Uint8Array) => answers.handle(topic, request, "n1:9000"),
  } as unknown as PeerNode;
  const places = readings.map((_, position) => new RemotePosition(node, { pool: 2, position, endpoint: "/d" }));
  expect(await Promise.all(places.map((place) => place.readFormat()))).toEqual([...readings]);
  expect(await places[0]?.prepareFormat(FORMAT)).toBe("it is full");
  expect(await places[1]?.prepareFormat(FORMAT)).toBeNull();
  expect(asked).toEqual([{ pool: 2, position: 0 }, FORMAT, { pool: 2, position: 1 }, FORMAT]);
});

test("hundreds of nodes share one read of a format, and get only what differs from their own", async () => {
  const [own, asked] = freshFormats(rng.uuid(), 16, 16, () => rng.uuid()) as [DriveFormat, DriveFormat];
  const handlers = new PeerHandlers();
  let reads = 0;
  const readFormat = (): Promise<FormatReading> => {
    reads++;
    return Promise.resolve({ kind: "format", format: structuredClone(asked) });
  };
  const peers: Peers = { ...NO_PEERS, handle: (topic, handler) => handlers.set(topic, handler) };
  serveFormatRpcs(peers, { readFormat, prepareFormat: () => Promise.resolve(null) }, CLOCK);

  const node = { request: (topic: number, request: Uint8Array) => handlers.handle(topic, request, "") } as PeerNode;
  const read = (known: DriveFormat): Promise<FormatReading> =>
    new RemotePosition(node, { pool: 0, position: 1, endpoint: "/d", known }).readFormat();
  const readings = await Promise.all(Array.from({ length: 200 }, () => read(own)));
  expect(reads).toBe(1);
  expect(readings.every((one) => one.kind === "format" && one.format.sets === own.sets)).toBe(true);
  expect(readings[0]).toEqual({ kind: "format", format: asked });

  const others = [
    { ...own, deploymentId: FORMAT.deploymentId },
    { ...own, sets: own.sets.toReversed() },
  ];
  for (const other of others) expect(await read(other)).toEqual({ kind: "format", format: asked });
  expect(reads).toBe(3);
});

test("a node that does not respond has no drives, and one that responds with garbage has damaged ones", async () => {
  const of = (request: () => Promise<unknown>): RemotePosition =>
    new RemotePosition({ request } as unknown as PeerNode, { pool: 0, position: 0, endpoint: "/d" });
  const offline = of(() => Promise.resolve({ ok: false, error: new Error("no connection") }));
  expect([await offline.readFormat(), await offline.prepareFormat(FORMAT)]).toEqual([
    { kind: "offline" },
    "no connection",
  ]);
  const nonsense = of(() => Promise.resolve({ ok: true, value: new Uint8Array([1, 2, 3]) }));
  expect((await nonsense.readFormat()).kind).toBe("corrupt");
});
