/** One user's batch jobs leave room for those of others. */
import { expect, test } from "bun:test";
import { RemoteError } from "#base/remote/errors.ts";
import { Execution } from "#features/batch/execution.ts";
import { nextJob, requireRoom, UNFINISHED_MAX } from "#features/batch/job-shares.ts";

const jobsOf = (user: string, count: number) =>
  Array.from({ length: count }, (_, at) => ({ id: `${user} ${at}`, user, state: "running" as const }));

test("a user's unfinished jobs leave room for those of another", () => {
  const jobs = jobsOf("greedy", UNFINISHED_MAX.ofUser);
  expect(() => requireRoom(jobs, "greedy")).toThrow("of your jobs");
  expect(() => requireRoom(jobs, "honest")).not.toThrow();
});

test("a user leaves one slot free, and whoever runs the fewest jobs is next", () => {
  const greedy = jobsOf("greedy", 10);
  const first = (count: number) => (id: string) => greedy.slice(0, count).some((job) => job.id === id);

  expect(nextJob(greedy, first(2))?.id).toBe("greedy 2");
  expect(nextJob(greedy, first(3))).toBeNull();
  expect(nextJob([...greedy, ...jobsOf("honest", 1)], first(1))?.id).toBe("honest 0");
});

test("a job whose key is revoked ends, however long its retry delay is", async () => {
  const sleeps: number[] = [];
  const execution = new Execution({ cursor: "", retries: 0 } as never, {
    clock: { sleep: (ms: number) => Promise.resolve(sleeps.push(ms)) } as never,
    retry: { attempts: 1000, delay: 365 * 86_400_000 },
    signal: new AbortController().signal,
    pace: () => Promise.resolve(),
    check: () => Promise.reject(new Error("revoked")),
  });

  await expect(execution.run(() => Promise.reject(new RemoteError("Unreachable", "down")))).rejects.toThrow("revoked");
  expect(sleeps).toEqual([5000]);
});
