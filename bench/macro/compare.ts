/**
 * Compares builds of sherd: server CPU for requests of 4 KiB. All builds run at once and take turns in short bursts,
 * so a machine whose speed drifts slows them alike. Differences of a few percent show, which separate runs hide.
 * `bun bench/macro/compare.ts [--nodes 4] [--drives 4] [--rounds 20] [--where DIR] OLD NEW…`.
 * `--as-user` sends the requests as a user with a policy, instead of as root.
 * `--profile DIR` has the first node of each build write a CPU profile there.
 */

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { ENGINE_OPTIONS } from "#base/sys/process-life.ts";
import { AdminClient } from "../../test/support/admin-client.ts";
import { S3Client } from "../../test/support/s3-client.ts";
import { callAt } from "../../test/support/server.ts";
import { freePort } from "./server-process.ts";

const { values, positionals: binaries } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { type: "string", default: "1" },
    drives: { type: "string", default: "4" },
    rounds: { type: "string", default: "20" },
    where: { type: "string", default: "/var/tmp" },
    "as-user": { type: "boolean", default: false },
    profile: { type: "string" },
  },
});
const NODES = Number(values.nodes);
const ROUNDS = Number(values.rounds);
/** Rounds before the measurement, in which the optimizing compilers do most of their work. */
const WARM_UP_ROUNDS = Math.ceil(ROUNDS / 2);
const BURST = 320;
const CLIENTS = 16;
const METHODS = ["PUT", "GET", "HEAD", "LIST", "DELETE"] as const;
const BODY = crypto.getRandomValues(new Uint8Array(4096));
const [USER, PASSWORD] = ["bench-user", "bench-password"];
const FROM_LOOPBACK = { IpAddress: { "aws:SourceIp": "127.0.0.0/8" } };
const POLICY = {
  Version: "2012-10-17",
  Statement: [
    { Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::bucket/*", Condition: FROM_LOOPBACK },
    { Effect: "Allow", Action: "s3:ListBucket", Resource: "arn:aws:s3:::bucket" },
    { Effect: "Deny", Action: "s3:*", Resource: "arn:aws:s3:::bucket/private/*" },
  ],
};

/** The CPU time of all threads, from the scheduler: the ticks of /proc/PID/stat are too coarse for one burst. */
function cpuSecondsOf(pid: number): number {
  let ns = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`))
    try {
      ns += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10);
    } catch (error) {
      if (!["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
  return ns / 1e9;
}

class Build {
  /** By method: the CPU seconds per 1,000 requests of each round. */
  readonly costs = new Map(METHODS.map((method): [string, number[]] => [method, []]));
  private readonly folder = mkdtempSync(join(resolve(values.where), "bench-"));
  private readonly children: Bun.Subprocess[] = [];
  private readonly clients: S3Client[] = [];

  constructor(readonly binary: string) {}

  async start(): Promise<void> {
    const port = await freePort();
    const drives = values.drives === "1" ? "d1" : `d{1...${values.drives}}`;
    const endpoints = NODES === 1 ? `./${drives}` : `http://127.0.1.{1...${NODES}}:${port}/proc/self/cwd/${drives}`;
    for (let node = 0; node < NODES; node++) {
      const [cwd, address] = [`${this.folder}/n${node}`, `127.0.1.${node + 1}:${port}`];
      mkdirSync(cwd);
      const profile = `--cpu-prof --cpu-prof-dir=${resolve(values.profile ?? ".")} --cpu-prof-name=${basename(this.binary)}.cpuprofile`;
      const env = {
        ...{ MINIO_ROOT_USER: USER, MINIO_ROOT_PASSWORD: PASSWORD, MINIO_CI_CD: "1", MINIO_BROWSER: "off" },
        ...ENGINE_OPTIONS, // so that the server does not restart itself, which ends a profile
        ...(node === 0 && values.profile !== undefined ? { BUN_OPTIONS: profile } : {}),
      };
      const command = [resolve(this.binary), "server", "--address", address, endpoints];
      this.children.push(Bun.spawn(command, { cwd, env, stdout: "ignore", stderr: "ignore" }));
      this.clients.push(new S3Client(`http://${address}`, USER, PASSWORD));
    }
    for (const client of this.clients) {
      while ((await client.get("/")).status !== 200) {
        if (this.children.some(({ exitCode }) => exitCode !== null)) throw new Error(`${this.binary} did not start`);
        await Bun.sleep(100);
      }
    }
    await this.clients[0]?.put("/bucket", "");
    if (values["as-user"]) await this.switchToUser({ host: "127.0.1.1", port });
  }

  private async switchToUser(at: { host: string; port: number }): Promise<void> {
    const root = new AdminClient(
      { call: (method, path, options = {}) => callAt(at, method, path, options) },
      USER,
      PASSWORD,
    );
    await root.call("PUT", "add-canned-policy", { query: "name=app", plain: POLICY });
    await root.call("PUT", "add-user", { query: "accessKey=app", sealed: { secretKey: PASSWORD, policy: "app" } });
    for (const [i, { endpoint }] of this.clients.entries()) this.clients[i] = new S3Client(endpoint, "app", PASSWORD);
  }

  async burst(method: string, round: number): Promise<void> {
    const cpu = (): number => this.children.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
    const before = cpu();
    let next = 0;
    const client = async (): Promise<void> => {
      for (let i = next++; i < BURST; i = next++) {
        const to = this.clients[i % NODES] as S3Client;
        const { status, text } =
          method === "LIST"
            ? await to.get("/bucket", "list-type=2&max-keys=50")
            : await to.call(method, `/bucket/${round}/${i}`, method === "PUT" ? { body: BODY } : {});
        if (status === 0 || status >= 300) throw new Error(`${this.binary}: ${method}: ${status} ${text}`);
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
    await Bun.sleep(10); // the drives settle after the last response
    if (round >= 0) this.costs.get(method)?.push(((cpu() - before) * 1000) / BURST);
  }

  async stop(): Promise<void> {
    for (const child of this.children) child.kill("SIGTERM");
    await Promise.all(this.children.map(({ exited }) => exited));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

function median(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? Number.NaN;
}

const builds = binaries.map((binary) => new Build(binary));
try {
  for (const build of builds) await build.start();
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++)
    for (const method of METHODS)
      for (const build of round % 2 === 0 ? builds : builds.toReversed()) await build.burst(method, round);
} finally {
  await Promise.all(builds.map((build) => build.stop()));
}
console.log(`CPU seconds per 1,000 requests, and the ratio to the first build: medians of ${ROUNDS} rounds`);
for (const { binary, costs } of builds) {
  const cells = METHODS.map((method) => {
    const [own, first] = [costs.get(method) ?? [], builds[0]?.costs.get(method) ?? []];
    const ratio = median(own.map((cost, round) => cost / (first[round] as number)));
    return `${method} ${median(own).toFixed(3)} ×${ratio.toFixed(2)}`;
  });
  console.log([basename(binary).padEnd(12), ...cells].join("   "));
}
