/** Operator starts the story's servers in one temporary folder, and runs the guides' commands against the servers. */
import { expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runMc } from "#app/client/run.ts";
import { STATUS_SUMMARY, type StatusSummary } from "#base/observe/status/status-summary.ts";
import { realClock } from "#base/sys/clock.ts";
import { realRng } from "#base/sys/rng.ts";
import { startMinio } from "../../support/minio.ts";
import { PROGRAM } from "../../support/program.ts";
import { reservePort } from "../../support/reserve-port.ts";
import { S3Client } from "../../support/s3-client.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { must } from "./inventory.ts";

/** How a server is started. */
export interface Setup {
  /** The drive argument, relative to the operator's folder. */
  drives: string;
  /** The value of MINIO_KMS_SECRET_KEY. */
  keys: string;
  flags?: readonly string[];
}

export class Operator implements AsyncDisposable {
  readonly home = mkdtempSync(join(tmpdir(), "sherd-story-"));
  /** By alias. An alias keeps its port across restarts. */
  private readonly ports = new Map<string, number>();
  private readonly running = new Map<string, { readonly url: string; stop(): Promise<unknown> }>();

  /** Starts MinIO in place of the alias's running server. */
  async startMinio(alias: string, { drives, keys }: Setup): Promise<void> {
    await this.stop(alias);
    const server = await startMinio({
      drives: join(this.home, drives),
      keys: { user: USER, secret: SECRET, region: "us-east-1" },
      env: { MINIO_KMS_SECRET_KEY: keys },
      port: this.portOf(alias),
    });
    this.running.set(alias, { url: server.client.endpoint, stop: server.stop });
  }

  /** Starts sherd in place of the alias's running server. */
  async startSherd(alias: string, { drives, keys, flags = [] }: Setup): Promise<ServerProcess> {
    await this.stop(alias);
    const server = await ServerProcess.start({
      cwd: this.home,
      endpoints: [join(this.home, drives)],
      flags: ["--address", `127.0.0.1:${this.portOf(alias)}`, "--allow-root-drive", ...flags],
      env: { ...this.environment(), MINIO_KMS_SECRET_KEY: keys },
    });
    this.running.set(alias, server);
    return server;
  }

  async stop(alias: string): Promise<void> {
    await this.running.get(alias)?.stop();
    this.running.delete(alias);
  }

  urlOf(alias: string): string {
    return this.running.get(alias)?.url ?? "";
  }

  /** Returns a client with the root credentials. */
  s3(alias: string): S3Client {
    return new S3Client(this.urlOf(alias), USER, SECRET);
  }

  async summary(alias: string): Promise<StatusSummary> {
    const { text } = await must(this.s3(alias).adminGet("sherd/summary"));
    return STATUS_SUMMARY.parse(JSON.parse(text));
  }

  /** Runs a client command in this process, checks the exit code, and returns the output. `~` stands for `home`. */
  async mc(line: string, { code = 0, input = "" } = {}): Promise<string> {
    let output = "";
    const write = (data: string | Uint8Array): void => {
      output += Buffer.from(data).toString();
    };

    const actual = await runMc("mc", line.replaceAll("~", this.home).split(" "), {
      env: this.environment(),
      homeFolder: () => this.home,
      clock: realClock(),
      rng: realRng(),
      columns: null,
      ask: null,
      input: () => new Blob([input]).stream(),
      write: async (data) => write(data),
      writeError: write,
      signal: new AbortController().signal,
    });
    expect(actual, `mc ${line}\n${output}`).toBe(code);
    return output;
  }

  /** Runs the program in `home`, like `mc`. The command must exit with 0. `keys` are the master keys. */
  async sherd(line: string, keys = ""): Promise<string> {
    const command = [...PROGRAM, ...line.replaceAll("~", this.home).split(" ")];
    const env = { ...this.environment(), MINIO_KMS_SECRET_KEY: keys };
    const child = Bun.spawn(command, { cwd: this.home, env, stderr: "pipe" });

    const output = (await Promise.all([child.stdout.text(), child.stderr.text()])).join("");
    expect(await child.exited, `sherd ${line}\n${output}`).toBe(0);
    return output;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.running.keys()].map((alias) => this.stop(alias)));
    rmSync(this.home, { recursive: true, force: true });
  }

  private portOf(alias: string): number {
    return this.ports.getOrInsertComputed(alias, () => reservePort());
  }

  private environment(): Record<string, string> {
    const env: Record<string, string> = {
      HOME: this.home,
      SSL_CERT_DIR: join(this.home, "trusted"),
      SHERD_ROOT_USER: USER,
      SHERD_ROOT_PASSWORD: SECRET,
    };
    for (const [alias, { url }] of this.running) env[`MC_HOST_${alias}`] = url.replace("//", `//${USER}:${SECRET}@`);
    return env;
  }
}
