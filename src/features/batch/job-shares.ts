/** Which batch jobs are accepted and which runs next, so that one user's jobs leave room for those of others. */
import { BatchError } from "./definition.ts";
import type { JobRecord } from "./job-store.ts";

export const RUNNING_MAX = { total: 4, ofUser: 3 } as const;
export const UNFINISHED_MAX = { total: 100, ofUser: 75 } as const;

type Job = Pick<JobRecord, "id" | "user" | "state">;

/** Enforces the limits on unfinished jobs. Throws BatchError if `user` may not add another job. */
export function requireRoom(jobs: readonly Job[], user: string): void {
  const unfinished = jobs.filter(({ state }) => state === "running");
  const own = unfinished.filter((job) => job.user === user);

  if (own.length >= UNFINISHED_MAX.ofUser) {
    throw new BatchError("TooMany", `${own.length} of your jobs are unfinished: wait for one, or cancel one.`);
  }
  if (unfinished.length >= UNFINISHED_MAX.total) {
    throw new BatchError("TooMany", `${unfinished.length} jobs are unfinished: wait for one, or cancel one.`);
  }
}

/** The oldest waiting job of the user who runs the fewest. Null if none may start. `unfinished`: the oldest first. */
export function nextJob(unfinished: readonly Job[], isRunning: (id: string) => boolean): Job | null {
  const running = Map.groupBy(
    unfinished.filter(({ id }) => isRunning(id)),
    ({ user }) => user,
  );
  const countOf = ({ user }: Job): number => running.get(user)?.length ?? 0;

  const startable = unfinished.filter((job) => !isRunning(job.id) && countOf(job) < RUNNING_MAX.ofUser);
  return startable.toSorted((a, b) => countOf(a) - countOf(b))[0] ?? null;
}
