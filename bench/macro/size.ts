/**
 * A large store on one drive, on sherd and on MinIO in turn. It writes millions of small objects, and then measures a
 * restart after kill -9, listings, sherd's takeover of MinIO's drive, and emptying the bucket.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "#base/core/message-of.ts";
import { Deployment } from "../minio/deployment.ts";
import { p99Of } from "../minio/measure.ts";
import { describeMachine, findProgram, progress, versionOf, withCleanUp } from "../minio/programs.ts";
import { markdownTable, rounded, writeSection } from "../minio/report.ts";
import { ResultsFile } from "../minio/results-file.ts";
import { BUCKET, empty, fill, goesOn, listAll, listFirstPage, pathOf, type Step } from "./size-steps.ts";

const USAGE = `bun bench/macro/size.ts [options]     needs minio on the PATH, or MINIO=FILE
  --record          save each finished step in bench/results/size.jsonl, and update the tables in bench/README.md
  --render          only update the tables from that file
  --server NAME     only sherd, or only minio, which includes sherd's takeover
  --objects N       each takes two inodes and 8.5 kB; filling stops before the disk is full (5000000)
  --folders N       the number of prefixes that the objects are spread over (4096)
  --fill-minutes N  stop filling after this time, and go on with the objects so far (600)
  --step-minutes N  stop each later step after this time, and report how far it came (120)
  --keep            do not remove the drive, which can take long
  --where DIR       the folder for the drive (/var/tmp)
  --sherd FILE      the executable (dist/sherd)`;
const ONE_DRIVE = { name: "one drive", nodes: 1, drives: 1, hasTls: false };
/** The filling is reported in parts. A part ends after this share of the objects or of the time. */
const FILL_SHARE = 1 / 10;
const POLL_MS = 500;
const PROGRESS_POLLS = 30;

interface StepResult {
  readonly name: string;
  readonly objects: number;
  readonly seconds: number;
  readonly p99Ms: number;
  readonly slowestMs: number;
  readonly cpuSeconds: number;
  /** The peak of the server's anonymous memory. */
  readonly memoryBytes: number;
  readonly retries: number;
  readonly stoppedBy: string;
}

interface Run {
  readonly server: string;
  readonly conditions: string;
  readonly steps: StepResult[];
}

const { values } = parseArgs({
  options: {
    help: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
    render: { type: "boolean", default: false },
    server: { type: "string" },
    objects: { type: "string", default: "5000000" },
    folders: { type: "string", default: "4096" },
    "fill-minutes": { type: "string", default: "600" },
    "step-minutes": { type: "string", default: "120" },
    keep: { type: "boolean", default: false },
    where: { type: "string", default: "/var/tmp" },
    sherd: { type: "string", default: join(import.meta.dir, "../../dist/sherd") },
  },
});
const servers = ["sherd", "MinIO"].filter((name) => name.toLowerCase() === (values.server ?? name).toLowerCase());
const wanted = Number(values.objects);
const folders = Number(values.folders);
const fillMs = Number(values["fill-minutes"]) * 60_000;
const stepMs = Number(values["step-minutes"]) * 60_000;
if (values.help || servers.length === 0 || ![wanted, folders, fillMs, stepMs].every((value) => value > 0)) {
  console.error(USAGE);
  process.exit(values.help ? 0 : 2);
}
const file = new ResultsFile<Run>("size");

// ---- reports

const COLUMNS = ["objects", "seconds", "objects/s", "p99, ms", "slowest, ms", "CPU seconds", "peak MiB"];

function cellsOf(step: StepResult): string[] {
  const { name, objects, seconds, p99Ms, slowestMs, cpuSeconds, memoryBytes, retries, stoppedBy } = step;
  const notes = [stoppedBy, retries > 0 ? `${retries} retries` : ""].filter((note) => note !== "");
  const figures = [seconds, objects / seconds, p99Ms, slowestMs, cpuSeconds, memoryBytes / 2 ** 20];
  return [
    notes.length === 0 ? name : `${name} (**${notes.join(", ")}**)`,
    objects > 0 ? objects.toLocaleString("en-US") : "–",
    ...figures.map((figure) => (figure > 0 ? rounded(figure) : "–")),
  ];
}

function reportOf({ server, conditions, steps }: Run): string {
  return `${markdownTable([server, ...COLUMNS], steps.map(cellsOf))}\n\n${conditions}\n`;
}

function render(): void {
  writeSection("bench/README.md", "size", file.read().map(reportOf).join("\n") || "No results are recorded.");
}

function addStep(run: Run, step: StepResult): void {
  run.steps.push(step);
  progress(`${run.server} | ${cellsOf(step).join(" | ")}`);
  if (!values.record) return;

  file.save(run, ({ server }) => server === run.server);
  render();
}

// ---- measurements

type Work = (step: Step) => Promise<unknown>;

