/**
 * Attackers who try to pass for a node, and nodes whose names resolve to the wrong host. Each host of the drives is a
 * relay.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterKey } from "#store/cluster/proof.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import { dialNode } from "../../support/dial-node.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { waitFor } from "../../support/wait-for.ts";
import { peerOptions } from "../../unit/store/cluster/peer-options.ts";
import { Relay } from "./relay.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-impostors-"));
const relays = await Promise.all([1, 2, 3, 4].map(() => Relay.open()));
const nameOf = (number: number): Relay => relays[number - 1] as Relay;
const hostOf = (number: number): string => `127.0.0.1:${nameOf(number).port}`;
// All hosts name the same folder, as pods do. It leads to the working folder of each node.
const endpoints = relays.map(({ port }) => `http://127.0.0.1:${port}/proc/self/cwd/data`);
const nodes = await NodeProcesses.create(root, {
  options: (number) => ({ endpoints, cwd: join(root, `d${number}`), env: { MINIO_PROMETHEUS_AUTH_TYPE: "public" } }),
});
const addressOf = (number: number) => ({ host: nodes.hostOf(number), port: nodes.port });

function point(name: number, node: number | null): void {
  nameOf(name).target = node === null ? null : addressOf(node);
}

async function allDrivesOnline(): Promise<void> {
  for (const number of nodes.numbers) {
    const metrics = (): Promise<string> =>
      fetch(`${nodes.urlOf(number)}/minio/v2/metrics/cluster`).then(
        (answer) => answer.text(),
        () => "",
      );
    const fourOnline = /^minio_cluster_drive_online_total\S* 4$/m;
    await waitFor(`node ${number} to reach all drives`, async () => fourOnline.test(await metrics()));
  }
}

async function answerTo(number: number, bytes: string | Uint8Array): Promise<string> {
  const socket = connect(addressOf(number)).on("error", () => undefined);
  let answer = "";
  socket.on("data", (piece) => {
    answer += piece.toString();
  });
  socket.write(bytes);
  await once(socket, "close");
  return answer;
}

beforeAll(() => {
  for (const number of nodes.numbers) {
    mkdirSync(join(root, `d${number}/data`));
    point(number, number);
  }
});
afterAll(async () => {
  await nodes[Symbol.asyncDispose]();
  for (const relay of relays) relay[Symbol.dispose]();
  rmSync(root, { recursive: true, force: true });
});

test("T18: a starting node reveals no hosts or paths to unauthenticated peers", async () => {
  nodes.spawn(1);
  expect(await nodes.said(1, "waiting for nodes", "")).toMatchObject({ message: "1 of 4" });
  const answer = await fetch(nodes.urlOf(1));
  expect(answer.status).toBe(503);
  expect(await answer.text()).not.toMatch(/127\.|cwd/);
  await nodes.start(2, 3, 4);
  await allDrivesOnline();
});

test("T10: a relay between nodes reads neither names nor data", async () => {
  expect((await nodes.client(1).put("/plainly-named", "")).status).toBe(200);
  for (const bytes of [100, 1_000_000]) {
    const body = Buffer.alloc(bytes, "a secret key");
    expect((await nodes.client(1).put("/plainly-named/key", body)).status).toBe(200);
    expect((await nodes.client(2).get("/plainly-named/key")).bytes.equals(body)).toBe(true);
  }
  const seen = Buffer.concat(relays.flatMap((relay) => relay.seen));
  expect(seen.length).toBeGreaterThan(1_000_000);
  for (const words of ["plainly-named", "a secret key", "cwd/data"]) expect(seen.includes(words)).toBe(false);
});

test("T17: no request is upgraded, and guesses of the cluster's secret are logged", async () => {
  const upgrade = "GET / HTTP/1.1\r\nHost: h\r\nConnection: Upgrade, close\r\nUpgrade: sherd-rpc\r\n\r\n";
  expect(await answerTo(2, upgrade)).toStartWith("HTTP/1.1 403 ");
  const guessing = peerOptions([await clusterKey("a guess")]);
  for (let i = 0; i < 50; i++)
    expect((await dialNode(new RemoteNode(guessing), { ...addressOf(2), trust: null }, guessing)).ok).toBe(false);
  expect(await nodes.said(2, "node connection refused", "cluster secret mismatch")).not.toBeNull();
  expect(nodes.node(2).lines.filter((line) => line.includes("node connection refused")).length).toBeLessThan(50);
  const metrics = await (await fetch(`${nodes.urlOf(2)}/minio/v2/metrics/cluster`)).text();
  expect(Number(/^sherd_node_connections_refused_total\S* (\d+)/m.exec(metrics)?.[1])).toBeGreaterThanOrEqual(100);
});

test("T10: an attacker with the address of a stopped node cannot pass another node off as it, or alter a call", async () => {
  await nodes.node(4).kill();
  point(4, 3);
  expect(await nodes.said(1, "node not connected", `identifies itself as ${hostOf(3)}`)).not.toBeNull();
  // After the handshake of 170 bytes.
  nameOf(4).alter = (piece, offset) => (offset < 170 ? piece : Buffer.from(piece).fill(0, 4));
  point(4, null);
  nodes.spawn(4);
  point(4, 4);
  expect(await nodes.said(4, "node connection refused", "message authentication failed")).not.toBeNull();
  nameOf(4).alter = (piece) => piece;
  await allDrivesOnline();
});

test("nodes that start under each other's names find themselves when the names are right", async () => {
  await Promise.all([nodes.node(3).kill(), nodes.node(4).kill()]);
  point(3, 4);
  point(4, 3);
  for (const number of [3, 4]) nodes.spawn(number);
  expect(await nodes.said(3, "local node identified", hostOf(4))).not.toBeNull();
  for (const number of [3, 4]) expect(await nodes.said(number, "drive", "in the position of another")).not.toBeNull();
  point(3, 3);
  point(4, 4);
  await allDrivesOnline();
  expect((await nodes.client(3).put("/plainly-named/again", "")).status).toBe(200);
});

test("a node that is also reached under the name of a stopped one waits until that is over", async () => {
  await Promise.all([nodes.node(3).kill(), nodes.node(4).kill()]);
  point(4, 3);
  nodes.spawn(3);
  expect(await nodes.said(3, "waiting for peers", "use the same directory")).not.toBeNull();
  point(4, 4);
  nodes.spawn(4);
  await allDrivesOnline();
});
