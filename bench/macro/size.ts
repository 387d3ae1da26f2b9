/**
 * What grows with the number of keys. It fills one store with small objects by real PUTs. At each size it measures a
 * PUT, memory, the start after a clean stop and after kill -9, a full listing, a pass of the scrub and the rebuild
 * of a drive. Costs are given per key, so a column that rises from one size to the next is a fault.
 * `bun bench/macro/size.ts --start dist/sherd --where DIR [--keys 1000000,5000000] [--drives 4]`
 * `--sample SECONDS` ends the scrub and the rebuild after that time, and extrapolates their duration.
 * Each key takes two inodes and up to two blocks on each drive.
 */
import { mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { type LogLine, SECRET, ServerProcess, USER } from "../../test/support/server-process.ts";
import { type Call, Client, Payload, runLoad } from "./load.ts";
import { usageOf } from "./server-process.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "/var/tmp" },
    keys: { type: "string", default: "1000000,5000000" },
    drives: { type: "string", default: "4" },
    sample: { type: "string", default: "Infinity" },
  },
});
const BODY = Payload.random(100);
const DIRECTORIES = 4096;
const PROGRESS_KEYS = 100_000;
/** Enough to include the deferred work of applying the commit logs several times. */
const MEASURED_PUTS = 300_000;
const SAMPLE_MS = Number(values.sample) * 1000;
const DAY_MS = 86_400_000;

/** Consecutive keys go to different directories, as hashed names do. */
const pathOf = (n: number): string => `/size/${((n * 2_654_435_761) % DIRECTORIES).toString(16)}/${n}`;

class Store {
  keys = 0;
  private server!: ServerProcess;
  private client!: Client;
  private startedMs = 0;

  constructor(private readonly folder: string) {}

  /** The scanner is slow, and by default the scrub is off, so that their work is not counted in the other rows. */
  async start(flags = ["--scrub-days", "0"]): Promise<void> {
    this.startedMs = performance.now();
    this.server = await ServerProcess.start({
      cwd: this.folder,
      program: [resolve(values.start)],
      endpoints: [`./d{1...${values.drives}}`],
      flags: ["--allow-root-drive", "--scanner-speed", "slowest", ...flags],
      env: { MINIO_PROMETHEUS_AUTH_TYPE: "public" },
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

  /** Returns the number of keys added. */
  async fill(keys: number): Promise<number> {
    const before = this.keys;
    const call = (): Call | null => {
      if (this.keys >= keys) return null;
      if (this.keys % PROGRESS_KEYS === 0) console.error(`${this.keys} of ${keys} keys`);
      return { method: "PUT", path: pathOf(this.keys++), body: BODY };
    };
    const { failures, firstFailure } = await runLoad(this.client, { clients: 64, seconds: DAY_MS / 1000, call });
    if (failures > 0) throw new Error(firstFailure);
    return this.keys - before;
  }

  async list(): Promise<number> {
    let listed = 0;
    for (let token: string | undefined = ""; token !== undefined; ) {
      const query: string = `${token === "" ? "" : `continuation-token=${encodeURIComponent(token)}&`}list-type=2`;
      const page = await this.send({ method: "GET", path: "/size", query });
      listed += Number(/<KeyCount>(\d+)/.exec(page)?.[1]);
      token = /<NextContinuationToken>([^<]*)/.exec(page)?.[1];
    }
    if (listed !== this.keys) throw new Error(`${listed} of ${this.keys} keys are listed`);
    return listed;
  }

  /** Waits for the end of the scrub or of the sample. Returns the number of keys scrubbed. */
  async scrubbed(): Promise<number> {
    const isFinished = (): boolean => this.server.lines.some((line) => line.includes('"scrub finished"'));
    while (!isFinished() && (await this.scrubbedSoFar()) === 0) await Bun.sleep(1_000);
    for (const endMs = performance.now() + SAMPLE_MS; !isFinished() && performance.now() < endMs; )
      await Bun.sleep(100);
    return await this.scrubbedSoFar();
  }

  private async scrubbedSoFar(): Promise<number> {
    const metrics = await this.send({ method: "GET", path: "/minio/v2/metrics/node" });
    return Math.min(this.keys, Number(/^sherd_scrub_objects_total\S* (\d+)/m.exec(metrics)?.[1]));
  }

  /** Waits for the end of the rebuild or of the sample. Returns the number of keys rebuilt. */
  async rebuilt(): Promise<number> {
    const isLast = ({ event, seconds }: LogLine): boolean =>
      event === "rebuild finished" || (event === "rebuild progress" && Number(seconds) * 1000 >= SAMPLE_MS);
    const line = await this.server.until(isLast, DAY_MS);
    if (line === null) throw new Error(`the server ended during the rebuild:\n${this.server.lines.join("\n")}`);
    return Math.min(this.keys, Number(line["keys"]));
  }

  /** Prints the server's CPU time per key, the time for all keys, and its memory. `work` returns its number of keys. */
  async measure(what: string, work: () => Promise<number>): Promise<void> {
    const [before, beganMs] = [usageOf(this.server.pid), performance.now()];
    const keys = await work();
    const micros = ((usageOf(this.server.pid).cpuSeconds - before.cpuSeconds) * 1e6) / keys;
    const label = keys < this.keys ? `${what}, from ${keys.toLocaleString("en-US")} keys` : what;
    this.show(label, `${micros.toFixed(1)} CPU-µs a key`, ((performance.now() - beganMs) * this.keys) / keys);
  }

  /** Prints the time from the start of the process until it has served an object. */
  async measureStart(what: string): Promise<void> {
    await this.start();
    await this.send({ method: "GET", path: pathOf(this.keys - 1) });
    this.show(what, `${usageOf(this.server.pid).cpuSeconds.toFixed(2)} CPU-s`, performance.now() - this.startedMs);
  }

  private show(what: string, cost: string, elapsedMs: number): void {
    const seconds = `${(elapsedMs / 1000).toFixed(1)} s`;
    const memory = `${(usageOf(this.server.pid).anonymousBytes / 2 ** 20).toFixed(0)} MiB`;
    console.log(`| ${[this.keys.toLocaleString("en-US"), what, cost, seconds, memory].join(" | ")} |`);
  }
}

async function measureAt(store: Store, folder: string, keys: number): Promise<void> {
  await store.fill(keys - Math.min(MEASURED_PUTS, keys / 2));
  await store.measure("PUT", () => store.fill(keys));
  await store.stop("kill");
  await store.measureStart("start after kill -9");
  await store.stop("stop");
  await store.measureStart("start after a clean stop");
  await store.measure("full listing", () => store.list());
  await store.stop("stop");

  for (let i = 1; i <= Number(values.drives); i++) {
    rmSync(join(folder, `d${i}/.minio.sys/sherd/scrub`), { recursive: true, force: true }); // so that a pass is due
  }
  await store.start(["--debug"]);
  await store.measure("scrub", () => store.scrubbed());
  await store.stop("stop");

  // The old drive returns afterwards. Deleting millions of files would make the file system slow at creating them.
  const [drive, old] = [join(folder, "d1"), join(folder, "old")];
  renameSync(drive, old);
  mkdirSync(drive);
  await store.start();
  await store.measure("rebuild of a drive", () => store.rebuilt());
  await store.stop("stop");
  renameSync(drive, join(folder, `rebuilt-at-${keys}`));
  renameSync(old, drive);
  await store.start();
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
