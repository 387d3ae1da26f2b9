/**
 * TLS of a running server: a certificate for each name, renewal without a restart, and connections that outlive the
 * renewal.
 */
import { afterAll, expect, test } from "bun:test";
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { PROGRAM } from "../../support/program.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { sendAllThenRead } from "../api/raw-http.ts";
import { makePair } from "./certificate-pair.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-tls-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** The common name of the certificate that is presented for `serverName`. */
async function nameServed(url: string, serverName?: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const name = serverName === undefined ? {} : { servername: serverName };
  const socket = connect(
    { port: Number(new URL(url).port), host: "127.0.0.1", rejectUnauthorized: false, ...name },
    () => {
      resolve(String(socket.getPeerCertificate().subject.CN));
      socket.end();
    },
  );
  socket.on("error", reject);
  return await promise;
}

async function serverWithCertificates(name: string): Promise<{ server: ServerProcess; certs: string }> {
  const cwd = join(root, name);
  const certs = join(cwd, "certs");
  makePair(certs, "main-1", "DNS:main.test,IP:127.0.0.1");
  makePair(join(certs, "one"), "one-1", "DNS:one.test");
  makePair(join(certs, "wild"), "wild-1", "DNS:*.wild.test");
  makePair(join(certs, "CAs"), "authority", "DNS:authority.test");
  const server = await ServerProcess.start({ cwd, flags: ["--certs-dir", certs] });
  return { server, certs };
}

// 127.0.0.2 stands for the address of a network interface.
test.each([
  ["127.0.0.1", "skips verification", /"state"/],
  ["127.0.0.2", "verifies the certificate", /^sherd: .*certificate/],
])("a command that names no server uses TLS, and at %s %s", async (host, _, expected) => {
  const cwd = join(root, host);
  makePair(join(cwd, "certs"), "main", "DNS:main.test");
  const settings = { SHERD_CERTS_DIR: "certs", SHERD_ROOT_USER: "admin", SHERD_ROOT_PASSWORD: "admin-secret" };
  await using server = await ServerProcess.start({ cwd, env: settings, flags: ["--address", `${host}:0`] });

  const env = { ...settings, HOME: cwd, SHERD_ADDRESS: new URL(server.url).host };
  const status = (...operands: string[]): Promise<string> =>
    Bun.$`${[...PROGRAM]} status --json ${operands} 2>&1`.cwd(cwd).env(env).nothrow().text();

  expect(await status()).toMatch(expected);
  expect(await status(server.url)).toMatch(/^sherd: .*certificate/);
});

test("each name gets its own certificate, and all others get the main one", async () => {
  const { server } = await serverWithCertificates("names");
  await using _ = server;
  expect(server.url).toStartWith("https://");
  for (const [name, served] of [
    [undefined, "main-1"],
    ["main.test", "main-1"],
    ["one.test", "one-1"],
    ["a.wild.test", "wild-1"],
    ["a.b.wild.test", "main-1"],
    ["wild.test", "main-1"],
    ["authority.test", "main-1"],
    ["elsewhere.test", "main-1"],
  ] as const)
    expect({ name, certificate: await nameServed(server.url, name) }).toEqual({ name, certificate: served });
  expect(await server.stop()).toBe(0);
});

test("an error response reaches a client that sends its whole body first", async () => {
  const { server } = await serverWithCertificates("refusal");
  await using _ = server;
  const body = Buffer.alloc(12 * 1024 * 1024);
  const head = `PUT /no-such/key HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`;
  const socket = connect({ port: Number(new URL(server.url).port), host: "127.0.0.1", rejectUnauthorized: false });
  expect(await sendAllThenRead(socket, [head, body])).toStartWith("HTTP/1.1 404");
});

test("renewed pairs are served without a restart, and a running upload completes", async () => {
  const { server, certs } = await serverWithCertificates("renewal");
  await using _ = server;
  const insecure = { tls: { rejectUnauthorized: false } };
  const { client } = server;
  const body = Buffer.alloc(24 * 1024 * 1024, "some bytes of an object ");
  for (const [method, path, sent] of [
    ["PUT", "/tls", undefined],
    ["PUT", "/tls/large", body],
  ] as const) {
    const request = client.requestOf(method, path, sent === undefined ? {} : { body: sent });
    expect((await fetch(client.urlOf(path), { ...request, ...insecure })).status).toBe(200);
  }
  const answer = await fetch(client.urlOf("/tls/large"), { ...client.requestOf("GET", "/tls/large"), ...insecure });
  const reader = (answer.body as ReadableStream<Uint8Array>).getReader();
  let received = (await reader.read()).value?.length ?? 0;

  makePair(certs, "main-2", "DNS:main.test,IP:127.0.0.1");
  makePair(join(certs, "one"), "one-2", "DNS:one.test");
  makePair(join(certs, "new"), "new-1", "DNS:new.test");
  server.signal("SIGHUP");
  expect(
    await server.until((line) => line.event === "certificate renewed" && String(line["folder"]).endsWith("/new")),
  ).not.toBeNull();
  expect(await nameServed(server.url)).toBe("main-2");
  expect(await nameServed(server.url, "one.test")).toBe("one-2");
  expect(await nameServed(server.url, "new.test")).toBe("new-1");
  expect(await nameServed(server.url, "a.wild.test")).toBe("wild-1");

  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) received += piece.value.length;
  expect(received).toBe(body.length);
  expect(await server.stop()).toBe(0);
});

test("a renewed pair is found without a signal", async () => {
  const { server, certs } = await serverWithCertificates("polled");
  await using _ = server;
  makePair(certs, "main-2", "DNS:main.test");
  expect(await server.until((line) => line.event === "certificate renewed")).not.toBeNull();
  expect(await nameServed(server.url)).toBe("main-2");
});

test("a broken new pair is logged once, and the old one is served until a good one comes", async () => {
  const { server, certs } = await serverWithCertificates("broken");
  await using _ = server;
  const refusals = (): number =>
    server.log().filter((line) => line.event.startsWith("certificate reload failed")).length;
  makePair(join(root, "other"), "other", "DNS:other.test");
  cpSync(join(root, "other/public.crt"), join(certs, "public.crt")); // the new certificate with the old key
  server.signal("SIGHUP");
  expect(await server.until((line) => line.event.startsWith("certificate reload failed"))).toMatchObject({
    level: "error",
  });
  expect(await nameServed(server.url)).toBe("main-1");
  writeFileSync(join(certs, "one/private.key"), "no key");
  server.signal("SIGHUP");
  expect(await server.until((line) => String(line["message"]).includes("/one:"))).not.toBeNull();
  expect(await nameServed(server.url, "one.test")).toBe("one-1");
  expect(refusals()).toBe(2);
  makePair(certs, "main-3", "DNS:main.test");
  server.signal("SIGHUP");
  expect(await server.until((line) => line.event === "certificate renewed")).not.toBeNull();
  expect(await nameServed(server.url)).toBe("main-3");
  expect(refusals()).toBe(2);
});

test("a certificate without its key is refused at startup with a reason, and never means plain HTTP", async () => {
  const cwd = join(root, "none");
  makePair(join(cwd, "certs"), "half", "DNS:half.test");
  rmSync(join(cwd, "certs/private.key"));
  await using server = ServerProcess.spawn({ cwd, flags: ["--certs-dir", join(cwd, "certs")] });
  expect(await server.exited()).toBe(1);
  expect(server.errorText.value).toContain("there is public.crt, and no private.key");
  expect(existsSync(join(cwd, "d1"))).toBe(false);
});