/** Runs one step while it samples memory and shows progress. A step that throws is reported as "failed". */
async function measure(on: Deployment, name: string, limitMs: number, work: Work): Promise<StepResult> {
  const startMs = performance.now();
  const cpuBefore = on.cpuSeconds;
  const step: Step = { on, deadlineMs: startMs + limitMs, latenciesMs: [], objects: 0, retries: 0, stoppedBy: "" };
  const working = work(step).catch((error: unknown) => {
    progress(`FAILED: ${name}: ${messageOf(error)}`);
    step.stoppedBy = "failed";
    process.exitCode = 1;
  });

  const ended = working.then(() => true);
  let memoryBytes = 0;
  for (let polls = 1, isOver = false; !isOver; polls++) {
    isOver = (await Promise.race([ended, Bun.sleep(POLL_MS)])) === true;
    memoryBytes = Math.max(memoryBytes, on.anonymousBytes);
    if (polls % PROGRESS_POLLS === 0) progress(`  ${name}: ${step.objects} objects so far`);
  }

  const { objects, retries, stoppedBy, latenciesMs } = step;
  const seconds = (performance.now() - startMs) / 1000;
  const cpuSeconds = on.cpuSeconds - cpuBefore;
  const slowestMs = latenciesMs.reduce((a, b) => Math.max(a, b), 0);
  return { name, objects, seconds, p99Ms: p99Of(latenciesMs), slowestMs, cpuSeconds, memoryBytes, retries, stoppedBy };
}

/** Measures and reports a step. Returns true if the step is complete. */
async function runStep(run: Run, on: Deployment, name: string, work: Work): Promise<boolean> {
  const result = await measure(on, name, stepMs, work);
  addStep(run, result);
  return result.stoppedBy === "";
}

/** Returns the number of objects that were written. */
async function fillInParts(run: Run, on: Deployment): Promise<number> {
  const endMs = performance.now() + fillMs;
  let begun = 0;
  let stored = 0;
  const nextPath = (): string => pathOf(begun++, folders);

  while (stored < wanted && performance.now() < endMs) {
    const count = Math.min(Math.ceil(wanted * FILL_SHARE), wanted - stored);
    const limitMs = Math.min(fillMs * FILL_SHARE, endMs - performance.now());
    const part = await measure(on, "PUT", limitMs, (step) => fill(step, count, nextPath));
    stored += part.objects;

    const stoppedBy = part.stoppedBy === "time limit" ? "" : part.stoppedBy;
    addStep(run, { ...part, name: `PUT, up to ${stored.toLocaleString("en-US")}`, stoppedBy });
    if (stoppedBy !== "") break;
  }
  return stored;
}

async function startAndGet(on: Deployment, stored: number): Promise<void> {
  await on.start();
  await on.send({ method: "GET", path: pathOf(stored - 1, folders) });
}

/** sherd reports the usage of a bucket only when the key index is complete. */
async function waitForIndex(step: Step): Promise<void> {
  while (goesOn(step)) {
    const { text } = await step.on.send({ method: "GET", path: "/minio/admin/v3/datausageinfo" }, true);
    step.objects = JSON.parse(text).objectsCount ?? 0;
    if (step.objects > 0) return;
    await Bun.sleep(POLL_MS);
  }
}

/** Runs sherd on MinIO's drive, and then returns the drive to MinIO. */
async function takeOver(run: Run, minio: Deployment, sherd: Deployment, stored: number): Promise<void> {
  await minio.shutDown();
  await runStep(run, sherd, "sherd's takeover: start to first GET", () => startAndGet(sherd, stored));
  await runStep(run, sherd, "sherd's takeover: list the first page", listFirstPage);
  if (await runStep(run, sherd, "sherd's takeover: build the index", waitForIndex)) {
    await runStep(run, sherd, "sherd's takeover: list all", (step) => listAll(step, stored));
  }

  await sherd.shutDown();
  await minio.start();
}

/** `successor`: the sherd that takes over the drive; null = there is no takeover. */
async function runSteps(run: Run, on: Deployment, successor: Deployment | null): Promise<void> {
  await on.start();
  await on.send({ method: "PUT", path: BUCKET });
  const stored = await fillInParts(run, on);

  await on.stop();
  await runStep(run, on, "after kill -9: start to first GET", () => startAndGet(on, stored));
  await runStep(run, on, "list all", (step) => listAll(step, stored));
  if (successor !== null) await takeOver(run, on, successor, stored);

  if (await runStep(run, on, "empty the bucket", (step) => empty(step, stored))) {
    await runStep(run, on, "list the empty bucket", (step) => listAll(step, 0));
    await runStep(run, on, "delete the bucket", () => on.send({ method: "DELETE", path: BUCKET }));
  }
  console.log(reportOf(run));
}

async function runServer(server: string, program: string, sherd: string): Promise<void> {
  const date = new Date().toISOString().slice(0, 10);
  const version = await versionOf(program);
  const conditions = `Measured on ${date} with ${server} ${version} and ${folders} prefixes,\non ${describeMachine()}.`;

  mkdirSync(values.where, { recursive: true });
  const folder = mkdtempSync(join(resolve(values.where), "bench-"));
  const on = new Deployment(program, folder, ONE_DRIVE);
  const successor = server === "sherd" ? null : new Deployment(sherd, folder, ONE_DRIVE);
  progress(`${server} in ${folder} | step | ${COLUMNS.join(" | ")}`);

  await withCleanUp(
    () => runSteps({ server, conditions, steps: [] }, on, successor),
    async () => {
      await on.stop();
      await successor?.stop();
      progress(`${values.keep ? "keeping" : "removing"} ${folder}`);
      if (!values.keep) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    },
  );
}

if (values.render) {
  render();
} else {
  const sherd = findProgram(values.sherd);
  const minio = servers.includes("MinIO") ? findProgram(Bun.env["MINIO"] || "minio") : null;
  if (servers.includes("sherd")) await runServer("sherd", sherd, sherd);
  if (minio !== null) await runServer("MinIO", minio, sherd);
}
