/** The table of what `make nightly` runs. */
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { MUTANTS } from "../../sim/mutants/mutants.ts";
import { ROOT } from "./run-job.ts";
import { captures, freshSeed, type Suite, seededTask, type Task, withVariables } from "./task.ts";

/** The first turns come in this order, so those whose jobs cannot be short are last. */
export function allSuites(): Suite[] {
  return [
    { name: "search", share: 12, tasks: [wholeTarget("search", 200)] },
    { name: "model-pools", share: 1, tasks: [wholeTarget("model-pools", 500)] },
    { name: "sim", share: 2, tasks: seededFiles("SIM").map((file) => fileTask("sim", file)) },
    { name: "sim-cluster", share: 4, tasks: clusterTasks() },
    { name: "sim-sites", share: 1, tasks: seededFiles("SITES").map((file) => fileTask("sim-sites", file)) },
    { name: "fuzz", share: 1, tasks: filesWith("test/fuzz", /\bfuzz\(/).map(fuzzTask) },
    { name: "crash-points", share: 1, tasks: [wholeTarget("crash-points", 1)] },
    { name: "linearizability", share: 3, tasks: CLUSTERS.map(linearizabilityTask) },
    { name: "resize", share: 1, tasks: resizeTasks() },
    { name: "upgrade", share: 1, tasks: [onceTask("upgrade")] },
    { name: "surroundings", share: 1, tasks: [onceTask("surroundings")] },
    { name: "disks", share: 3, tasks: disksTasks() },
    { name: "sim-weeks", share: 1, tasks: [WEEKS_TASK] },
    { name: "sim-mutants", share: 4, tasks: [...new Set(MUTANTS.map(({ by }) => by))].map(plantedTask) },
    { name: "fuzz-native", share: 1, tasks: [NATIVE_FUZZ_TASK] },
  ];
}

function filesWith(folder: string, pattern: RegExp): string[] {
  const files = [...new Bun.Glob(`${folder}/**/*.test.ts`).scanSync({ cwd: ROOT })].sort();
  return files.filter((file) => pattern.test(readFileSync(join(ROOT, file), "utf8")));
}

/** A test joins the nightly run by taking its seeds from `seedsToRun`. */
function seededFiles(family: string): string[] {
  return filesWith("test/sim", new RegExp(`\\bseedsToRun\\("${family}"`));
}

function nameOf(file: string): string {
  return basename(file, ".test.ts");
}

function wholeTarget(target: string, firstCount: number): Task {
  return seededTask("all", { target, variables: {} }, { firstCount });
}

function fileTask(target: string, file: string): Task {
  return seededTask(nameOf(file), { target, variables: { TESTS: file } });
}

function clusterTasks(): Task[] {
  const target = "sim-cluster";
  const layouts = ["1x1", "2x1", "3x1", "1x2", "2x2"].flatMap((layout) => [
    seededTask(layout, { target, variables: { LAYOUT: layout } }),
    seededTask(`${layout} with given times`, { target, variables: { LAYOUT: layout, TIMES: "given" } }),
  ]);
  const others = seededFiles("CLUSTER").filter((file) => nameOf(file) !== "cluster");
  return [...layouts, ...others.map((file) => fileTask(target, file))];
}

/** A job has several fuzz targets, which run one after the other. */
function secondsForEachTarget(wantedMs: number): number {
  return Math.ceil(wantedMs / 1000 / 4);
}

/** A seed fixes the order of the inputs. A slower machine needs more time to get to the one that fails. */
const FUZZ_REPLAY_FACTOR = 5;

function fuzzTask(file: string): Task {
  return {
    name: nameOf(file),
    job({ random, wantedMs }) {
      const seconds = secondsForEachTarget(wantedMs);
      const call = { target: "fuzz", variables: { TESTS: file, SEED: freshSeed(random), SECONDS_EACH: seconds } };
      return { call, seeds: 1, replays: () => [withVariables(call, { SECONDS_EACH: FUZZ_REPLAY_FACTOR * seconds })] };
    },
  };
}

/** Its corpus grows with each run, so a failure is replayed from the saved input, not from the seed. */
const NATIVE_FUZZ_TASK: Task = {
  name: "all",
  job({ random, wantedMs }) {
    const target = "fuzz-native";
    return {
      call: { target, variables: { SEED: freshSeed(random), SECONDS_EACH: secondsForEachTarget(wantedMs) } },
      seeds: 1,
      replays: (output) =>
        captures(output, /^its input is in .*\/([\w-]+)-failed-/gm).map((name) => ({
          target,
          variables: { TARGETS: name, INPUTS: `build/fuzz-native/${name}-failed-*` },
        })),
    };
  },
};

/** A target without seeds. */
function onceTask(target: string, file?: string): Task {
  const variables = file === undefined ? {} : { TESTS: file };
  return {
    name: file === undefined ? "all" : basename(file, ".slow.ts"),
    runsOnce: true,
    job: () => ({ call: { target, variables }, seeds: 0, replays: () => [] }),
  };
}

/** On a slow machine, all files together take as long as a job that hangs. */
function resizeTasks(): Task[] {
  const files = [...new Bun.Glob("test/e2e/resize/*.slow.ts").scanSync({ cwd: ROOT })].sort();
  return files.map((file) => onceTask("resize", file));
}

/** The cases of a job share a prepared store. */
const DISK_CASES = [
  { name: "requests", cases: "one_slow latency streams sustained" },
  { name: "a large store", cases: "cold_index index_check flat_folder" },
  { name: "background work", cases: "background takeover" },
];

function disksTasks(): Task[] {
  const probe =
    Bun.which("python3") === null
      ? null
      : Bun.spawnSync(["python3", "test/e2e/hard-disks/main.py", "--missing"], { cwd: ROOT });
  return DISK_CASES.map(({ name, cases }) => ({
    name,
    needs: probe?.stdout.toString().trim() ?? "python3",
    runsOnce: true,
    job: () => ({ call: { target: "disks", variables: { CASES: cases } }, seeds: 0, replays: () => [] }),
  }));
}

const WEEKS_TASK: Task = {
  name: "all",
  runsOnce: true,
  job({ random }) {
    const call = { target: "sim-weeks", variables: { DAYS: 90, SEED: freshSeed(random) } };
    return { call, seeds: 1, replays: () => [] };
  },
};

/** The bugs that one test file must catch. They share its run without a bug. */
function plantedTask(file: string): Task {
  const target = "sim-mutants";
  return {
    name: nameOf(file),
    runsOnce: true,
    job: () => ({
      call: { target, variables: { MUTANT: file } },
      seeds: 0,
      replays: (output) =>
        captures(output, /^(.+?) +(?:NOT CAUGHT|PROVES NOTHING|does not apply to|no test ran)/gm).map((name) => ({
          target,
          variables: { MUTANT: name },
        })),
    }),
  };
}

/** None has the fault `hang`: a job that is killed would leave a frozen file system behind. */
const CLUSTERS = [
  { name: "four nodes", flags: "-layout 4x4" },
  { name: "versions", flags: "-layout 4x2 -versioned" },
  { name: "two pools", flags: "-layout 4x2,4x2" },
  { name: "a fifth node", flags: "-layout 4x2 -resize 5x2 -versioned" },
  { name: "a third drive", flags: "-layout 4x2 -resize 4x3" },
  { name: "two processes", flags: "-layout 4x2 -processes 2 -versioned -faults worker,kill,stop,freeze,isolate,crash" },
  { name: "power cuts", flags: "-layout 4x2 -processes 2 -loop -faults power,blackout" },
];

function linearizabilityTask({ name, flags }: (typeof CLUSTERS)[number]): Task {
  const probe = Bun.spawnSync([join(ROOT, "test/e2e/linearizability/run.sh"), "--missing", ...flags.split(" ")]);
  return {
    name,
    needs: probe.stdout.toString().trim(),
    job({ random, wantedMs }) {
      const seed = freshSeed(random);
      // Longer than other jobs, because a cluster takes a while to start and to be audited.
      const seconds = Math.ceil((3 * wantedMs) / 1000);
      const args = `${flags} -seed ${seed} -time ${seconds}s`;
      const target = "linearizability";
      return {
        call: { target, variables: { ARGS: `${args} -out build/nightly/history-${seed}` } },
        seeds: 1,
        // Real processes never repeat their timing, so a replay must not overwrite the history that failed.
        replays: () => [{ target, variables: { ARGS: args } }],
      };
    },
  };
}
