/**
 * Real applications use a store that goes from MinIO to sherd and back. The first half of the time has incidents, such
 * as a kill and a full disk. The second half has none, and shows whether sherd's resource usage levels off.
 * MINUTES sets the duration, and NODES is 1 or 4. See README.md.
 */
import { expect, test } from "bun:test";
import { appendFileSync, mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "../../support/wait-for.ts";
import { APPLICATION_NAMES, Application } from "./application.ts";
import { type ExpectedLog, type Incident, ON_FOUR_NODES, ON_ONE_FOLDER } from "./incidents.ts";
import { Store, type Usage } from "./store.ts";
import { Workload } from "./workload.ts";

const MINUTES = Number(process.env["MINUTES"] ?? 90);
const NODES = Number(process.env["NODES"] ?? 1);
const DURATION_MS = MINUTES * 60_000;
const HANG_MS = DURATION_MS + 60 * 60_000;
const SAMPLE_MS = 10_000;
/** An incident strikes within this time after all applications have begun a round. */
const STRIKE_MS_MAX = 5_000;
const JOURNAL = `build/applications-${NODES}.log`;
const SILENCE: ExpectedLog = { required: [], allowed: [] };

/** The most that each median may grow from the third quarter of the run to the last quarter. */
const GROWTH_MAX: Usage = { memoryMib: 24, descriptors: 8, systemMib: 16 };
/** In a shorter run, caches and the commit log are still filling in the last quarter. */
const LEVEL_MINUTES_MIN = 60;

/** The test continues after a problem, so that one long run finds all problems. */
const problems: string[] = [];

test(`five applications keep their data for ${MINUTES} minutes on ${NODES} node(s)`, runApplications, HANG_MS);

async function runApplications(): Promise<void> {
  expect(MINUTES, "MINUTES").toBeGreaterThan(0);
  expect(NODES, "NODES").toBeOneOf([1, 4]);
  mkdirSync("build", { recursive: true });
  writeFileSync(JOURNAL, "");

  await using store = new Store(mkdtempSync(join(tmpdir(), "sherd-applications-")), NODES);
  const applications = await beginOnMinio(store);

  try {
    await useSherd(store, applications);
  } finally {
    checkLog(store, SILENCE);
  }

  await goBackToMinio(store, applications);
  expect(problems).toEqual([]);
}

async function beginOnMinio(store: Store): Promise<Application[]> {
  record("writing with MinIO");
  for (const node of store.nodes) await node.mount();
  await store.startMinio();

  const applications = APPLICATION_NAMES.map(
    (name, index) => new Application(name, join(store.folder, name), store.node(index).url),
  );
  for (const application of applications) await application.createAccount();
  await runAll(applications, "setup", "write", "write", "verify");

  await store.stop();
  for (const node of store.nodes) node.takeLog();
  return applications;
}

async function useSherd(store: Store, applications: readonly Application[]): Promise<void> {
  record("takeover");
  await store.start();
  await using workload = new Workload(applications, report);
  await recover(store, workload);
  checkLog(store, { required: [], allowed: [/^differs from MinIO /] });

  const incidents = NODES === 1 ? ON_ONE_FOLDER : ON_FOUR_NODES;
  for (const incident of incidents) {
    const endMs = performance.now() + DURATION_MS / 2 / incidents.length;
    await endure(store, workload, incident);
    await watch(store, endMs - performance.now());
  }

  const thirdQuarter = await watch(store, DURATION_MS / 4);
  const lastQuarter = await watch(store, DURATION_MS / 4);
  checkGrowth(thirdQuarter, lastQuarter);

  record(`writes: ${applications.map(({ name, writes }) => `${name} ${writes}`).join(", ")}`);
  record(`${workload.excusedFailures} commands failed during outages`);
}

/** Follows docs/migrate/rollback.md, but relies on a clean stop to apply the commit logs. */
async function goBackToMinio(store: Store, applications: readonly Application[]): Promise<void> {
  await runAll(applications, "verify");
  await untilStatusIsClean(store);
  expect(await store.stop()).toEqual(store.nodes.map(() => 0));
  checkLog(store, { required: [], allowed: [/^node not connected /] });

  record("going back to MinIO");
  await store.startMinio();
  await runAll(applications, "verify", "write", "verify");
}

async function runAll(applications: readonly Application[], ...commands: ("setup" | "write" | "verify")[]) {
  for (const command of commands) {
    const failures = await Promise.all(applications.map((application) => application.run(command)));
    expect(failures.filter((failure) => failure !== null)).toEqual([]);
  }
}

async function endure(store: Store, workload: Workload, incident: Incident): Promise<void> {
  workload.endPauses();
  await Bun.sleep(Math.random() * STRIKE_MS_MAX);

  record(incident.name);
  await incident.run(store, workload);
  await recover(store, workload);
  checkLog(store, incident);
}

/** Waits until the status is clean and the applications work again. */
async function recover(store: Store, workload: Workload): Promise<void> {
  await untilStatusIsClean(store);
  await workload.untilAllHaveWritten();
}

/** Waits until `sherd status` would exit with 0. */
async function untilStatusIsClean(store: Store): Promise<void> {
  let previous = "";

  await waitFor("a clean status", async () => {
    const { state, headline, problems: listed } = await store.node(0).status();
    if (headline !== previous) record(`status: ${headline}`);
    previous = headline;
    return state === "safe" && listed.length === 0;
  });
}

async function checkStatus(store: Store): Promise<void> {
  const { state, headline, problems: listed } = await store.node(0).status();
  for (const { text } of listed) report(`status: ${text}`);
  if (state === "safe") return;

  // In a cluster, the slowest drive can miss a write without any fault. The status must say so until the key is healed.
  const isCatchingUp = NODES > 1 && /catching up|may still need healing/.test(headline);
  if (isCatchingUp) await untilStatusIsClean(store);
  else report(`status: ${headline}`);
}

/** Checks that the status and the log stay clean. Returns the usage samples of each node. */
async function watch(store: Store, durationMs: number): Promise<Usage[][]> {
  const samples = store.nodes.map((): Usage[] => []);
  const endMs = performance.now() + durationMs;

  for (let count = 0; performance.now() < endMs; count++) {
    for (const [index, node] of store.nodes.entries()) samples[index]?.push(await node.usage());
    if (count % 6 === 0) record(`usage: ${JSON.stringify(samples.map((ofNode) => ofNode.at(-1)))}`);

    await store.node(count).writeAsNeighbour();
    await Bun.sleep(SAMPLE_MS);

    await checkStatus(store);
    checkLog(store, SILENCE);
  }
  return samples;
}

function checkLog(store: Store, { required, allowed }: ExpectedLog): void {
  const texts: string[] = [];

  for (const line of store.nodes.flatMap((node) => node.takeLog())) {
    const text = `${line.event} ${JSON.stringify(line)}`;
    texts.push(text);

    const isWarning = line.level === "warn" || line.level === "error";
    const isExpected = !isWarning || [...required, ...allowed].some((pattern) => pattern.test(text));
    if (isExpected) record(`log: ${text}`);
    else report(`unexpected log line: ${text}`);
  }

  for (const pattern of required) {
    if (!texts.some((text) => pattern.test(text))) report(`no log line matches ${pattern}`);
  }
}

function checkGrowth(thirdQuarter: readonly Usage[][], lastQuarter: readonly Usage[][]): void {
  if (MINUTES < LEVEL_MINUTES_MIN) {
    record(`growth is not checked in a run of less than ${LEVEL_MINUTES_MIN} minutes`);
    return;
  }

  for (const [index, samples] of thirdQuarter.entries()) {
    for (const resource of ["memoryMib", "descriptors", "systemMib"] as const) {
      const before = medianOf(samples, resource);
      const after = medianOf(lastQuarter[index] ?? [], resource);

      const text = `node ${index}: the median of ${resource} went from ${before} to ${after}`;
      if (after - before <= GROWTH_MAX[resource]) record(text);
      else report(text);
    }
  }
}

function medianOf(samples: readonly Usage[], resource: keyof Usage): number {
  const values = samples.map((sample) => sample[resource]).sort((a, b) => a - b);
  return values[Math.floor(values.length / 2)] ?? Number.NaN;
}

function report(problem: string): void {
  problems.push(problem);
  record(`PROBLEM: ${problem}`);
}

function record(text: string): void {
  appendFileSync(JOURNAL, `${new Date().toISOString()} ${text}\n`);
}
