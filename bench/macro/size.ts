/**
 * What grows with the number of keys. It fills one store with small objects by real PUTs. At each size it measures a
 * PUT, memory, the start after a clean stop and after kill -9, a full listing, a round of the scanner and the rebuild
 * of a drive. Costs are given per key, so a column that rises from one size to the next is a fault.
 * `bun bench/macro/size.ts --start dist/sherd --where DIR [--keys 1000000,5000000] [--drives 4]`
 * Each key takes two inodes and up to two blocks on each drive.
 */
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { SECRET, ServerProcess, USER } from "../../test/cluster/server-process.ts";
import { type Call, Client, Payload, runLoad } from "./load.ts";
import { usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "/var/tmp" },
    keys: { type: "string", default: "1000000,5000000" },
    drives: { type: "string", default: "4" },
  },
});
const BODY = Payload.random(100);
const DIRECTORIES = 4096;
const PROGRESS_KEYS = 100_000;
/** Written right before kill -9, so that the commit logs have something to replay. */
const KILLED_KEYS = 10_000;
const DAY_MS = 86_400_000;

/** Consecutive keys go to different directories, as hashed names do. */
const pathOf = (n: number): string => `/size/${((n * 2_654_435_761) % DIRECTORIES).toString(16)}/${n}`;

class Store {
  keys = 0;
  private server!: ServerProcess;
  private client!: Client;
  private startedMs = 0;

  constructor(private readonly folder: string) {}

  async start(...flags: string[]): Promise<void> {
    this.startedMs = performance.now();
    this.server = await ServerProcess.start({
      cwd: this.folder,
      program: [resolve(values.start)],
      endpoints: [`./d{1...${values.drives}}`],
      flags: ["--allow-root-drive", "--scrub-days", "0", ...flags],
    });
    const keys = { accessKey: USER, secretKey: SECRET };
    this.client = new Client({ endpoint: new URL(this.server.url), ...keys, signsPayload: false });
  }

  async stop(how: "stop" | "kill"): Promise<void> {
    this.client.close();
    await this.server[how]();
  }

  async send(call: Call): Promise<string> {
    const { status, text } = await this.client.send(call, true);
    if (status !== 200) throw new Error(`${call.method} ${call.path}: ${status} ${text}`);
    return text;
  }

  async fill(keys: number): Promise<void> {
    const call = (): Call | null => {
      if (this.keys >= keys) return null;
      if (this.keys % PROGRESS_KEYS === 0) console.error(`${this.keys} of ${keys} keys`);
      return { method: "PUT", path: pathOf(this.keys++), body: BODY };
    };
    const { failures, firstFailure } = await runLoad(this.client, { clients: 64, seconds: DAY_MS / 1000, call });
    if (failures > 0) throw new Error(firstFailure);
  }

  async list(): Promise<void> {
    let listed = 0;
    for (let token: string | undefined = ""; token !== undefined; ) {
      const query: string = `${token === "" ? "" : `continuation-token=${encodeURIComponent(token)}&`}list-type=2`;
      const page = await this.send({ method: "GET", path: "/size", query });
      listed += Number(/<KeyCount>(\d+)/.exec(page)?.[1]);
      token = /<NextContinuationToken>([^<]*)/.exec(page)?.[1];
    }
    if (listed !== this.keys) throw new Error(`${listed} of ${this.keys} keys are listed`);
  }

  async logged(event: string): Promise<void> {
    if ((await this.server.until((line) => line.event === event, DAY_MS)) === null)
      throw new Error(`the server ended before "${event}":\n${this.server.lines.join("\n")}`);
  }

  /** Prints the server's CPU time for each of `keys` keys, the elapsed time, and its memory afterwards. */
  async measure(what: string, keys: number, work: () => Promise<void>): Promise<void> {
    const [before, beganMs] = [usageOf(this.server.pid), performance.now()];
    await work();
    const micros = ((usageOf(this.server.pid).cpuSeconds - before.cpuSeconds) * 1e6) / keys;
    this.show(what, `${micros.toFixed(1)} CPU-µs a key`, beganMs);
  }

  /** Prints the time from the start of the process until it has served an object. */
  async measureStart(what: string): Promise<void> {
    await this.start();
    await this.send({ method: "GET", path: pathOf(this.keys - 1) });
    this.show(what, `${usageOf(this.server.pid).cpuSeconds.toFixed(2)} CPU-s`, this.startedMs);
  }

  private show(what: string, cost: string, beganMs: number): void {
    const seconds = `${((performance.now() - beganMs) / 1000).toFixed(1)} s`;
    const memory = `${(usageOf(this.server.pid).anonymousBytes / 2 ** 20).toFixed(0)} MiB`;
    console.log(`| ${[this.keys.toLocaleString("en-US"), what, cost, seconds, memory].join(" | ")} |`);
  }
}

async function measureAt(store: Store, folder: string, keys: number): Promise<void> {
  const sampled = Math.ceil(keys / 5);
  await store.fill(keys - KILLED_KEYS - sampled);
  await store.measure("PUT", sampled, () => store.fill(keys - KILLED_KEYS));
  await store.fill(keys);
  await store.stop("kill");
  await store.measureStart("start after kill -9");
  await store.stop("stop");
  await store.measureStart("start after a clean stop");
  await store.measure("full listing", keys, () => store.list());
  await store.stop("stop");

  await store.start("--scanner-speed", "fastest", "--scanner-interval", "1s");
  await store.measure("scanner round", keys, () => store.logged("scan finished"));
  await store.stop("stop");

  // Deleting millions of files now would make the file system slow at creating them.
  renameSync(join(folder, "d1"), join(folder, `replaced-at-${keys}`));
  mkdirSync(join(folder, "d1"));
  await store.start();
  await store.measure("rebuild of a drive", keys, () => store.logged("rebuild finished"));
}

const folder = mkdtempSync(join(resolve(values.where), "bench-"));
const store = new Store(folder);
await store.start();
try {
  await store.send({ method: "PUT", path: "/size" });
  console.log("| keys | | server | elapsed | memory |\n|---|---|---|---|---|");
  for (const keys of values.keys.split(",")) await measureAt(store, folder, Number(keys));
} finally {
  await store.stop("kill");
  rmSync(folder, { recursive: true, force: true });
}
