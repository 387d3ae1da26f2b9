/** Nodes that know each other by the hosts of their arguments, over real sockets of one process. */

import { expect, test } from "bun:test";
import { type AddressInfo, connect, createServer } from "node:net";
import { BUILD } from "#app/config/version.ts";
import { loadCodec } from "#base/codec/native.ts";
import type { Build } from "#base/core/build.ts";
import { PEER_TOPIC } from "#base/core/peers.ts";
import { type RunningServer, startHttpServer } from "#base/http/server.ts";
import type { Log } from "#base/observe/log.ts";
import { Cluster, type ClusterHost, type ClusterOptions } from "#store/cluster/cluster.ts";
import { RemotePosition } from "#store/cluster/format-rpc.ts";
import type { PeerNode } from "#store/cluster/peer-node.ts";
import { clusterKey, FIRST_BYTE } from "#store/cluster/proof.ts";
import { PLAIN_CALLS } from "#store/cluster/wire/call-shapes.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { peerOptions } from "./peer-options.ts";

const KEY = await clusterKey("secret", true);
const HOSTS = Array.from({ length: 32 }, (_, index) => index);
const POOL = { drives: 4, setSize: 4, argument: "", hosts: HOSTS, need: "unknown" } as const;
const POOLS = [POOL];

interface Node {
  readonly server: RunningServer;
  readonly host: ClusterHost;
  cluster: Cluster | null;
  readonly lines: string[];
}

/** A port on which no node is listening yet. */
async function listening(): Promise<Node> {
  const node: Node = {
    server: startHttpServer({
      host: "127.0.0.1",
      port: 0,
      tls: null,
      calls: loadCodec(),
      headerBytesMax: 64 * 1024,
      bodyIdleMs: 60_000,
      headerMs: 60_000,
      idleMs: 60_000,
      connectionsMax: 100,
      upgrade: {
        firstByte: FIRST_BYTE,
        accept: (connection, exempt) => {
          if (node.cluster === null) connection.close();
          else node.cluster.listener.accept(connection, exempt);
        },
      },
      failed: (error) => {
        throw error;
      },
      handlerAt:
        () =>
        async ({ response }) =>
          await response.send(503, [], ""),
    }),
    get host() {
      return { name: `127.0.0.1:${node.server.port}`, host: "127.0.0.1", port: node.server.port };
    },
    cluster: null,
    lines: [],
  };
  return node;
}

function join(node: Node, hosts: readonly ClusterHost[], options: Partial<ClusterOptions> = {}): Cluster {
  const say = (message: string, fields?: object): unknown => node.lines.push(`${message} ${JSON.stringify(fields)}`);
  node.cluster = new Cluster({
    ...peerOptions([KEY]),
    hostOfDrive: () => "",
    hosts,
    trust: null,
    ownName: null,
    facts: { pools: POOLS, settings: new Map([["region", "us-east-1"]]) },
    log: { info: say, warn: say, error: say } as unknown as Log,
    connected: () => undefined,
    ...options,
  });
  return node.cluster;
}

async function leave(nodes: readonly Node[]): Promise<void> {
  for (const { cluster } of nodes) cluster?.stop();
  for (const { server } of nodes) await server.stop(1_000);
}

test("nodes find themselves among the hosts, and exchange RPCs", async () => {
  const nodes = [await listening(), await listening(), await listening()];
  const hosts = nodes.map(({ host }) => host);
  const clusters = nodes.map((node) => join(node, hosts));
  await Promise.all(clusters.map((cluster) => cluster.start()));
  expect(clusters.map(({ name }) => name)).toEqual(hosts.map(({ name }) => name));
  expect(clusters.map(({ place }) => place.number)).toEqual([0, 1, 2]);
  await waitFor("all connections", () =>
    clusters.every(({ others }) => others.every(({ isConnected }) => isConnected)),
  );
  const [first, second] = clusters as [Cluster, Cluster];
  second.handle(PEER_TOPIC.changes, (request, from) =>
    Promise.resolve(new TextEncoder().encode(`${request.length} of ${from}`)),
  );
  const answers = await Promise.all(first.others.map((peer) => peer.request(PEER_TOPIC.changes, new Uint8Array(7))));
  expect(answers.map((answer) => (answer.ok ? new TextDecoder().decode(answer.value) : answer.error.message))).toEqual([
    `7 of ${hosts[0]?.name}`,
    "no handler for topic 1 yet",
  ]);
  await leave(nodes);
});

