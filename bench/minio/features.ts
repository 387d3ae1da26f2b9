/**
 * Compares sherd with MinIO in what the warp rows of main.ts leave out: TLS, ranges, encryption, rebuilds and so on.
 * Both servers run at once and take turns in short rounds, so a machine whose speed drifts slows them alike.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "#base/core/message-of.ts";
import { Deployment, makeCertificate, type Setup } from "./deployment.ts";
import { profileBy, totalOf } from "./profile.ts";
import { profileTableOf, type Ratios, shareText, tableOf, writeSection } from "./report.ts";
import { BUCKET, inParallel, WORKLOADS, type Workload } from "./workloads.ts";

const USAGE = `bun bench/minio/features.ts [options]     needs \`minio\` on the PATH or in MINIO, \`mc\` and \`openssl\`
  --record        write the results into bench/README.md
  --only REGEX    only these rows, for example 'GET|range'
  --setups REGEX  only these columns, for example '^4 nodes$'
  --rounds N      measured rounds of each row, after one to warm up (3)
  --seconds N     for how long a round starts operations (1)
  --where DIR     the folder for the drives, on a disk with 15 GB free (/var/tmp)
  --sherd FILE    the executable (dist/sherd)`;
const SETUPS: readonly Setup[] = [
  { name: "1 node", nodes: 1, drives: 4, hasTls: false },
  { name: "1 node, TLS", nodes: 1, drives: 4, hasTls: true },
  { name: "4 nodes", nodes: 4, drives: 4, hasTls: false },
  { name: "4 nodes, TLS", nodes: 4, drives: 4, hasTls: true },
  {
    name: "4 nodes, trusted network",
    nodes: 4,
    drives: 4,
    hasTls: false,
    environment: { SHERD_TRUSTED_NETWORK: "on" },
    rows: ["PUT 64 MiB", "GET 64 MiB", "range of 8 MiB"],
  },
];
const ENVIRONMENT = {
  // Both servers encrypt only the objects whose request asks for SSE-S3.
  MINIO_KMS_SECRET_KEY: `bench-key:${Buffer.alloc(32, "bench").toString("base64")}`,
  // MinIO does not limit a drain either.
  SHERD_MOVE_BANDWIDTH: "0",
};
const IDLE_MS = { before: 5_000, measured: 10_000 };

const { values } = parseArgs({
  options: {
    help: { type: "boolean" },
    record: { type: "boolean" },
    only: { type: "string", default: "" },
    setups: { type: "string", default: "" },
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "1" },
    where: { type: "string", default: "/var/tmp" },
    sherd: { type: "string", default: join(import.meta.dir, "../../dist/sherd") },
  },
});
const minio = Bun.which(Bun.env["MINIO"] || "minio");
if (values.help === true || minio === null || !(Number(values.rounds) >= 1 && Number(values.seconds) > 0)) {
  console.error(USAGE);
  process.exit(values.help === true ? 0 : 2);
}
const only = new RegExp(values.only);
const setups = SETUPS.filter(({ name }) => new RegExp(values.setups).test(name));
const results = new Map<string, Map<string, Ratios | null>>();
for (const { name, needs } of WORKLOADS) {
  if (!only.test(name)) continue;
  if (needs === undefined || Bun.which(needs) !== null) results.set(name, new Map());
  else console.error(`The row "${name}" is skipped: there is no \`${needs}\` on the PATH.`);
}
const notes: string[] = [];

/** One round. `cpu`: seconds per operation, including the work that follows the last response. */
async function measure(workload: Workload, on: Deployment): Promise<Ratios> {
  const most = (await workload.beforeRound?.(on)) ?? Number.POSITIVE_INFINITY;
  const [before, cpuBefore, mainThreadBefore] = [on.profile, on.cpuSeconds, on.mainThreadSeconds];

  const startedMs = performance.now();
  const goesOn = (): boolean => performance.now() < startedMs + Number(values.seconds) * 1000;
  const count = await inParallel(workload.clients, most, (n) => workload.run(on, n), goesOn);
  const rate = (count * 1000) / (performance.now() - startedMs);
  await on.untilIdle();

  const [cpuSeconds, after] = [on.cpuSeconds - cpuBefore, on.profile];
  return {
    cpu: cpuSeconds / count,
    rate,
    profile: profileBy((part) => after[part] - before[part]),
    javaScriptShare: (on.mainThreadSeconds - mainThreadBefore) / cpuSeconds,
  };
}

function median(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? Number.NaN;
}

