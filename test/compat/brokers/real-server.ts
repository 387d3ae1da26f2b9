/** What the trials of event targets share: certificates, real servers on loopback, and a link that can be cut. */
import { chmodSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "../../support/wait-for.ts";

export const LOGIN = { user: "sherd", password: "open-sesame" };
const POSTGRES = [...new Bun.Glob("usr/lib/postgresql/*/bin/initdb").scanSync({ cwd: "/", absolute: true })];
/** Debian keeps servers out of an ordinary user's PATH. */
const PATH = [
  ...POSTGRES.map((path) => join(path, "..")),
  "/usr/lib/rabbitmq/bin",
  process.env["PATH"],
  "/usr/sbin",
].join(":");

export function isInstalled(program: string): boolean {
  return Bun.which(program, { PATH }) !== null;
}

/** A directory with a CA and a certificate for `localhost`, and the processes that were started in it. */
export class Sandbox implements AsyncDisposable {
  readonly dir = mkdtempSync(join(tmpdir(), "sherd-targets-"));
  /** As `--certs-dir`: it has only the CA. */
  readonly certsDir = join(this.dir, "certs");
  readonly caFile = join(this.certsDir, "CAs/ca.crt");
  readonly certFile = join(this.dir, "server.crt");
  readonly keyFile = join(this.dir, "server.key");
  readonly ca: string;
  private readonly processes: Bun.Subprocess[] = [];
  private readonly postmasters = new Set<Bun.Subprocess>();

  constructor() {
    chmodSync(this.dir, 0o777); // some servers do not run as root
    mkdirSync(join(this.certsDir, "CAs"), { recursive: true });
    const request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2";
    this.run(`${request} -subj /CN=ca -keyout ca.key -out ${this.caFile}`);
    this.run(
      `${request} -subj /CN=localhost -CA ${this.caFile} -CAkey ca.key -addext subjectAltName=DNS:localhost ` +
        "-addext basicConstraints=CA:FALSE -keyout server.key -out server.crt && chmod 644 server.key",
    );
    this.ca = readFileSync(this.caFile, "latin1");
  }

  /** Runs a shell command to its end. */
  run(command: string): string {
    const { exitCode, stdout, stderr } = Bun.spawnSync(["sh", "-c", command], {
      cwd: this.dir,
      env: { ...process.env, PATH },
    });
    if (exitCode !== 0) throw new Error(`${command}: ${stdout}${stderr}`);
    return stdout.toString();
  }

  /** Starts a server, and waits until `ready` succeeds. */
  async start<T>(command: string, ready: () => Promise<T>): Promise<T> {
    const log = join(this.dir, `${this.processes.length}.log`);
    const output = openSync(log, "a");
    const options = { cwd: this.dir, env: { ...process.env, PATH }, stdout: output, stderr: output, detached: true };
    const child = Bun.spawn(["sh", "-c", `exec ${command}`], options);
    this.processes.push(child);
    if (/\bpostgres -/.test(command)) this.postmasters.add(child);

    const { value } = await waitFor(`${command} to start; its output is in ${log}`, async () => {
      try {
        return { value: await ready() };
      } catch (cause) {
        if (child.exitCode === null && child.signalCode === null) return null;
        throw new Error(`${command} did not start: ${cause}\n${readFileSync(log, "utf8").slice(-2000)}`);
      }
    });
    return value;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.processes.toReversed()) {
      // PostgreSQL's backends leave the process group. They end on SIGQUIT to their parent.
      if (this.postmasters.has(child)) {
        child.kill("SIGQUIT");
        await child.exited;
      }
      Bun.spawnSync(["sh", "-c", `kill -s KILL -- -${child.pid}`]);
      await child.exited;
    }
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 10 });
  }
}

/** A port below the range from which the kernel picks, so that no connection takes it before the server does. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = 20_000 + Math.floor(Math.random() * 10_000);
    const server = createServer();
    const isFree = await new Promise((resolve) =>
      server.on("error", () => resolve(false)).listen(port, "127.0.0.1", () => resolve(true)),
    );
    if (!isFree) continue;
    await new Promise((resolve) => server.close(resolve));
    return port;
  }
}

/** Forwards TCP connections to a server. */
export class Link implements Disposable {
  /** The server's port. */
  to = 0;
  /** While set, bytes from the client are discarded and reported, as by a server that has hung. */
  onSwallowed: (() => void) | null = null;
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer((client) => {
    const upstream = connect(this.to, "127.0.0.1");
    client.on("data", (bytes) => (this.onSwallowed === null ? upstream.write(bytes) : this.onSwallowed()));
    upstream.pipe(client);
    for (const socket of [client, upstream]) {
      this.sockets.add(socket.setNoDelay());
      socket.on("error", () => "close follows").on("close", () => this.sockets.delete(socket));
    }
    client.on("close", () => upstream.destroy());
    upstream.on("close", () => client.end());
  });

  /** Returns the port for clients. */
  async listen(): Promise<number> {
    await new Promise<void>((resolve) => this.server.listen(0, "127.0.0.1", resolve));
    return (this.server.address() as { port: number }).port;
  }

  cut(): void {
    for (const socket of this.sockets) socket.destroy();
  }

  [Symbol.dispose](): void {
    this.cut();
    this.server.close();
  }
}
