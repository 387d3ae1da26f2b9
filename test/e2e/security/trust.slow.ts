/** Every TLS connection that sherd opens trusts the system's authorities and those in `CAs`, and nobody else. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { ALL_CLIENTS, clientsThatConnect } from "./tls-clients.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-trust-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/**
 * Makes `public.crt` and `private.key` in a folder of this name, and returns the folder.
 * A certificate without an issuer is self-signed, and a certificate without hosts is a CA.
 */
function makePair(name: string, issuer: string | null = null, hosts: readonly string[] = []): string {
  const cwd = join(root, name);
  mkdirSync(cwd, { recursive: true });

  const command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2".split(" ");
  command.push("-subj", `/CN=${name}`, "-keyout", "private.key", "-out", "public.crt");
  if (issuer !== null) command.push("-CA", `${issuer}/public.crt`, "-CAkey", `${issuer}/private.key`);
  if (hosts.length > 0) {
    command.push("-addext", "basicConstraints=CA:FALSE");
    command.push("-addext", `subjectAltName=${hosts.map((host) => `IP:${host}`).join(",")}`);
  }

  expect(Bun.spawnSync(command, { cwd }).exitCode).toBe(0);
  return cwd;
}

/** Returns a new folder with the key of `original`, and with an expired certificate for the same names. */
function expiredCopy(original: string, issuer: string): string {
  const cwd = `${original}-expired`;
  cpSync(original, cwd, { recursive: true });

  const x509 = ["openssl", "x509", "-copy_extensions", "copy"];
  const request = [...x509, "-x509toreq", "-in", "public.crt", "-key", "private.key", "-out", "request"];
  const sign = [...x509, "-req", "-in", "request", "-days", "-1", "-out", "public.crt"];
  sign.push("-CA", `${issuer}/public.crt`, "-CAkey", `${issuer}/private.key`);

  for (const command of [request, sign]) expect(Bun.spawnSync(command, { cwd }).exitCode).toBe(0);
  return cwd;
}

/** Returns the key of `server`, and its certificate followed by the certificates of `issuers`. */
function chainOf(server: string, ...issuers: string[]): { cert: string; key: string } {
  const certificates = [server, ...issuers].map((folder) => readFileSync(join(folder, "public.crt"), "utf8"));
  return { cert: certificates.join(""), key: readFileSync(join(server, "private.key"), "utf8") };
}

/** Leaves out the system's bundle, because each client would spend most of the test's time parsing it. */
function trustOnly(...folders: string[]): TrustStore {
  return new TrustStore({ elapsedMs: () => 0 }, { file: join(other, "public.crt"), folders: other }, folders);
}

const HOSTS = ["127.0.0.1"];
const other = makePair("other");
const authority = makePair("authority");
const intermediate = makePair("intermediate", authority);
const leaf = makePair("leaf", intermediate, HOSTS);
const pair = chainOf(leaf, intermediate);

test.each([
  ["the root of a complete chain", authority, chainOf(leaf, intermediate, authority)],
  ["the intermediate CA of a complete chain", intermediate, chainOf(leaf, intermediate, authority)],
  ["the intermediate CA of a chain without its root", intermediate, pair],
  ["an intermediate CA that the server does not send", intermediate, chainOf(leaf)],
  ["the server's certificate in a complete chain", leaf, chainOf(leaf, intermediate, authority)],
  ["the server's certificate in a chain without its root", leaf, pair],
  ["the server's only certificate", leaf, chainOf(leaf)],
])("every client connects if it trusts %s", async (_, trusted, chain) => {
  expect(await clientsThatConnect(chain, trustOnly(trusted))).toEqual(ALL_CLIENTS);
});

const elsewhere = makePair("elsewhere", intermediate, ["127.0.0.2"]);
const expiredLeaf = expiredCopy(leaf, intermediate);
const expiredIntermediate = expiredCopy(intermediate, authority);

test.each([
  ["a sibling of a trusted certificate", leaf, chainOf(makePair("sibling", intermediate, HOSTS), intermediate)],
  ["a certificate that a trusted server has issued", leaf, chainOf(makePair("child", leaf, HOSTS), leaf)],
  [
    "a certificate from the root above a trusted CA",
    intermediate,
    chainOf(makePair("uncle", authority, HOSTS), authority),
  ],
  ["a trusted certificate for another host", elsewhere, chainOf(elsewhere)],
  ["a trusted CA's certificate for another host", authority, chainOf(elsewhere, intermediate)],
  ["a trusted certificate that has expired", expiredLeaf, chainOf(expiredLeaf)],
  ["a certificate from a trusted CA that has expired", expiredIntermediate, chainOf(leaf, expiredIntermediate)],
])("no client accepts %s", async (_, trusted, chain) => {
  expect(await clientsThatConnect(chain, trustOnly(trusted))).toEqual([]);
});

test.each([
  ["the root", authority],
  ["the renewed CA", intermediate],
  ["the server's certificate", leaf],
])("expired certificates in the trust store do not hide %s", async (_, valid) => {
  expect(await clientsThatConnect(pair, trustOnly(expiredLeaf, expiredIntermediate, valid))).toEqual(ALL_CLIENTS);
});

test("nodes that share one certificate from a private CA form a cluster without that CA", async () => {
  const options = () => ({ flags: ["--certs-dir", join(root, "shared")] });
  const folder = mkdtempSync(join(root, "nodes-"));
  await using nodes = await NodeProcesses.create(folder, { count: 2, drivesEach: 2, scheme: "https", options });
  makePair(
    "shared",
    intermediate,
    nodes.numbers.map((number) => nodes.hostOf(number)),
  );

  await nodes.start(1, 2);
});

test("an authority counts for all clients from when it is put into CAs until it is taken out", async () => {
  const folder = join(root, "CAs");
  let nowMs = 0;
  const trust = new TrustStore({ elapsedMs: () => nowMs }, {}, [folder]);
  expect(await clientsThatConnect(pair, trust)).toEqual([]);
  cpSync(join(authority, "public.crt"), join(folder, "ours.crt"));
  writeFileSync(join(folder, "broken.crt"), "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
  nowMs += 1_000;
  expect(await clientsThatConnect(pair, trust)).toEqual(ALL_CLIENTS);
  rmSync(join(folder, "ours.crt"));
  nowMs += 1_000;
  expect(await clientsThatConnect(pair, trust)).toEqual([]);
});

test("the system's authorities count beside those in CAs", async () => {
  for (const system of [{ file: join(authority, "public.crt") }, { folders: `${root}/none:${authority}` }])
    expect(await clientsThatConnect(pair, new TrustStore({ elapsedMs: () => 0 }, system, [other]))).toEqual(
      ALL_CLIENTS,
    );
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
