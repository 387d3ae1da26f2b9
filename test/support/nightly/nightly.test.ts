/** `make nightly` divides its time, counts only what has finished, and prints commands that replay its failures. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isRunning } from "../server-process.ts";
import { waitFor } from "../wait-for.ts";
import { report } from "./report.ts";
import { jobEnvironment, type Outcome, ROOT, runJob, verdictOf, withoutBuild } from "./run-job.ts";
import { type Result, schedule } from "./schedule.ts";
import { allSuites } from "./suites.ts";
import { commandOf, type Job, type Suite, seededTask, type Task } from "./task.ts";

const folder = mkdtempSync(join(tmpdir(), "sherd-nightly-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const SUITES = allSuites();
const FIRST_TURN = { random: 7, wantedMs: 4_000, previous: null };

function suiteOf(name: string, share: number, ...targets: string[]): Suite {
  return { name, share, tasks: targets.map((target) => seededTask(target, { target, variables: {} })) };
}

/** Each job counts as a second, and the last one is cut off. The target "broken" fails. */
function simulate(suites: readonly Suite[], jobs: number): Promise<Result[]> {
  const stopping = new AbortController();
  let started = 0;
  const run = ({ call }: Job): Promise<Outcome> => {
    if (++started === jobs) stopping.abort();
    const ending = call.target === "broken" ? "failed" : "passed";
    const verdict = stopping.signal.aborted ? "cut off" : ending;
    return Promise.resolve({ verdict, commands: [commandOf(call)], log: "log", tookMs: 1_000 });
  };
  const stop = stopping.signal;
  return schedule(suites, { lanes: 1, wantedMs: 2_000, stop, random: () => 0, run, finished: () => undefined });
}

test("suites get their shares, batches grow to the wanted time, and a task that has failed rests", async () => {
  const results = await simulate([suiteOf("small", 1, "one"), suiteOf("large", 3, "broken", "two")], 12);
  const batches = (name: string): number[] => results.filter(({ task }) => task.name === name).map((one) => one.seeds);

  expect(batches("one")).toEqual([1, 2, 4]);
  expect(batches("broken")).toHaveLength(1);
  expect(batches("two")).toHaveLength(8);
});

test("first turns come first, but no suite gets ahead of the one with the largest share", async () => {
  const results = await simulate([suiteOf("small", 1, "a", "b", "c"), suiteOf("large", 100, "d")], 6);

  expect(results.map(({ task }) => task.name)).toEqual(["a", "d", "b", "d", "c", "d"]);
});

test("the report names what has failed, what was cut off, and what did not run", async () => {
  const unable: Task = { name: "real", needs: "root", job: () => expect.unreachable() };
  const suites = [suiteOf("some", 1, "good", "broken", "slow", "late"), { name: "other", share: 1, tasks: [unable] }];

  expect(report(suites, await simulate(suites, 3))).toBe(`suite              passed   failed  skipped    seeds     time
some                    1        1        2        1     0:03
other                   0        0        1        0     0:00

not run (no time): some, late
not run (needs root): other, real

cut off: some, slow (0:01)
  replay: make slow FROM=100000 SEEDS=1
  output: log

failed: some, broken (0:01)
  replay: make broken FROM=100000 SEEDS=1
  output: log

1 passed, 1 failed, 3 skipped`);
});

test("a hang is a failure, and so is one that a job has printed before the time was up", () => {
  expect(verdictOf(null, "", false)).toBe("failed");
  expect(verdictOf(null, "(fail) sites, seed 3\n", true)).toBe("failed");
  expect(verdictOf(2, "keys 9, not linearizable 0, undecided 1\nviolations: 0\n", false)).toBe("undecided");
});

test("the command for a failure in a batch of seeds replays that failure", async () => {
  const call = { target: "search", variables: { MUTANT: "nodes: doubt-as-settled" } };
  const job = seededTask("search", call, { firstCount: 20, firstSeed: () => 1 }).job(FIRST_TURN);

  const { verdict, commands, log } = await runJob(job, join(folder, "search.log"), new AbortController().signal);
  const [, seed, problem] = /^seed (\d+): (.*)/m.exec(readFileSync(log, "utf8")) ?? [];
  expect(verdict).toBe("failed");
  expect(commands[0]).toBe(`${commandOf(call)} SEED=${seed}`);

  const replay = Bun.spawnSync(["sh", "-c", withoutBuild(commands[0] as string)], { cwd: ROOT, env: jobEnvironment() });
  expect(replay.success).toBe(false);
  expect(replay.stdout.toString()).toContain(`\n${problem}: `);
});

test("when the time is up, a job ends with all its processes, also those of another process group", async () => {
  const makefile = join(folder, "endless.mk");
  const recipe = "set -m; trap '' TERM; tail -f /dev/null & trap - TERM; echo $$!; wait";
  await Bun.write(makefile, `SHELL = bash\nendless:\n\t@${recipe}\n`);
  const job = { call: { target: `--file=${makefile}`, variables: {} }, seeds: 0, replays: () => [] };
  const log = join(folder, "endless.log");
  const stopping = new AbortController();

  const running = runJob(job, log, stopping.signal);
  const pid = await waitFor("the job's process", () => Number(readFileSync(log, "utf8")) || null);
  stopping.abort();

  expect((await running).verdict).toBe("cut off");
  await waitFor("the end of the job's process", () => !isRunning(pid));
});

test.each([
  ["sim-cluster", 'error: "seed 100007:\n(fail) seed 3', "LAYOUT=1x1 SEED=100007"],
  ["sim-mutants", "a: one   caught by x\na: it's two   NOT CAUGHT by x", "MUTANT='a: it'\\''s two'"],
  ["fuzz-native", "its input is in /x/s2-failed-*", "TARGETS=s2 INPUTS='build/fuzz-native/s2-failed-*'"],
])("a failure of %s is narrowed down", (name, output, variables) => {
  const task = SUITES.find((suite) => suite.name === name)?.tasks[0] as Task;
  const job = task.job({ ...FIRST_TURN, previous: { seeds: 1, tookMs: 1 } });

  expect(job.replays(output).map(commandOf)).toEqual([`make ${name} ${variables}`]);
});

test.each(SUITES)("the Makefile passes on every variable of $name", ({ tasks }) => {
  const jobs = tasks.map((task) => task.job(FIRST_TURN));
  const output = "seed 100007\nits input is in /x/s2-failed-*";
  const calls = jobs.flatMap((job) => [job.call, ...job.replays(output)]);
  const names = new Set(calls.flatMap((call) => Object.keys(call.variables)));
  const variables = Object.fromEntries([...names].map((name) => [name, `given-${name}-`]));
  expect(calls).not.toBeEmpty();

  const command = `${withoutBuild(commandOf({ target: calls[0]?.target as string, variables }))} --dry-run`;
  const recipe = Bun.spawnSync(["sh", "-c", command], { cwd: ROOT, env: jobEnvironment() }).stdout.toString();
  for (const value of Object.values(variables)) expect(recipe).toContain(value);
});
