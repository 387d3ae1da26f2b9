/** Starts nginx as a TLS proxy in front of a server, with the configuration that docs/deploy/tls.md recommends. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makePair } from "../../e2e/server/certificate-pair.ts";
import { reservePort } from "../../support/reserve-port.ts";
import { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const GUIDE = join(import.meta.dir, "../../../docs/deploy/tls.md");

export interface TlsProxy extends AsyncDisposable {
  readonly port: number;
}

/**
 * Starts the proxy on loopback, with a self-signed certificate for `domain` and its subdomains. Needs no privileges.
 * Throws if nginx is not installed, or exits.
 */
export async function startTlsProxy(domain: string, serverPort: number): Promise<TlsProxy> {
  const executable = Bun.which("nginx", { PATH: `${process.env["PATH"]}:/usr/sbin` });
  if (executable === null) throw new Error("nginx is not installed");

  const folder = mkdtempSync(join(tmpdir(), "sherd-proxy-"));
  const port = reservePort();
  makePair(folder, domain, `DNS:${domain},DNS:*.${domain}`);
  writeFileSync(join(folder, "nginx.conf"), configuration(port, serverPort));

  const nginx = ServerProcess.spawnExactly([executable, "-p", folder, "-c", "nginx.conf", "-e", "stderr"], folder, {});
  const stop = async (): Promise<void> => {
    await nginx.kill();
    rmSync(folder, { recursive: true, force: true });
  };

  const client = new S3Client(`https://127.0.0.1:${port}`, "", "");
  await waitFor("nginx to listen", async () => nginx.hasExited || (await client.get("/")).status !== 0);
  if (nginx.hasExited) {
    await nginx.exited();
    await stop();
    throw new Error(`nginx has exited: ${nginx.errorText.value}`);
  }
  return { port, [Symbol.asyncDispose]: stop };
}

/** Returns a configuration for a single process that writes only below its prefix. */
function configuration(port: number, serverPort: number): string {
  const recommended = /```nginx\n(server \{.*?)```/s.exec(readFileSync(GUIDE, "utf8"))?.[1];
  if (recommended === undefined) throw new Error(`${GUIDE} has no server block for nginx`);

  const server = recommended
    .replace("listen 443", `listen 127.0.0.1:${port}`)
    .replace("127.0.0.1:9000", `127.0.0.1:${serverPort}`)
    .replace(/\S+fullchain\.pem/, "public.crt")
    .replace(/\S+privkey\.pem/, "private.key");
  const temporaryPaths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((use) => `${use}_temp_path ${use};`);

  return `
    daemon off;
    master_process off;
    pid nginx.pid;
    events {}
    http {
      access_log off;
      ${temporaryPaths.join("\n")}
      ${server}
    }`;
}
