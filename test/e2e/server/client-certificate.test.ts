/**
 * AssumeRoleWithCertificate: a client presents a certificate over TLS and gets keys with the policy of its name.
 * Source: docs/reference/s3.md §6.3.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { ServerProcess } from "../../support/server-process.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-client-certificate-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function openssl(...args: string[]): void {
  const made = Bun.spawnSync(["openssl", ...args], { cwd: root });
  expect([made.exitCode, made.stderr.toString()]).toEqual([0, made.stderr.toString()]);
}
const NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];

function makeAuthority(folder: string, issuer?: string): void {
  mkdirSync(join(root, folder), { recursive: true });
  const files = ["-keyout", `${folder}/ca.key`, "-out", `${folder}/public.crt`];
  if (issuer !== undefined) files.push("-CA", `${issuer}/public.crt`, "-CAkey", `${issuer}/ca.key`);
  openssl("req", "-x509", ...NEW_KEY, "-days", "2", "-subj", `/CN=${basename(folder)}`, ...files);
}
function makeClient(name: string, authority: string, usage: string): void {
  openssl("req", ...NEW_KEY, "-subj", `/CN=${name}`, "-keyout", `${name}.key`, "-out", `${name}.csr`);
  Bun.spawnSync(["sh", "-c", `printf 'extendedKeyUsage=${usage}\\nbasicConstraints=CA:FALSE\\n' > ${name}.ext`], {
    cwd: root,
  });
  const by = [
    "-CA",
    `${authority}/public.crt`,
    "-CAkey",
    `${authority}/ca.key`,
    "-CAcreateserial",
    "-extfile",
    `${name}.ext`,
  ];
  openssl("x509", "-req", "-days", "2", "-in", `${name}.csr`, ...by, "-out", `${name}.crt`);
}

/** The status and body of the response. */
async function assume(url: string, client: string | null, servername = ""): Promise<{ status: number; text: string }> {
  const { promise, resolve, reject } = Promise.withResolvers<{ status: number; text: string }>();
  const pair =
    client === null
      ? {}
      : { cert: readFileSync(join(root, `${client}.crt`)), key: readFileSync(join(root, `${client}.key`)) };
  const target = `${url}/?Action=AssumeRoleWithCertificate&Version=2011-06-15`;
  const asked = request(
    target,
    { method: "POST", rejectUnauthorized: false, agent: false, servername, ...pair },
    (answer) => {
      let text = "";
      answer.on("data", (chunk) => (text += String(chunk)));
      answer.on("end", () => resolve({ status: answer.statusCode ?? 0, text }));
    },
  );
  asked.on("error", reject);
  asked.end();
  return await promise;
}

test("a client certificate of a trusted authority gives the policy of its name, and others give none", async () => {
  mkdirSync(join(root, "server"));
  const certs = join(root, "certs");
  // Only the intermediate CA is trusted. The root above it must not be needed, and must not be trusted.
  makeAuthority("strangers");
  makeAuthority("certs/CAs", "strangers");
  openssl(
    "req",
    "-x509",
    ...NEW_KEY,
    "-days",
    "2",
    "-subj",
    "/CN=localhost",
    "-keyout",
    "certs/private.key",
    "-out",
    "certs/public.crt",
  );
  makeClient("readonly", "certs/CAs", "clientAuth");
  makeClient("no-such-policy", "certs/CAs", "clientAuth");
  makeClient("readwrite", "certs/CAs", "serverAuth");
  makeClient("consoleAdmin", "strangers", "clientAuth");
  const server = await ServerProcess.start({
    cwd: join(root, "server"),
    flags: ["--certs-dir", certs],
    env: { MINIO_IDENTITY_TLS_ENABLE: "on", NODE_EXTRA_CA_CERTS: join(root, "strangers/public.crt") },
  });
  try {
    const good = await assume(server.url, "readonly");
    expect([good.status, good.text.includes("<SessionToken>")]).toEqual([200, true]);
    const code = async (client: string | null): Promise<string | undefined> =>
      /<Code>([^<]*)/.exec((await assume(server.url, client)).text)?.[1];
    expect(await code(null)).toBe("MissingParameter");
    expect(await code("no-such-policy")).toBe("InvalidParameterValue");
    expect(await code("readwrite")).toBe("InvalidClientCertificate");
    expect(await code("consoleAdmin")).toBe("InvalidClientCertificate");
    // A server name selects another context, which must not fall back to the authorities of the system.
    expect((await assume(server.url, "readonly", "localhost")).status).toBe(200);
    expect((await assume(server.url, "consoleAdmin", "localhost")).status).toBe(400);
  } finally {
    await server.stop();
  }
});
