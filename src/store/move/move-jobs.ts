/** Adds the jobs that a store of several pools needs: the mover, and the marking of keys. */
import { Semaphore } from "#base/core/semaphore.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import { MARKING, MarkJob } from "./mark-job.ts";
import type { MarkingFacts } from "./metrics.ts";
import { KeyPacer, type KeyPacerDeps } from "./move-pacer.ts";
import { MoveRoom } from "./move-room.ts";
import { MOVE, type MoveDeps, MoveJob, STREAMS_MAX } from "./mover.ts";

export type MoveJobsDeps = MoveDeps & Omit<KeyPacerDeps, "clock">;

export interface MoveJobs {
  /** Returns the progress of the marking on the sets whose jobs this node runs. */
  markingFacts(): MarkingFacts[];
}

/** Registers the jobs that move and mark keys, unless the store has only one pool. */
export function addMoveJobs(jobs: JobTable, deps: MoveJobsDeps): MoveJobs {
  const { pools, load, eventLoopLag, threadCpuMs } = deps;
  if (pools.options.pools.length === 1) return { markingFacts: () => [] };

  const streams = new Semaphore(STREAMS_MAX);
  const keyPacer = new KeyPacer({ clock: deps.clockOf(MOVE.name), load, eventLoopLag, threadCpuMs });
  const room = new MoveRoom(pools);
  const moveJobs = pools.configuredSets.map((set) => new MoveJob(set, deps, { streams, keyPacer, room }));
  const markJobs = pools.configuredSets.map((set) => new MarkJob(set, deps));

  const mover = jobs.add(MOVE, moveJobs);
  const marking = jobs.add(MARKING, markJobs);
  pools.layout.changes.listen(() => {
    mover.wake();
    marking.wake();
  });

  return { markingFacts: () => marking.loops.flatMap(({ job, status }) => (status && job.factsOf(status)) ?? []) };
}