test("a drive is used as soon as its node serves it, and again when its node is back", async () => {
  const nodes = [await listening(), await listening()] as const;
  const hosts = nodes.map(({ host }) => host);
  let returns = 0;
  const first = join(nodes[0], hosts, { connected: () => void returns++ });
  const serving = async (): Promise<Cluster> => {
    const cluster = join(nodes[1], hosts);
    await cluster.start();
    cluster.serve([{ id: "id", endpoint: "/d", state: "ok" } as Drive]);
    return cluster;
  };
  const peer = (): PeerNode => first.node(hosts[1]?.name as string);
  const drive = peer().remote.drive("id", "http://two/d");
  await first.start();
  expect(drive.state).toBe("faulty");
  const second = await serving();
  await waitFor("the drive to be online", () => drive.state === "ok");

  // It keeps the endpoint of this node's arguments, also if its own node has reported it under another.
  drive.nameAs("/d");
  const position = new RemotePosition(peer(), { pool: 0, position: 0, endpoint: "http://two/d" });
  expect(position.drive("id").endpoint).toBe("http://two/d");
  second.stop();
  await waitFor("the drive to be offline", () => drive.state === "faulty");
  const before = returns;
  await serving();
  await waitFor("the drive to be back", () => drive.state === "ok");
  expect([before > 0, returns > before]).toEqual([true, true]);
  await leave(nodes);
});

test("a node with another shape or another deployment is refused, one with other settings is reported", async () => {
  const nodes = [await listening(), await listening(), await listening(), await listening()] as const;
  const hosts = nodes.map(({ host }) => host);
  const first = join(nodes[0], hosts);
  first.belongsTo("d1");
  join(nodes[1], hosts, { facts: { pools: [{ ...POOL, drives: 8, setSize: 8 }], settings: new Map() } });
  join(nodes[2], hosts).belongsTo("d2");
  join(nodes[3], hosts, { facts: { pools: POOLS, settings: new Map([["region", "eu-1"]]) } });
  await Promise.all(nodes.map(({ cluster }) => cluster?.start()));
  await waitFor(
    "the last node to connect",
    () => first.node(hosts[3]?.name as string).isConnected && nodes[0].lines.length >= 5,
  );
  expect(first.others.map(({ isConnected }) => isConnected)).toEqual([false, false, true]);
  const said = nodes[0].lines.join("\n");
  expect(said).toContain("it is configured with 8 drives in sets of 8, this node with 4 drives in sets of 4");
  expect(said).toContain("its drives belong to deployment d2, the local drives to d1");
  expect(said).toContain("region: us-east-1 here, eu-1 there");
  expect(first.otherNodes().map(({ isUnlike }) => isUnlike)).toEqual([false, false, true]);
  await leave(nodes);
});

test("nodes use the highest common wire version, and without one each names both builds", async () => {
  const nodes = [await listening(), await listening(), await listening()] as const;
  const hosts = nodes.map(({ host }) => host);
  const buildOf = (i: number): Build => ({
    ...BUILD,
    version: `${i}.0`,
    commit: "c",
    wire: { lowest: 10 + i, highest: 11 + i },
  });
  const clusters = nodes.map((node, i) => join(node, hosts, { build: buildOf(i) }));
  const [oldest, middle, newest] = clusters as [Cluster, Cluster, Cluster];
  await Promise.all(clusters.map((cluster) => cluster.start()));

  await waitFor("the middle node to connect", () => middle.others.every(({ isConnected }) => isConnected));
  const call = { number: PLAIN_CALLS.space.number, since: 13, name: "call", isTimed: false, write() {}, read() {} };
  const outcomes = await Promise.all(middle.others.map(({ remote }) => remote.calls?.call(call)));
  expect(outcomes.map((outcome) => outcome?.ok === false && outcome.error.message.slice(-6))).toEqual([
    "has 11",
    "has 12",
  ]);
  expect(middle.otherNodes().map(({ build }) => build)).toEqual([buildOf(0), buildOf(2)]);

  const hasLogged = ({ lines }: Node): boolean =>
    lines.some((line) => /^node not connected.*no common wire version/.test(line));
  await waitFor("both ends to log the cause", () => hasLogged(nodes[0]) && hasLogged(nodes[2]));
  expect([oldest.otherNodes()[1]?.incompatibility, newest.otherNodes()[0]?.incompatibility]).toEqual([
    "no common wire version: it speaks 12-13 (2.0, commit c), this node 10-11 (0.0, commit c)",
    "no common wire version: it speaks 10-11 (0.0, commit c), this node 12-13 (2.0, commit c)",
  ]);
  await leave(nodes);
});

test("a node of another deployment is dropped when the drives here are read after it has connected", async () => {
  const nodes = [await listening(), await listening()] as const;
  const hosts = nodes.map(({ host }) => host);
  const [first, second] = nodes.map((node) => join(node, hosts)) as [Cluster, Cluster];
  second.belongsTo("d2");
  await Promise.all([first.start(), second.start()]);
  await waitFor("the other node to connect", () => first.others[0]?.isConnected === true);
  first.belongsTo("d1");
  expect(first.others[0]?.isConnected).toBe(false);
  await leave(nodes);
});

