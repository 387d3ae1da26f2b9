/** Two releases on one connection: the version that they agree on, and what each does with what it does not know. */
import { describe, expect, test } from "bun:test";
import { NodeSamples, type Samplers } from "#api/admin/diagnostics/node-samples.ts";
import { BUILD } from "#app/config/version.ts";
import { good } from "#base/core/fan-out.ts";
import { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { NO_PEERS } from "#base/core/peers.ts";
import { encodeMessage } from "#base/core/rpc-topic.ts";
import { CallClient, type CallRequest } from "#store/cluster/call-client.ts";
import { DriveService } from "#store/cluster/drive-service.ts";
import { PeerHandlers } from "#store/cluster/peer-handlers.ts";
import { type ClusterKeys, proved } from "#store/cluster/proof.ts";
import { PLAIN_CALLS } from "#store/cluster/wire/call-shapes.ts";
import { commitResponse } from "#store/cluster/wire/commit-shapes.ts";
import { FRAME } from "#store/cluster/wire/frame.ts";
import { FrameWriter } from "#store/cluster/wire/frame-writer.ts";
import { count, record, since, text } from "#store/cluster/wire/shape.ts";
import { voteOfError } from "#store/erasure/protocol/tally.ts";
import { type Drive, DriveError, type DriveOutcome } from "#store/storage/drive/drive.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { must, stillClock } from "../../drive-contract/drive-makers.ts";
import { MemoryConnection } from "./memory-connection.ts";
import { peerOptions } from "./peer-options.ts";

const KEYS: ClusterKeys = [{ bytes: new Uint8Array(32), isOfRoot: false }];
const LINK = { clock: { ...stillClock(), yieldNow: () => Promise.resolve() }, spareBuffers: new SpareBuffers() };
const BULK = new Uint8Array(100_000);

type Value = string | number | readonly Value[];

function writeAll(to: MsgpackWriter, values: readonly Value[]): void {
  for (const value of values) {
    if (typeof value === "string") to.str(value);
    else if (typeof value === "number") to.uint(value);
    else {
      to.arrayHeader(value.length);
      writeAll(to, value);
    }
  }
}

function callOf(number: number, ...values: Value[]): CallRequest<unknown> {
  return { number, name: "call", isTimed: false, write: (to) => writeAll(to, values), read: () => null };
}

const codeOf = (outcome: DriveOutcome<unknown>): string => (outcome.ok ? "ok" : outcome.error.code);

/** Sends frames beside those of the connection's user. */
function inject(
  connection: MemoryConnection,
  head: { kind: number; id?: number; number?: number },
  values: Value[],
  bulk?: Uint8Array,
): void {
  const fields = new MsgpackWriter();
  writeAll(fields, values);
  new FrameWriter(connection, (run) => run()).send({ id: 0, number: 0, drive: 0, place: 0, ...head }, fields, bulk);
}

describe("the handshake", () => {
  type Range = readonly [lowest: number, highest: number];

  /** Returns the version or the error of each end. */
  async function agree(
    ranges: readonly [Range, Range],
    pair = MemoryConnection.pair(),
    keys = KEYS,
  ): Promise<unknown[]> {
    const ends = (["dialler", "acceptor"] as const).map((role, i) => {
      const [lowest, highest] = ranges[i] as Range;
      const build = { ...BUILD, version: `${i + 1}.0`, commit: role, wire: { lowest, highest } };
      const options = {
        ...peerOptions(i === 0 ? keys : KEYS),
        build,
        role,
        binding: new Uint8Array(0),
        forged: () => undefined,
      };
      return proved(pair[i] as MemoryConnection, options);
    });
    return (await Promise.all(ends)).map((end) => (end.ok ? end.value.wireVersion : end.error.message));
  }

  test("agrees on the highest common version", async () => {
    expect(
      await agree([
        [10, 10],
        [10, 11],
      ]),
    ).toEqual([10, 10]);
    expect(
      await agree([
        [11, 300],
        [10, 12],
      ]),
    ).toEqual([12, 12]);
  });

  test("without a common version, tells each end both ranges and builds", async () => {
    expect(
      await agree([
        [10, 10],
        [11, 12],
      ]),
    ).toEqual([
      "no common wire version: it speaks 11-12 (2.0, commit acceptor), this node 10 (1.0, commit dialler)",
      "no common wire version: it speaks 10 (1.0, commit dialler), this node 11-12 (2.0, commit acceptor)",
    ]);
  });

  test("tells no build to a peer without the secret", async () => {
    const pair = MemoryConnection.pair();
    const ends = await agree(
      [
        [10, 10],
        [11, 12],
      ],
      pair,
      [{ bytes: new Uint8Array(32).fill(1), isOfRoot: false }],
    );
    expect([...ends, pair[1].writes]).toEqual(["cluster secret mismatch", "cluster secret mismatch", 1]);
  });

  test.each([0, 1] as const)("fails if the range of end %d is lowered on its way", async (end) => {
    const pair = MemoryConnection.pair();
    const write = pair[end].write.bind(pair[end]);
    const highestAt = 11;
    pair[end].write = (bytes) =>
      write(pair[end].writes === 0 ? Uint8Array.from(bytes).fill(10, highestAt, highestAt + 1) : bytes);

    expect(
      await agree(
        [
          [10, 11],
          [10, 11],
        ],
        pair,
      ),
    ).toEqual(["cluster secret mismatch", "cluster secret mismatch"]);
  });
});

test("a member with `since` is sent and read only from its version on", () => {
  const older = record<{ name: string }>({ name: text });
  const newer = record<{ name: string; size: number }>({ name: text, size: since(11, count, 0) });
  const bytesAt = (version: number, shape: typeof older): Uint8Array => {
    const to = new MsgpackWriter(16, version);
    shape.write(to, { name: "a", size: 5 } as { name: string });
    return to.finish();
  };
  const readAt = (version: number, shape: typeof older, bytes: Uint8Array): unknown =>
    shape.read(new MsgpackReader(bytes, 0, bytes.length, version));

  expect(bytesAt(10, newer)).toEqual(bytesAt(10, older));
  expect(readAt(10, newer, bytesAt(10, older))).toEqual({ name: "a", size: 0 });
  expect(readAt(11, newer, bytesAt(11, newer))).toEqual({ name: "a", size: 5 });
  expect(readAt(10, older, bytesAt(11, newer))).toEqual({ name: "a" });
});

test("a kind of queue that only the peer knows costs neither the queue nor the rest of its report", async () => {
  const queue = { kind: "later", target: "", length: 1, ageMs: 1, failure: null, stalledMs: 1, field: "later" };
  const request = () => Promise.resolve(good(encodeMessage({ stuckQueues: [queue], faults: [] })));
  const peers = { ...NO_PEERS, others: [{ name: "peer", number: 1, isConnected: true, request }] };
  const samples = new NodeSamples(peers, LINK.clock, {
    stuckQueues: () => [],
    faults: () => [],
  } as unknown as Samplers);

  const sampled = await samples.collect("own", ["stuckQueues", "faults"]);
  expect(sampled.get("peer")).toMatchObject({ stuckQueues: [{ kind: "unknown" }], faults: [] });
});

describe("a service", () => {
  async function connected(wireVersion = 10) {
    const seen: string[] = [];
    const see = (name: string) => (): Promise<DriveOutcome<void>> => {
      seen.push(name);
      return Promise.resolve(good(undefined));
    };
    const drive = {
      id: "id",
      endpoint: "/d",
      state: "ok",
      local: null,
      unstage: see("unstage"),
      commit: see("commit"),
    } as unknown as Drive;

    const [dialled, accepted] = MemoryConnection.pair();
    new DriveService(accepted, { ...LINK, wireVersion, self: { drives: [drive], handlers: new PeerHandlers() } });
    const client = new CallClient(dialled, { ...LINK, wireVersion });
    must(await client.hello);
    return { client, dialled, seen };
  }

  const KNOWN = callOf(PLAIN_CALLS.unstage.number, "op");
  const COMMIT = PLAIN_CALLS.commit.number;

  test.each<[string, CallRequest<unknown>]>([
    ["call", callOf(99, "x")],
    ["call with a payload", { ...callOf(99, "x"), bulk: BULK }],
    ["argument", callOf(PLAIN_CALLS.unstage.number, "op", "only if")],
    ["kind of change", callOf(COMMIT, "bucket", "key", 99)],
    ["kind of data", { ...callOf(COMMIT, "bucket", "key", 0, "null", "", 99), bulk: BULK }],
    ["topic", { ...callOf(255), kind: FRAME.request, write: (to) => to.raw(Uint8Array.of(0xa0, 0xc4, 0)) }],
  ])("refuses an unknown %s, and serves the rest of its batch", async (_, unknown) => {
    const { client, seen } = await connected();
    const outcomes = await Promise.all([KNOWN, unknown, KNOWN].map((call) => client.call(call)));

    expect(outcomes.map(codeOf)).toEqual(["ok", "Unsupported", "ok"]);
    expect([seen, client.stateOf(0)]).toEqual([["unstage", "unstage"], "ok"]);
  });

  test("drops an unknown frame, and answers a ping that has grown", async () => {
    const { client, dialled } = await connected();
    inject(dialled, { kind: 99 }, ["x"], BULK);
    inject(dialled, { kind: FRAME.ping }, ["x"]);

    expect(codeOf(await client.call(KNOWN))).toBe("ok");
  });

  test("is not sent a call that the connection's version lacks", async () => {
    const [older, newer] = [await connected(10), await connected(11)];
    const outcomes = await Promise.all([older, newer].map(({ client }) => client.call({ ...KNOWN, since: 11 })));

    expect([outcomes.map(codeOf), older.dialled.writes]).toEqual([["Unsupported", "ok"], 0]);
    expect(voteOfError(new DriveError("Unsupported", ""))).toBe("untouched");
  });

  test("and its client give the connection's version to shapes", async () => {
    const { client } = await connected(11);
    const versions: number[] = [];
    const write = (to: MsgpackWriter): void => {
      versions.push(to.version);
      KNOWN.write(to);
    };

    await client.call({ ...KNOWN, write, read: ({ fields }) => versions.push(fields.version) });
    expect(versions).toEqual([11, 11]);
  });
});

describe("a client", () => {
  function connected(): { readonly client: CallClient; readonly peer: MemoryConnection } {
    const [dialled, peer] = MemoryConnection.pair();
    return { client: new CallClient(dialled, LINK), peer };
  }

  test.each<[string, number, Value[]]>([
    ["error code", FRAME.refusal, ["words", ["details of another form"]]],
    ["reason of a refused commit", FRAME.response, [99, 1]],
  ])("takes an unknown %s for an unknown outcome", async (_, kind, values) => {
    const { client, peer } = connected();
    const call = client.call({ ...callOf(2), read: ({ fields }) => commitResponse.read(fields) });
    inject(peer, { kind, id: 1, number: 99 }, values);

    const outcome = await call;
    expect([outcome.ok || voteOfError(outcome.error), client.isOpen]).toEqual(["unknown", true]);
  });

  test.each<[string, Value[], string[]]>([
    ["more members", [[0], 5, [2], ["x"]], ["ok", "stalled"]],
    ["unknown words", [[99], 5, [99]], ["suspect", "slow"]],
  ])("drops an unknown frame, and reads a heartbeat with %s", async (_, heartbeat, expected) => {
    const { client, peer } = connected();
    inject(peer, { kind: 99 }, ["x"], BULK);
    inject(peer, { kind: FRAME.pong }, [heartbeat]);

    await waitFor("the heartbeat", () => client.stateOf(0) !== "faulty");
    expect([client.stateOf(0), client.progressOf(0)] as string[]).toEqual(expected);
  });
});
