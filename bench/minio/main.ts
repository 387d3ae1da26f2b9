/**
 * Compares sherd with MinIO under warp and other ready-made clients, and makes the headline tables and the chart. Both
 * servers run at once and take turns row by row, so a machine whose speed drifts slows them alike.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "#base/core/message-of.ts";
import { Deployment, type Setup } from "./deployment.ts";
import { figureTables, lineOf, profileTables, type Result, render } from "./headline.ts";
import { type Measurement, measureRow, measureStart, type ServerName } from "./measure.ts";
import { describeMachine, findProgram, progress, versionOf, withCleanUp } from "./programs.ts";
import { ResultsFile } from "./results-file.ts";
import { ROWS, SETUPS, START, WARM_UP } from "./rows.ts";

const USAGE = `bun bench/minio/main.ts [options]     needs minio (or MINIO=FILE), warp, aws, rclone and s5cmd on the PATH
  --record        save each finished row in bench/results/warp.jsonl, and update the tables and the chart
  --render        only update the tables and the chart from that file
  --only REGEX    only these rows, for example 'PUT 10|mixed|start'
  --setups REGEX  only some of 'one drive', 'four drives' and 'four nodes'
  --seconds N     warp's duration; twice as long for mixed (5)
  --warm-up N     seconds of warm-up for each sherd node, because each node compiles its own code (15)
  --without-sha   disable the CPU's SHA instructions in both servers (x86-64 only)
  --where DIR     the folder for the drives, on a disk with 15 GB free (/var/tmp)
  --sherd FILE    the executable (dist/sherd)`;
/** Go reads the first variable. Bun's BoringSSL and sherd's codec read the second. */
const WITHOUT_SHA = { GODEBUG: "cpu.sha=off", OPENSSL_ia32cap: "~0:~0x20000000" };
/** MinIO compiles nothing, and needs only to open its connections and to fill its buffer pools. */
const MINIO_WARM_UP_SECONDS = 2;

const { values } = parseArgs({
  options: {
    help: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
    render: { type: "boolean", default: false },
    only: { type: "string", default: "" },
    setups: { type: "string", default: "" },
    seconds: { type: "string", default: "5" },
    "warm-up": { type: "string", default: "15" },
    "without-sha": { type: "boolean", default: false },
    where: { type: "string", default: "/var/tmp" },
    sherd: { type: "string", default: join(import.meta.dir, "../../dist/sherd") },
  },
});
const seconds = Number(values.seconds);
const isShaDisabled = values["without-sha"];
const only = new RegExp(values.only);
const rows = ROWS.filter(({ name }) => only.test(name));
const setups = SETUPS.filter(({ name }) => new RegExp(values.setups).test(name));

const hasWork = setups.length > 0 && (rows.length > 0 || only.test(START));
if (values.help || !hasWork || !(seconds >= 1) || (isShaDisabled && process.arch !== "x64")) {
  console.error(USAGE);
  process.exit(values.help ? 0 : 2);
}

const file = new ResultsFile<Result>("warp");
if (values.render) {
  render(file.read());
  process.exit(0);
}

// Asking for the versions finds a missing program early, and loads each program into the page cache.
const programs = { sherd: findProgram(values.sherd), minio: findProgram(Bun.env["MINIO"] || "minio") };
const serverVersions = [`sherd ${await versionOf(programs.sherd)}`, `MinIO ${await versionOf(programs.minio)}`];
const clientVersions = new Map<string, string>();
for (const name of new Set(rows.map(({ client }) => client))) clientVersions.set(name, await versionOf(name));

const results: Result[] = [];
const deployments: Deployment[] = [];

/** Measures a row on both servers, and keeps the result if the row was asked for. */
async function compare(
  { name: setup }: Setup,
  { name: row, client }: { readonly name: string; readonly client?: string },
  measure: (server: ServerName) => Promise<Measurement>,
): Promise<void> {
  const sherd = await measure("sherd");
  progress(`${setup}: ${row.padEnd(24)} sherd ${lineOf(sherd)}`);
  const minio = await measure("minio");
  progress(`${setup}: ${row.padEnd(24)} MinIO ${lineOf(minio)}`);
  if (!only.test(row)) return;

  const date = new Date().toISOString().slice(0, 10);
  const versions = [...serverVersions];
  if (client !== undefined) versions.push(`${client} ${clientVersions.get(client)}`);
  const result = { row, setup, isShaDisabled, date, machine: describeMachine(), versions, sherd, minio };
  results.push(result);
  if (!values.record) return;

  file.save(result, (old) => old.row === row && old.setup === setup && old.isShaDisabled === isShaDisabled);
  render(file.read());
}

/** Reports a failure and goes on, so that the failure does not cost the other results. */
async function attempt(what: string, work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    progress(`FAILED: ${what}: ${messageOf(error)}`);
    process.exitCode = 1;
  }
}

async function runSetup(setup: Setup, root: string): Promise<void> {
  const configured = isShaDisabled ? { ...setup, environment: WITHOUT_SHA } : setup;
  const pair = {
    sherd: new Deployment(programs.sherd, mkdtempSync(join(root, "sherd-")), configured),
    minio: new Deployment(programs.minio, mkdtempSync(join(root, "minio-")), configured),
  };
  deployments.push(pair.sherd, pair.minio);

  await compare(setup, { name: START }, (server) => measureStart(pair[server]));
  if (rows.length === 0) return;

  progress(`${setup.name}: warming up`);
  const warmUpSeconds = Number(values["warm-up"]) * setup.nodes;
  await attempt("warm-up of sherd", () => measureRow(WARM_UP, "sherd", pair.sherd, warmUpSeconds));
  await attempt("warm-up of MinIO", () => measureRow(WARM_UP, "minio", pair.minio, MINIO_WARM_UP_SECONDS));

  for (const row of rows) {
    const measure = (server: ServerName): Promise<Measurement> => measureRow(row, server, pair[server], seconds);
    await attempt(`${setup.name}: ${row.name}`, () => compare(setup, row, measure));
  }
}

async function stopServers(): Promise<void> {
  await Promise.all(deployments.splice(0).map((on) => on.stop()));
}

mkdirSync(values.where, { recursive: true });
const folder = mkdtempSync(join(resolve(values.where), "bench-"));
progress(`${describeMachine()}, drives in ${folder}`);

await withCleanUp(
  async () => {
    for (const setup of setups) {
      await attempt(setup.name, () => runSetup(setup, folder));
      await stopServers();
    }
    console.log(`${figureTables(results)}\n\n${profileTables(results)}`);
  },
  async () => {
    await stopServers();
    progress(`removing ${folder}`);
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  },
);
