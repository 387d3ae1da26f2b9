/**
 * A large store on one drive, on sherd and on MinIO in turn. It writes millions of small objects, and then measures a
 * restart after kill -9, listings, sherd's takeover of MinIO's drive, and emptying the bucket.
 *
 * Uploading five million objects to both servers takes hours. With `--copies`, the benchmark instead copies the file of
 * an object that MinIO has written, and both servers use the resulting drive in turn.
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
import {
  addCopies,
  BUCKET,
  type Contents,
  createBucket,
  empty,
  fill,
  goesOn,
  indexCopies,
  LAST_PATH,
  listAll,
  listFirstPage,
  type Step,
} from "./size-steps.ts";

const USAGE = `bun bench/macro/size.ts [options]     needs minio on the PATH, or MINIO=FILE
  --record          save each finished step in bench/results/size.jsonl, and update the tables in bench/README.md
  --render          only update the tables from that file
  --server NAME     only sherd, or only minio, which includes sherd's takeover
  --objects N       each takes two inodes and 8.5 kB; filling stops before the disk is full (5000000)
  --copies N        begin with N objects that are copied on MinIO's drive; sherd then takes that drive over (0).
                    With --server sherd, the objects are copied on sherd's drive. Not with --server minio
  --folders N       the number of prefixes that the objects are spread over (4096)
  --fill-minutes N  stop filling after this time, and go on with the objects so far (600)
  --step-minutes N  stop each later step after this time, and report how far it came (120)
  --empty-minutes N the same for emptying the bucket (120)
  --keep            do not remove the drive, which can take long
  --where DIR       the folder for the drive (/var/tmp)
  --sherd FILE      the executable (dist/sherd)`;
const ONE_DRIVE = { name: "one drive", nodes: 1, drives: 1, hasTls: false };
/** The filling is reported in parts. A part ends after this share of the objects or of the time. */
const FILL_SHARE = 1 / 5;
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
  /** The heading of the run's table. A recorded run replaces the earlier run with the same title. */
  readonly title: string;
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
    copies: { type: "string", default: "0" },
    folders: { type: "string", default: "4096" },
    "fill-minutes": { type: "string", default: "600" },
    "step-minutes": { type: "string", default: "120" },
    "empty-minutes": { type: "string", default: "120" },
    keep: { type: "boolean", default: false },
    where: { type: "string", default: "/var/tmp" },
    sherd: { type: "string", default: join(import.meta.dir, "../../dist/sherd") },
  },
});
const servers = ["sherd", "MinIO"].filter((name) => name.toLowerCase() === (values.server ?? name).toLowerCase());
const wanted = Number(values.objects);
const copies = Number(values.copies);
const folders = Number(values.folders);
const fillMs = Number(values["fill-minutes"]) * 60_000;
const stepMs = Number(values["step-minutes"]) * 60_000;
const emptyMs = Number(values["empty-minutes"]) * 60_000;
const areNumbersValid = copies >= 0 && [wanted, folders, fillMs, stepMs, emptyMs].every((value) => value > 0);
const areServersValid = copies > 0 ? servers.includes("sherd") : servers.length > 0;
if (values.help || !areNumbersValid || !areServersValid) {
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

function reportOf({ title, conditions, steps }: Run): string {
  return `${markdownTable([title, ...COLUMNS], steps.map(cellsOf))}\n\n${conditions}\n`;
}

function render(): void {
  writeSection("bench/README.md", "size", file.read().map(reportOf).join("\n") || "No results are recorded.");
}

function addStep(run: Run, step: StepResult): void {
  run.steps.push(step);
  progress(`${run.title} | ${cellsOf(step).join(" | ")}`);
  if (!values.record) return;

  file.save(run, ({ title }) => title === run.title);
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
async function runStep(run: Run, on: Deployment, name: string, work: Work, limitMs = stepMs): Promise<boolean> {
  const result = await measure(on, name, limitMs, work);
  addStep(run, result);
  return result.stoppedBy === "";
}

async function fillInParts(run: Run, on: Deployment, contents: Contents): Promise<void> {
  const endMs = performance.now() + fillMs;
  const goal = contents.stored + wanted;

  while (contents.stored < goal && performance.now() < endMs) {
    const count = Math.min(Math.ceil(wanted * FILL_SHARE), goal - contents.stored);
    const limitMs = Math.min(fillMs * FILL_SHARE, endMs - performance.now());
    const part = await measure(on, "PUT", limitMs, (step) => fill(step, contents, count));

    const stoppedBy = part.stoppedBy === "time limit" ? "" : part.stoppedBy;
    addStep(run, { ...part, name: `PUT, up to ${contents.stored.toLocaleString("en-US")}`, stoppedBy });
    if (stoppedBy !== "") break;
  }
}

async function startAndGet({ on }: Step): Promise<void> {
  await on.start();
  await on.send({ method: "GET", path: LAST_PATH });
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

/** Starts sherd on the drive of a stopped MinIO. */
async function takeOver(run: Run, sherd: Deployment, contents: Contents): Promise<void> {
  await runStep(run, sherd, "sherd's takeover: start to first GET", startAndGet);
  await runStep(run, sherd, "sherd's takeover: list the first page", listFirstPage);
  if (await runStep(run, sherd, "sherd's takeover: build the index", waitForIndex)) {
    await runStep(run, sherd, "sherd's takeover: list all", (step) => listAll(step, contents));
  }
}

async function fillKillAndList(run: Run, on: Deployment, contents: Contents, listMs = stepMs): Promise<void> {
  await fillInParts(run, on, contents);

  await on.stop();
  await runStep(run, on, "after kill -9: start to first GET", startAndGet);
  await runStep(run, on, "list all", (step) => listAll(step, contents), listMs);
}

async function emptyAndDelete(run: Run, on: Deployment, contents: Contents): Promise<void> {
  if (await runStep(run, on, "empty the bucket", (step) => empty(step, contents), emptyMs)) {
    await runStep(run, on, "list the empty bucket", (step) => listAll(step, contents));
    await runStep(run, on, "delete the bucket", () => on.send({ method: "DELETE", path: BUCKET }));
  }
  console.log(reportOf(run));
}

// ---- runs

async function newRun(server: string, program: string, title: string): Promise<Run> {
  const date = new Date().toISOString().slice(0, 10);
  const version = await versionOf(program);
  const conditions = `Measured on ${date} with ${server} ${version} and ${folders} prefixes,\non ${describeMachine()}.`;

  progress(`${title} | step | ${COLUMNS.join(" | ")}`);
  return { title, conditions, steps: [] };
}

/** Runs `work` with a function that makes deployments, which all share one new drive. */
async function withDrive(work: (deploy: (program: string) => Deployment) => Promise<void>): Promise<void> {
  mkdirSync(values.where, { recursive: true });
  const folder = mkdtempSync(join(resolve(values.where), "bench-"));
  progress(`using ${folder}`);

  const deployments: Deployment[] = [];
  const deploy = (program: string): Deployment => {
    const deployment = new Deployment(program, folder, ONE_DRIVE);
    deployments.push(deployment);
    return deployment;
  };

  await withCleanUp(
    () => work(deploy),
    async () => {
      for (const deployment of deployments) await deployment.stop();
      progress(`${values.keep ? "keeping" : "removing"} ${folder}`);
      if (!values.keep) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    },
  );
}

async function runSherd(sherdProgram: string): Promise<void> {
  await withDrive(async (deploy) => {
    const title = copies > 0 ? "sherd, on copied objects" : "sherd, from an empty drive";
    const run = await newRun("sherd", sherdProgram, title);
    const sherd = deploy(sherdProgram);
    const contents = await createBucket(sherd, folders);

    if (copies > 0) {
      await sherd.shutDown();
      const drive = sherd.driveOf(0, 0);
      await indexCopies(drive, await addCopies(drive, contents, copies));
      await sherd.start();
    }

    await fillKillAndList(run, sherd, contents);
    await emptyAndDelete(run, sherd, contents);
  });
}

async function runMinio(minioProgram: string, sherdProgram: string): Promise<void> {
  await withDrive(async (deploy) => {
    const run = await newRun("MinIO", minioProgram, "MinIO, from an empty drive");
    const minio = deploy(minioProgram);
    const contents = await createBucket(minio, folders);

    await fillKillAndList(run, minio, contents);
    await minio.shutDown();

    const sherd = deploy(sherdProgram);
    await takeOver(run, sherd, contents);
    await sherd.shutDown();

    await minio.start();
    await emptyAndDelete(run, minio, contents);
  });
}

/** MinIO gets only as long to list and to delete as to fill, so that most objects are left for sherd. */
async function runOnCopies(minioProgram: string, sherdProgram: string): Promise<void> {
  await withDrive(async (deploy) => {
    const minio = deploy(minioProgram);
    const contents = await createBucket(minio, folders);
    await minio.shutDown();
    await addCopies(minio.driveOf(0, 0), contents, copies);

    const minioRun = await newRun("MinIO", minioProgram, "MinIO, on copied objects");
    await minio.start();
    await fillKillAndList(minioRun, minio, contents, fillMs);
    await runStep(minioRun, minio, "empty the bucket", (step) => empty(step, contents, copies / 10), fillMs);
    await minio.shutDown();
    console.log(reportOf(minioRun));

    const sherdRun = await newRun("sherd", sherdProgram, "sherd, on MinIO's drive");
    const sherd = deploy(sherdProgram);
    await takeOver(sherdRun, sherd, contents);
    await fillKillAndList(sherdRun, sherd, contents);
    await emptyAndDelete(sherdRun, sherd, contents);
  });
}

if (values.render) {
  render();
} else {
  const sherd = findProgram(values.sherd);
  const minio = servers.includes("MinIO") ? findProgram(Bun.env["MINIO"] || "minio") : null;

  if (minio !== null && copies > 0) {
    await runOnCopies(minio, sherd);
  } else {
    if (servers.includes("sherd")) await runSherd(sherd);
    if (minio !== null) await runMinio(minio, sherd);
  }
}