async function compare(workload: Workload, pair: readonly [Deployment, Deployment]): Promise<Ratios> {
  await Promise.all(pair.map((on) => workload.prepare?.(on)));
  const rounds: (readonly [Ratios, Ratios])[] = [];
  for (let round = workload.isSingle === true ? Number(values.rounds) : 0; round <= Number(values.rounds); round++) {
    const found: Ratios[] = [];
    for (const i of round % 2 === 0 ? [0, 1] : [1, 0]) found[i] = await measure(workload, pair[i] as Deployment);
    pair[1].emptyTrash();
    if (round > 0) rounds.push(found as [Ratios, Ratios]);
  }
  const figuresOf = (i: 0 | 1): string =>
    `${(median(rounds.map((one) => one[i].cpu)) * 1000).toFixed(2).padStart(8)} CPU-ms ` +
    `${median(rounds.map((one) => one[i].rate))
      .toFixed(1)
      .padStart(7)} op/s`;
  const javaScriptShare = median(rounds.map(([ours]) => ours.javaScriptShare));
  const share = shareText(javaScriptShare).padEnd(10);
  console.error(`  ${workload.name.padEnd(30)} sherd ${figuresOf(0)} ${share}  MinIO ${figuresOf(1)}`);

  const cpu = median(rounds.map(([ours, theirs]) => ours.cpu / theirs.cpu));
  // The kernel rounds the time of each thread, so a part can be slightly negative.
  const spent = profileBy((part) =>
    Math.max(
      0,
      rounds.reduce((sum, [ours]) => sum + ours.profile[part], 0),
    ),
  );
  const total = totalOf(spent);
  return {
    cpu,
    profile: profileBy((part) => (cpu * spent[part]) / total),
    rate: median(rounds.map(([ours, theirs]) => ours.rate / theirs.rate)),
    javaScriptShare,
  };
}

async function measureIdle(pair: readonly Deployment[]): Promise<void> {
  await Bun.sleep(IDLE_MS.before);
  const before = pair.map(({ cpuSeconds }) => cpuSeconds);
  await Bun.sleep(IDLE_MS.measured);
  const [ours, theirs] = pair.map((on, i) =>
    (((on.cpuSeconds - (before[i] as number)) * 1e5) / IDLE_MS.measured).toFixed(1),
  );
  notes.push(`Four idle nodes together take ${ours} % of a core; MinIO's take ${theirs} %.`);
}

async function runSetup(setup: Setup, program: string): Promise<void> {
  console.error(setup.name);
  const workloads = WORKLOADS.filter(({ name }) => results.has(name))
    .filter(({ name }) => setup.rows?.includes(name) !== false)
    .filter(({ appliesTo }) => appliesTo?.(setup) !== false);

  const shared = workloads.filter(({ isIsolated }) => isIsolated !== true);
  if (shared.length > 0 || measuresIdle(setup)) await runRows(setup, program, shared);
  for (const workload of workloads) if (workload.isIsolated === true) await runRows(setup, program, [workload]);
}

/** Only once, on the first pair of four nodes. */
function measuresIdle(setup: Setup): boolean {
  return setup.name === "4 nodes" && only.test("idle") && notes.length === 0;
}

/** Runs `workloads` on one fresh pair of deployments. */
async function runRows(setup: Setup, program: string, workloads: readonly Workload[]): Promise<void> {
  mkdirSync(values.where, { recursive: true });
  const folder = mkdtempSync(join(resolve(values.where), "bench-"));
  const certs = join(folder, "certs");
  const configured = { ...setup, environment: { ...ENVIRONMENT, ...setup.environment } };
  const pair = [
    new Deployment(resolve(values.sherd), join(folder, "sherd"), configured, certs),
    new Deployment(program, join(folder, "minio"), configured, certs),
  ] as const;
  const cleanUp = async (): Promise<void> => {
    await Promise.all(pair.map((on) => on.stop()));
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  };
  const interrupted = (): void => void cleanUp().finally(() => process.exit(130));
  process.once("SIGINT", interrupted).once("SIGTERM", interrupted);
  try {
    if (setup.hasTls) await makeCertificate(certs);
    for (const on of pair) await on.start();
    for (const on of pair) await on.send({ method: "PUT", path: BUCKET });
    if (measuresIdle(setup)) await measureIdle(pair);
    for (const workload of workloads) {
      const ratios = await compare(workload, pair).catch((error: unknown) => {
        console.error(`  ${workload.name} failed: ${messageOf(error)}`);
        process.exitCode = 1;
        return null;
      });
      results.get(workload.name)?.set(setup.name, ratios);
    }
  } finally {
    process.off("SIGINT", interrupted).off("SIGTERM", interrupted);
    await cleanUp();
  }
}

for (const setup of setups) {
  // A server that does not start must not cost the results of the other setups.
  await runSetup(setup, minio).catch((error: unknown) => {
    console.error(`  ${setup.name} failed: ${messageOf(error)}`);
    process.exitCode = 1;
  });
}
const names = setups.map(({ name }) => name);
const version = /version (\S+)/.exec(await Bun.$`${minio} --version`.text())?.[1] ?? "of an unknown version";
const machine = `${availableParallelism()} cores (${cpus()[0]?.model.trim()})`;
notes.push(
  `Measured on ${new Date().toISOString().slice(0, 10)} against MinIO ${version}, on ${machine} that servers and clients share.`,
);
const report = `${tableOf(results, names)}\n\n${notes.join("\n")}\n`;
const profiles = `${profileTableOf(results, names)}\n`;
console.log(`${report}\n${profiles}`);
if (values.record === true) {
  writeSection("bench/README.md", "features", report);
  writeSection("bench/README.md", "feature profiles", profiles);
}
