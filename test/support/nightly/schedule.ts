/**
 * Divides the time of `make nightly`. A free lane takes the suite that is furthest behind its share, and the tasks of a
 * suite take turns. First turns are preferred, or a suite with many long tasks would never reach them all. A
 * suite runs one job at a time, because its jobs share their build folders.
 */
import type { Outcome } from "./run-job.ts";
import type { Job, Suite, Task } from "./task.ts";

export interface Result {
  readonly suite: Suite;
  readonly task: Task;
  readonly seeds: number;
  readonly outcome: Outcome;
}

export interface ScheduleOptions {
  /** How many jobs run at once. */
  readonly lanes: number;
  /** How long one job should take. */
  readonly wantedMs: number;
  /** Aborts when the time is up. */
  readonly stop: AbortSignal;
  /** Returns a random number below 2^32. */
  random(): number;
  run(job: Job): Promise<Outcome>;
  finished(result: Result): void;
}

interface Queue {
  readonly suite: Suite;
  readonly tasks: Task[];
  /** This many tasks, at the front, have had no turn. */
  untried: number;
  spentMs: number;
  isRunning: boolean;
}

/** Runs jobs until `stop` aborts or no task is left. A task that has failed gets no further turn. */
export async function schedule(suites: readonly Suite[], options: ScheduleOptions): Promise<Result[]> {
  const queues = suites.map((suite) => queueOf(suite, options.random()));
  const results: Result[] = [];

  const lane = async (): Promise<void> => {
    while (!options.stop.aborted) {
      const queue = furthestBehind(queues);
      if (queue === undefined) return;

      const result = await takeTurn(queue, results, options);
      results.push(result);
      options.finished(result);
    }
  };

  await Promise.all(Array.from({ length: options.lanes }, lane));
  return results;
}

/** It begins at a random task, so that runs which are too short for all do not always leave out the same. */
function queueOf(suite: Suite, random: number): Queue {
  const able = suite.tasks.filter(({ needs }) => !needs);
  const first = random % Math.max(1, able.length);
  const tasks = [...able.slice(first), ...able.slice(0, first)];
  return { suite, tasks, untried: tasks.length, spentMs: 0, isRunning: false };
}

function furthestBehind(queues: readonly Queue[]): Queue | undefined {
  const waiting = queues.filter(({ tasks, isRunning }) => tasks.length > 0 && !isRunning);

  // First turns can fill the whole run. The suite with the largest share must still be its largest part.
  const largest = waiting.find(({ suite }) => queues.every((other) => other.suite.share <= suite.share));
  if (largest !== undefined && queues.some(({ spentMs }) => spentMs > largest.spentMs)) return largest;

  const withUntried = waiting.filter(({ untried }) => untried > 0);
  const candidates = withUntried.length > 0 ? withUntried : waiting;
  return candidates.sort((a, b) => a.spentMs / a.suite.share - b.spentMs / b.suite.share)[0];
}

async function takeTurn(queue: Queue, results: readonly Result[], options: ScheduleOptions): Promise<Result> {
  const task = queue.tasks.shift() as Task;
  const last = results.findLast((result) => result.task === task);
  const previous = last === undefined ? null : { seeds: last.seeds, tookMs: last.outcome.tookMs };
  const job = task.job({ random: options.random(), wantedMs: options.wantedMs, previous });

  if (last === undefined) queue.untried--;
  queue.isRunning = true;
  const outcome = await options.run(job);
  queue.isRunning = false;

  queue.spentMs += outcome.tookMs;
  if (outcome.verdict !== "failed" && task.runsOnce !== true) queue.tasks.push(task);
  return { suite: queue.suite, task, seeds: job.seeds, outcome };
}
