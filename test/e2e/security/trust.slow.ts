/** Every TLS connection that sherd opens trusts the system's authorities and those in `CAs`, and nobody else. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createPlainServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer } from "node:tls";
import { dialUpgrade } from "#base/http/upgrade.ts";
import { fetchJson } from "#base/sys/net/fetch-json.ts";
import { openHttpClient, plainHttpCall } from "#base/sys/net/http-client.ts";
import { ldapDirectory } from "#base/sys/net/ldap-directory.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { NodeProcesses } from "../../support/node-processes.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-trust-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Makes `public.crt` and `private.key` in a folder of this name. Without an issuer it is an authority. */
function makePair(name: string, issuer: string | null = null, hosts: readonly string[] = ["127.0.0.1"]): string {
  const cwd = join(root, name);
  mkdirSync(cwd, { recursive: true });
  const leaf = `-CA ${issuer}/public.crt -CAkey ${issuer}/private.key -addext basicConstraints=CA:FALSE`;
  const names = `-addext subjectAltName=${hosts.map((host) => `IP:${host}`).join(",")}`;
  const command = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=${name}`;
  const words = `${command} -keyout private.key -out public.crt${issuer === null ? "" : ` ${leaf} ${names}`}`;
  expect(Bun.spawnSync(words.split(" "), { cwd }).exitCode).toBe(0);
  return cwd;
}

const authority = makePair("authority");
const leaf = makePair("leaf", authority);
const pair = { cert: readFileSync(join(leaf, "public.crt")), key: readFileSync(join(leaf, "private.key")) };

async function portOf(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as { readonly port: number }).port;
}

/** Returns the clients that got through the handshake with a server of the private authority. */
async function clientsThatConnect(trust: TrustStore): Promise<string[]> {
  let spoken = Promise.withResolvers<true>();
  const secure = createServer(pair, (socket) => {
    socket.on("error", () => undefined);
    socket.once("data", () => {
      spoken.resolve(true);
      socket.end("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}");
    });
  });
  const startTls = createPlainServer((socket) =>
    socket.once("data", (request: Buffer) => {
      // An ExtendedResponse "success" with the id of the request (RFC 4511 §4.14).
      socket.write(Buffer.from([0x30, 12, 2, 1, request[4] as number, 0x78, 7, 10, 1, 0, 4, 0, 4, 0]));
      secure.emit("connection", socket);
    }),
  );
  const [port, plainPort] = [await portOf(secure), await portOf(startTls)];
  const url = `https://127.0.0.1:${port}/`;
  const ldap = { verifiesCertificate: true, lookupDn: "cn=a", lookupPassword: "b", userFilter: "", groupFilter: "" };
  const find = (transport: "tls" | "starttls", at: number): Promise<unknown> =>
    ldapDirectory({ ...ldap, userBases: [], groupBases: [], transport, server: `127.0.0.1:${at}` }, trust).find("a");
  const clients: Readonly<Record<string, () => Promise<unknown>>> = {
    openId: () => fetchJson({ timeoutMs: 600_000, bytesMax: 100 }, trust)(url),
    target: () => plainHttpCall(trust)("GET", url),
    kms: async () => await (await openHttpClient({ certFile: null, keyFile: null, caFile: null }, trust))("GET", url),
    ldaps: () => find("tls", port),
    startTls: () => find("starttls", plainPort),
    node: async () => {
      const dialled = await dialUpgrade({ host: "127.0.0.1", port, trust }, () => () => undefined);
      if (!dialled.ok) return;
      spoken.resolve(true);
      dialled.value.close();
    },
  };
  const connected: string[] = [];
  for (const [name, client] of Object.entries(clients)) {
    spoken = Promise.withResolvers();
    if ((await Promise.race([spoken.promise, client().catch(() => false)])) === true) connected.push(name);
  }
  for (const server of [secure, startTls]) server.close();
  return connected;
}

const ALL = ["openId", "target", "kms", "ldaps", "startTls", "node"];

test("an authority counts for all clients from when it is put into CAs until it is taken out", async () => {
  const folder = join(root, "CAs");
  let nowMs = 0;
  const trust = new TrustStore({ elapsedMs: () => nowMs }, {}, [folder]);
  expect(await clientsThatConnect(trust)).toEqual([]);
  cpSync(join(authority, "public.crt"), join(folder, "ours.crt"));
  writeFileSync(join(folder, "broken.crt"), "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
  nowMs += 1_000;
  expect(await clientsThatConnect(trust)).toEqual(ALL);
  rmSync(join(folder, "ours.crt"));
  nowMs += 1_000;
  expect(await clientsThatConnect(trust)).toEqual([]);
});

test("the system's authorities count beside those in CAs", async () => {
  const other = makePair("other");
  for (const system of [{ file: join(authority, "public.crt") }, { folders: `${root}/none:${authority}` }])
    expect(await clientsThatConnect(new TrustStore({ elapsedMs: () => 0 }, system, [other]))).toEqual(ALL);
});

test("nodes connect with a system CA, and pick up a new one from CAs while they run", async () => {
  const certs = (number: number): string => join(root, `certs${number}`);
  const env = { SSL_CERT_FILE: join(authority, "public.crt") };
  const options = (number: number) => ({ flags: ["--certs-dir", certs(number)], env });
  await using nodes = await NodeProcesses.create(root, { count: 2, drivesEach: 2, scheme: "https", options });
  for (const number of nodes.numbers) makePair(`certs${number}`, authority, [nodes.hostOf(number)]);
  await nodes.start(1, 2);

  await nodes.node(2).kill();
  const next = makePair("next");
  makePair("certs2", next, [nodes.hostOf(2)]);
  cpSync(join(next, "public.crt"), join(certs(2), "CAs/next.crt"));
  const started = nodes.start(2);
  expect(await nodes.said(1, "node not connected", "certificate")).not.toBeNull();
  cpSync(join(next, "public.crt"), join(certs(1), "CAs/next.crt"));
  await started;

  // A plain HTTP request to that port gets an explanation.
  for (const init of [{}, { method: "DELETE" }, { method: "PUT", body: Buffer.alloc(100_000) }]) {
    const answer = await fetch(nodes.urlOf(1).replace("https:", "http:"), init);
    expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining("https")]);
  }
});
