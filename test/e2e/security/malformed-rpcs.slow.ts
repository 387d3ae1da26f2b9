/**
 * T14, T16: a peer that has the cluster's secret sends every drive call and every RPC with invalid values. No node
 * crashes, no file outside of the drives is touched, and the node restarts from what it was made to store.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { z } from "zod";
import { PEER_TOPIC } from "#base/core/peers.ts";
import { decodeMessage, encodeMessage } from "#base/core/rpc-topic.ts";
import type { CallClient } from "#store/cluster/call-client.ts";
import { clusterKey } from "#store/cluster/proof.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import type { PlainCallName } from "#store/cluster/wire/call-shapes.ts";
import type { Change } from "#store/storage/drive/drive.ts";
import { dialNode } from "../../support/dial-node.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { waitFor } from "../../support/wait-for.ts";
import { put, remove, terms } from "../../unit/drive-contract/changes.ts";
import { EVERY_CALL } from "../../unit/store/cluster/every-call.ts";
import { peerOptions } from "../../unit/store/cluster/peer-options.ts";
import {
  type Call,
  D1,
  encoded,
  META,
  ODD_NUMBERS,
  ODD_TEXTS,
  type Oddity,
  OUTSIDE,
  odditiesOf,
  otherCalls,
  plainCall,
} from "./malformed-rpcs.ts";

const SECRET = "the secret of the cluster";
const top = mkdtempSync(join(tmpdir(), "sherd-odd-calls-"));
afterAll(() => rmSync(top, { recursive: true, force: true }));
// So deep that no odd path leads out of `top`.
const root = join(top, "1/2/3/4");
const options = peerOptions([await clusterKey(SECRET)]);

/** The short form tries one in so many invalid values. */
const STRIDE = IS_LONG ? 1 : 7;

function sampled<T>(values: readonly T[]): T[] {
  return values.filter((_, i) => i % STRIDE === 0);
}

/** Everything but the drives, with what shows a change, a link or a rename. */
function runtimeOf(folder: string, drives: readonly string[]): string[] {
  return readdirSync(folder).flatMap((name) => {
    const path = join(folder, name);
    if (drives.includes(path)) return [];
    const facts = statSync(path, { bigint: true });
    return [`${path} ${facts.nlink} ${facts.ctimeNs}`, ...(facts.isDirectory() ? runtimeOf(path, drives) : [])];
  });
}

class Attacker {
  private readonly node = new RemoteNode(options);
  private stamp = BigInt(Date.now()) * 1_000_000n;
  /** For the message of a failure. */
  private last = "";

  constructor(private readonly nodes: NodeProcesses) {}

  nextStamp(): bigint {
    return ++this.stamp;
  }

  /** Dials again if the node has closed the connection. Throws if the node has ended. */
  async lane(): Promise<CallClient> {
    const { node, nodes } = this;
    if (node.calls?.isOpen !== true) {
      const dialled = await dialNode(node, { host: nodes.hostOf(1), port: nodes.port, trust: null }, options);
      if (!dialled.ok) {
        const reason = `${dialled.error.message}\n${nodes.node(1).errorText.value}`;
        throw new Error(`the node has ended or hangs after ${this.last}: ${reason}`);
      }
    }
    return node.calls as CallClient;
  }

  /** Sends the call to the first drive of the node. Returns whether it was carried out. */
  async send(call: Call, oddity: Oddity | null = null): Promise<boolean> {
    await this.lane(); // a crash is blamed on the previous call
    if (oddity !== null) this.last = `${call.name}, value ${oddity.at}: ${String(oddity.value).slice(0, 60)}`;
    const { name, number, bulk = null } = call;
    const { fields } = encoded(call, oddity);

    // Too many errors in a row take a drive offline. It would then pass this test without having been tried.
    const { ok } = await waitFor("the drive to be online", async () => {
      const lane = await this.lane();
      const answer = await lane.call({
        name,
        number,
        bulk,
        isTimed: true,
        write: (to) => to.raw(fields),
        read: () => 0,
      });
      return (answer.ok || !answer.error.message.includes("is offline")) && answer;
    });
    return ok;
  }