test("a node that cannot reach itself learns from its peers which host it is", async () => {
  const nodes = [await listening(), await listening()] as const;
  const hosts = nodes.map(({ host }) => host);
  expect(() => join(nodes[0], hosts, { ownName: "elsewhere:9000" })).toThrow("is not one of the hosts");
  const cluster = join(nodes[0], hosts, { ownName: hosts[0]?.name as string });
  nodes[0].cluster = null; // nobody reaches it
  await cluster.start();
  expect([cluster.name, cluster.others.length]).toEqual([hosts[0]?.name as string, 1]);
  cluster.stop();
  await leave(nodes);
});

/** A link to a port that drops all bytes while it is cut. */
async function linkTo(port: number): Promise<{ port: number; isCut: boolean } & Disposable> {
  const server = createServer((near) => {
    const far = connect(port, "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on("data", (bytes) => link.isCut || to.write(bytes));
      from.on("close", () => to.destroy()).on("error", () => to.destroy());
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const link = {
    port: (server.address() as AddressInfo).port,
    isCut: false,
    [Symbol.dispose]: () => void server.close(),
  };
  return link;
}

test("a node behind a cut link is reached through a third one, until the link is back", async () => {
  const nodes = [await listening(), await listening(), await listening()] as const;
  const hosts = nodes.map(({ host }) => host);
  using link = await linkTo(nodes[1].host.port);
  const first = join(nodes[0], hosts.with(1, { ...nodes[1].host, port: link.port }));
  const [second, third] = [join(nodes[1], hosts), join(nodes[2], hosts)];
  await Promise.all([first, second, third].map((cluster) => cluster.start()));
  await waitFor("direct connections", () =>
    [first, third].every(({ others }) => others.every(({ isDirect }) => isDirect)),
  );
  second.handle(PEER_TOPIC.changes, (question) => Promise.resolve(question.slice()));
  const peer = first.node(nodes[1].host.name);
  const large = new Uint8Array(900_000).map((_, i) => i % 251);
  const echo = () => peer.request(PEER_TOPIC.changes, large);
  link.isCut = true;
  expect((await echo()).ok).toBe(false);
  const echoes = await Promise.all([echo(), echo(), echo()]);
  expect(echoes.map((answer) => answer.ok && Buffer.from(answer.value).equals(large))).toEqual([true, true, true]);
  expect(nodes[0].lines.at(-1)).toContain(`"relay":"${nodes[2].host.name}"`);
  link.isCut = false;
  await waitFor("a direct connection", () => peer.isDirect);
  expect((await echo()).ok).toBe(true);
  await leave(nodes);
});

test("if many nodes stall at once, relays are dialled only when their connections are lost", async () => {
  const nodes = await Promise.all(Array.from({ length: 5 }, listening));
  const [own, bridge, ...far] = nodes as [Node, Node, ...Node[]];
  const hosts = nodes.map(({ host }) => host);
  using open = new DisposableStack();
  const links = (await Promise.all(far.map(({ host }) => linkTo(host.port)))).map((link) => open.use(link));
  const cuttable = far.map(({ host }, i) => ({ ...host, port: links[i]?.port as number }));

  const first = join(own, [own.host, bridge.host, ...cuttable]);
  const clusters = [first, ...[bridge, ...far].map((node) => join(node, hosts))];
  await Promise.all(clusters.map((cluster) => cluster.start()));
  await waitFor("direct connections", () => clusters.every(({ others }) => others.every(({ isDirect }) => isDirect)));

  const peers = far.map(({ host }) => first.node(host.name));
  for (const link of links) link.isCut = true;
  const answers = await Promise.all(peers.map((peer) => peer.request(PEER_TOPIC.changes, new Uint8Array(0))));
  const timeout = expect.stringContaining("heartbeat timeout");
  expect(answers.map((answer) => !answer.ok && answer.error.message)).toContainEqual(timeout);

  await waitFor("relayed connections", () => peers.every(({ isConnected }) => isConnected));
  await leave(nodes);
});

test("a build that cannot run the level of a peer is cut off, and learns which release to install", async () => {
  const nodes = [await listening(), await listening()] as const;
  const hosts = nodes.map(({ host }) => host);
  const old = join(nodes[0], hosts, { build: { ...BUILD, version: "1.0.0", levels: { lowest: 1, highest: 1 } } });
  const next = join(nodes[1], hosts, { build: { ...BUILD, version: "1.1.0", levels: { lowest: 1, highest: 2 } } });
  const links = (): boolean[] => [old, next].map(({ others }) => others.every(({ isConnected }) => isConnected));
  await Promise.all([old.start(), next.start()]);
  await waitFor("both links", () => !links().includes(false));

  next.requireLevel(2);
  expect(links()[1]).toBe(false);
  expect(await old.levelRefused).toBe(
    "the store is at feature level 2, and this release supports level 1: install sherd 1.1.0",
  );

  await waitFor("a refused dial", () => nodes[1].lines.some((line) => /not connected.*install sherd 1.1.0/.test(line)));
  expect(links()).toEqual([false, false]);
  expect(Bun.peek.status(next.levelRefused)).toBe("pending");
  await leave(nodes);
});
