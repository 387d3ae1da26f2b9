/** Who gets a link, over real sockets on the server's port, plain and with TLS. */
import { afterAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CertificateFolder } from "#base/http/tls.ts";
import type { UpgradeTarget } from "#base/http/upgrade.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import type { LinkSetup } from "#store/cluster/flows/served-links.ts";
import type { LinkOffer } from "#store/cluster/hello.ts";
import { dialLink, dialPair, NodeListener } from "#store/cluster/node-connections.ts";
import { type ClusterKeys, clusterKey } from "#store/cluster/proof.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { type NativeLink, NativeLinks } from "#store/storage/files/native-link.ts";
import { Relay } from "../../../e2e/security/relay.ts";
import { dialNode } from "../../../support/dial-node.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { bareServer } from "../../base/http/bare-server.ts";
import { flowDeps } from "../../base/http/flow-deps.ts";
import { peerOptions } from "./peer-options.ts";

const folder = mkdtempSync(join(tmpdir(), "sherd-links-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
const made = Bun.spawnSync(
  [
    ...["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"],
    ...["-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1"],
    ...["-keyout", "private.key", "-out", "public.crt"],
  ],
  { cwd: folder },
);
expect(made.exitCode).toBe(0);

const root = join(folder, "drive");
mkdirSync(join(root, ".minio.sys/tmp"), { recursive: true });
const KEYS: ClusterKeys = [await clusterKey("secret")];
const DRIVE = { id: "id", endpoint: "/d", state: "ok", local: null } as Drive;

function linkSetup(allowsClear: boolean, linksMax = 4): LinkSetup {
  return { native: new NativeLinks(flowDeps(), linksMax), allowsClear, rootOf: () => root };
}

/** Starts a node, and learns its offer as a peer does. */
async function startNode(isTls: boolean, links = linkSetup(false)) {
  const refusals: string[] = [];
  const refused = (_address: string, why: string): unknown => refusals.push(why);
  const options = { ...peerOptions(KEYS), links, refused, requiresTls: isTls };
  const listener = new NodeListener({ drives: [DRIVE] }, options);
  const tls = isTls ? ((await CertificateFolder.open(folder))?.folder ?? null) : null;
  const server = bareServer(({ response }) => response.send(200, [], ""), { tls, upgrade: listener });

  const trust = isTls ? new TrustStore(options.clock, {}, [folder]) : null;
  const target: UpgradeTarget = { host: "127.0.0.1", port: server.port, trust };
  const dialling = peerOptions(KEYS);
  const remote = new RemoteNode(dialling);
  expect((await dialNode(remote, target, dialling)).ok).toBe(true);

  const stop = async (): Promise<void> => {
    remote.close();
    listener.close();
    await server.stop(0);
    await waitFor("the served links to end", () => links.native.served.inUse === 0);
  };
  const { served } = links.native;
  return { target, listener, served, refusals, offer: remote.linkOffer as LinkOffer, [Symbol.asyncDispose]: stop };
}

async function dial(target: UpgradeTarget, offer: LinkOffer, allowsClear = false): Promise<NativeLink | null> {
  const link = await dialLink(target, offer, { ...peerOptions(KEYS), links: linkSetup(allowsClear) });
  return link.ok ? link.value : null;
}

/** Returns whether the bytes have reached the drive. */
async function canWrite(link: NativeLink, bytes = randomBytes(100_000)): Promise<boolean> {
  const path = ".minio.sys/tmp/part.1";
  const errno = await link.write({ drive: 0, path, bytes, offset: 0, creates: true });
  return errno === 0 && readFileSync(join(root, path)).equals(bytes);
}

describe.each([false, true])("on a port with TLS: %p", (isTls) => {
  test("the offered key gets a link, which ends when either side closes it", async () => {
    await using node = await startNode(isTls);
    const [first, second] = [await dial(node.target, node.offer), await dial(node.target, node.offer)];
    if (first === null || second === null) throw new Error("no link");
    expect([await canWrite(first), await canWrite(second), node.served.inUse]).toEqual([true, true, 2]);

    first.close();
    await waitFor("the first link to end", () => node.served.inUse === 1);

    node.listener.close();
    expect(await canWrite(second)).toBe(false);
    second.close();
  });

  test("neither another key nor the cluster's secret gets a link", async () => {
    await using node = await startNode(isTls);
    for (const key of [randomBytes(32), KEYS[0].bytes])
      expect(await dial(node.target, { key, allowsClear: false })).toBeNull();

    await waitFor("the refusals", () => node.refusals.length === 2);
    expect(node.served.inUse).toBe(0);
  });

  test("the key of links gets no other connection", async () => {
    await using node = await startNode(isTls);
    const options = peerOptions([{ bytes: node.offer.key, isOfRoot: false }]);

    expect((await dialPair(node.target, options)).ok).toBe(false);
    expect((await dialPair(node.target, options, "beyond")).ok).toBe(false);
    expect(node.listener.connections).toBe(2);
  });
});

test("on a port with TLS, a connection without it gets neither calls nor a tunnel", async () => {
  await using node = await startNode(true);
  const plain = { ...node.target, trust: null };

  expect((await dialPair(plain, peerOptions(KEYS))).ok).toBe(false);
  expect((await dialPair(plain, peerOptions(KEYS), "beyond")).ok).toBe(false);

  await waitFor("the refusals", () => node.refusals.length === 4);
  for (const why of node.refusals) expect(why).toContain("does not use TLS");
  expect(node.listener.connections).toBe(2);
});

test("a node at its limit gives no link, and logs no refusal", async () => {
  await using node = await startNode(false, linkSetup(false, 1));
  const link = (await dial(node.target, node.offer)) as NativeLink;
  expect(await canWrite(link)).toBe(true);

  expect([await dial(node.target, node.offer), node.refusals]).toEqual([null, []]);
  link.close();
});

test.each([
  [false, false],
  [false, true],
  [true, false],
  [true, true],
])("shards are in the clear only if both ends allow it: %p and %p", async (byServer, byDialler) => {
  await using node = await startNode(false, linkSetup(byServer));
  using relay = await Relay.open(node.target);
  const link = (await dial({ ...node.target, port: relay.port }, node.offer, byDialler)) as NativeLink;

  expect(await canWrite(link, Buffer.alloc(100_000, "a secret"))).toBe(true);
  link.close();

  const seen = Buffer.concat(relay.seen);
  expect([seen.includes("a secret"), seen.includes("part.1")]).toEqual([byServer && byDialler, false]);
});