  /** Returns the response, or null if the node has refused the request or has not responded. */
  async request(topic: number, request: Uint8Array): Promise<Uint8Array | null> {
    const lane = await this.lane();
    this.last = `question ${topic}: ${Buffer.from(request).toString().slice(0, 200)}`;
    const response = await lane.request(topic, { request, from: "\0", isQuick: true });
    return response.ok ? response.value : null;
  }

  close(): void {
    this.node.close();
  }
}

/** Each kind of change goes to a key that has a version. Then the key is removed, which frees what the change named. */
async function sendOddChanges(attacker: Attacker): Promise<void> {
  const entries = { metaUsr: new Map([["a", "b"]]), metaSys: new Map([["a", META]]) };
  const patch = { kind: "patch", versionId: "null", writeStamp: 20n, ...entries } as const;
  const changes: readonly Change[] = [
    put(20n, "tag"),
    put(20n, "tag", { dataDir: D1, data: { kind: "staged", op: "op0" } }),
    put(20n, "tag", { dataDir: D1, data: { kind: "upload", path: "multipart/p/u", keepParts: [1], attempts: [1n] } }),
    { kind: "replace", meta: META, op: "op0", dataDirs: [] },
    { kind: "replace", meta: META, op: "op0", dataDirs: [D1] },
    patch,
    { kind: "patch-versions", patches: [patch, patch] },
    remove(),
  ];
  let keys = 0;
  for (const change of changes)
    for (const oddity of sampled(odditiesOf(plainCall("commit", { bucket: "bucket", path: "k" }, change, terms(1n))))) {
      // Odd names of the key and odd terms need no trial with every kind of change.
      const { types } = encoded(plainCall("commit", { bucket: "bucket", path: "k" }, change, terms(1n)), null);
      if (change !== changes[1] && (oddity.at < 2 || oddity.at >= types.length - 2)) continue;
      const key = { bucket: "bucket", path: `k${++keys}` };
      const commit = async (one: Change, odd: Oddity | null): Promise<boolean> => {
        const stamp = attacker.nextStamp();
        const isTaken = await attacker.send(plainCall("commit", key, one, terms(stamp)), odd);
        return (await attacker.send(plainCall("settle", key, stamp))) && isTaken;
      };
      await commit(put(20n, "before"), null);
      await attacker.send(otherCalls(0).stageWhole);
      await commit(change, oddity);
      if (keys % 2 === 0 || oddity.value instanceof Uint8Array) await commit(remove(), null);
    }
}

/** Returns the sample with each of its values replaced in turn. */
function oddJson(sample: unknown): unknown[] {
  if (typeof sample === "string") return [...ODD_TEXTS];
  if (typeof sample === "number") return [...ODD_NUMBERS, -1, 0.5];
  if (typeof sample === "boolean") return [true, false];
  if (Array.isArray(sample)) return [[], ...oddJson(sample[0]).map((value) => [value])];
  const members = Object.entries(sample as object);
  return [
    sample,
    ...members.flatMap(([name, one]) => oddJson(one).map((odd) => ({ ...(sample as object), [name]: odd }))),
  ];
}

const SPEED_TESTS = [
  { kind: "drive", blockBytes: 4096, fileBytes: 4096, isSerial: false },
  { kind: "net", durationMs: 1 },
  { kind: "object", bucket: "bucket", sizeBytes: 1, workers: 1, keysEach: 1, durationMs: 1 },
] as const;
const SPEED_RESPONSE = z.object({ result: z.unknown() });

/**
 * Starts each kind of speed test with each odd number, and cancels the speed test. A node runs one speed test at a
 * time and ignores other requests meanwhile, so each speed test must end before the next is sent.
 */
