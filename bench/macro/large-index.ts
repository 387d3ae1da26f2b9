/**
 * Whether the size of a key index matters to clients: they write through two rounds of the scanner and of the scrub.
 * Exit status 1 if a request fails, a drive or an index is given up, or a turn of the event loop takes over 200 ms.
 * `bun bench/macro/large-index.ts --where /mnt/disk [--start dist/sherd] [--rows 30000000] [--seconds 30]`
 *
 * The store is one drive, since all drives of a set have the same keys. It is made once, with SQL, and stays below
 * `--where`: 30 million rows take 7 GB. The rows belong to a bucket that does not exist, because the jobs would report
 * rows without files as lost objects. So this finds work that grows with the file. `make test SUITE=hard-disks` has
 * writes all over it.
 */
import { Database } from "bun:sqlite";
import { existsSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { renewIndexChecksums } from "../../test/support/index-checksums.ts";
import { ServerProcess } from "../../test/support/server-process.ts";
import { PUBLIC_METRICS, TURN_MS_MAX, WatchedNode } from "./watched-node.ts";

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    rows: { type: "string", default: "30000000" },
    seconds: { type: "string", default: "30" },
  },
});
const ROWS = Number(values.rows);
const FOLDER = resolve(values.where, `large-index-${ROWS}`);
const OWN = `${FOLDER}/d1/.minio.sys/sherd`;
const JOBS = { scan: "sherd_scanner_rounds_total", scrub: "sherd_scrub_rounds_total" };
const CLIENTS = 8;
/** Clients overwrite so many keys. With more, the throttled jobs would take hours. */
const KEYS = 200;
const PAUSE_MS = 20;
const BODY = new Uint8Array(4096);

function start(): Promise<ServerProcess> {
  return ServerProcess.start({
    cwd: FOLDER,
    program: [resolve(values.start)],
    endpoints: ["./d1"],
    flags: ["--allow-root-drive", "--scrub-bandwidth", "1GiB"],
    env: PUBLIC_METRICS,
  });
}

async function prepare(): Promise<void> {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(`${FOLDER}/d1`, { recursive: true });
  await using server = await start();
  await server.client.put("/written", "");
  await server.client.put("/written/0", BODY);
  await server.stop();

  const index = new Database(`${OWN}/index.db`);
  index.run("pragma journal_mode = off");
  index.run(
    `with recursive numbers (n) as (select 1 union all select n + 1 from numbers where n < ?1)
     insert into rows select 'large', printf('%064d', n), value, own, counts, extra, secondary
     from numbers cross join (select * from rows limit 1)`,
    [ROWS],
  );
  index.run("pragma journal_mode = wal");
  index.close();

  renewIndexChecksums(`${OWN}/index.db`);
  writeFileSync(`${FOLDER}/prepared`, "");
}

/** Returns whether all went well. */
async function runRound(round: number): Promise<boolean> {
  for (const job of Object.keys(JOBS)) {
    mkdirSync(`${OWN}/${job}`, { recursive: true });
    writeFileSync(`${OWN}/${job}/position.json`, JSON.stringify({ version: 1, round, startedMs: 0, endedMs: 0 }));
  }

  await using server = await start();
  const node = new WatchedNode(server);
  const load = { isOver: false, sent: 0, failed: 0, worstMs: 0 };
  const write = async (): Promise<void> => {
    while (!load.isOver) {
      const beganMs = performance.now();
      const { status } = await server.client.put(`/written/${load.sent++ % KEYS}`, BODY);
      if (status !== 200) load.failed++;
      load.worstMs = Math.max(load.worstMs, performance.now() - beganMs);
      await Bun.sleep(PAUSE_MS);
    }
  };
  const clients = Array.from({ length: CLIENTS }, write);

  // What the end of a round has started may trouble the clients only later.
  for (let secondsLeft = Number(values.seconds); secondsLeft > 0; ) {
    await Bun.sleep(1_000);
    await node.sample();
    if (Object.values(JOBS).every((rounds) => node.metric(rounds) > 0)) secondsLeft--;
  }
  load.isOver = true;
  await Promise.all(clients);
  await server.stopForWarnings();

  const trouble = node.trouble();
  const requests = `${load.sent} PUTs, ${load.failed} failed, worst ${load.worstMs.toFixed(0)} ms`;
  process.stdout.write(`round ${round}: ${requests}; ${node}\n`);
  for (const line of trouble) process.stdout.write(`${JSON.stringify(line)}\n`);
  return load.failed === 0 && trouble.length === 0 && node.longestTurn.ms <= TURN_MS_MAX;
}

if (!existsSync(`${FOLDER}/prepared`)) await prepare();

for (const round of [1, 2]) if (!(await runRound(round))) process.exitCode = 1;

// An index that was rebuilt would have lost the rows, and proved nothing.
const bytesPerRow = statSync(`${OWN}/index.db`).size / ROWS;
process.stdout.write(`${ROWS} rows of ${bytesPerRow.toFixed(0)} bytes\n`);
if (bytesPerRow < 64) process.exitCode = 1;