async function sendOddSpeedTests(attacker: Attacker): Promise<void> {
  const specs = SPEED_TESTS.flatMap((spec) => {
    const numeric = Object.entries(spec).filter(([, value]) => typeof value === "number");
    return numeric.flatMap(([name]) => [...ODD_NUMBERS, 0.5].map((odd) => ({ ...spec, [name]: odd })));
  });

  for (const [index, spec] of specs.entries()) {
    const request = encodeMessage({ id: `odd ${index}`, spec, cancel: true });

    await waitFor(`the end of the speed test ${JSON.stringify(spec)}`, async () => {
      const response = await attacker.request(PEER_TOPIC.speedTest, request);
      if (response === null) return true;

      const result = JSON.stringify(decodeMessage(response, SPEED_RESPONSE)?.result);
      return result !== "null" && !result.includes("another speed test");
    });
  }
}

test("no call of a peer crashes a node, or touches a file outside of its drives", async () => {
  const program = [process.execPath, join(import.meta.dir, "topic-printing-server.ts")];
  const env = { SHERD_CLUSTER_SECRET: SECRET };
  await using nodes = await NodeProcesses.create(root, { count: 2, drivesEach: 2, options: () => ({ env }) });
  const drives = nodes.numbers.flatMap((number) => nodes.foldersOf(number));
  for (let folder = join(root, "d1"); folder.startsWith(top); folder = join(folder, "..")) {
    mkdirSync(join(folder, OUTSIDE));
    for (const name of ["part.1", "xl.meta"]) writeFileSync(join(folder, OUTSIDE, name), "not of the store");
  }
  nodes.spawn(1, { program });
  await nodes.start(2);
  await nodes.said(1, "listening", "");
  const before = runtimeOf(top, drives);
  for (const path of ["/bucket", "/bucket/a/k%C3%A9y"])
    await waitFor("a write quorum", async () => (await nodes.client(1).put(path, "")).status !== 503);

  const attacker = new Attacker(nodes);
  await sendOddChanges(attacker);
  for (const name of Object.keys(EVERY_CALL) as PlainCallName[]) {
    const call = plainCall(name, ...EVERY_CALL[name].args);
    for (const oddity of sampled(odditiesOf(call))) await attacker.send(call, oddity);
  }
  let writer = 0;
  for (const name of Object.keys(otherCalls(0)) as (keyof ReturnType<typeof otherCalls>)[])
    for (const oddity of sampled(odditiesOf(otherCalls(0)[name]))) {
      const calls = otherCalls(++writer + 100);
      if (name !== "stage") await attacker.send(calls.stage);
      await attacker.send(calls[name], oddity);
    }
  const samples = nodes
    .node(1)
    .log()
    // A peer may restart or stop the node with this topic. It gets only the malformed requests below.
    .filter(({ event, topic }) => event === "topic" && topic !== PEER_TOPIC.service);
  expect(samples.length).toBeGreaterThan(5);
  for (const { topic, request } of samples)
    for (const odd of sampled(oddJson(request))) await attacker.request(topic as number, encodeMessage(odd));
  await sendOddSpeedTests(attacker);
  for (const topic of Object.values(PEER_TOPIC))
    for (const bytes of [[], [0x92, 0, 0], [0x92, 0x7f, 0x7f], [0x92, 0x92, 0, 0, 0xc4, 1, 0x7b]])
      await attacker.request(topic, new Uint8Array(bytes));
  await attacker.lane();
  attacker.close();

  expect((await nodes.client(1).get("/bucket", "versions=")).status).not.toBe(0);
  await nodes.node(1).kill();
  await nodes.start(1);
  expect((await nodes.client(1).get("/bucket", "versions=")).status).not.toBe(0);
  expect(await Promise.all(nodes.numbers.map((number) => nodes.node(number).stop()))).toEqual([0, 0]);
  expect(runtimeOf(top, drives)).toEqual(before);
});
