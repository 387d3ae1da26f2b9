/** One random run over whole deployments: 30 actions under faults, and then a rest in which all promises must hold. */
import { ACTIONS } from "./actions.ts";
import { makeBucket, retainForADay } from "./bucket-actions.ts";
import { GroupRun } from "./group-run.ts";
import { addSite } from "./member-actions.ts";
import { changeArchiveRule, changeLifecycle } from "./rule-actions.ts";

const STEPS = 30;

/** Throws if the run shows a violation. The error tells what happened. */
export async function randomGroupRun(seed: number): Promise<void> {
  const run = new GroupRun(seed);
  try {
    await begin(run);
    await act(run);

    run.say("faults are over");
    await run.calmDown();
    await run.checkAtRest();
    await run.checkNothingLeaks();
    await run.checkAtRest();
  } catch (cause) {
    const log = run.world.log().slice(-10);
    throw new Error(`seed ${seed}: ${cause}\n${[...run.story, ...log].join("\n")}`, { cause });
  } finally {
    run.world.end();
  }
}

async function begin(run: GroupRun): Promise<void> {
  const first = await run.newSite();
  run.members.push(first);
  await makeBucket(run, first);
  await addSite(run);
  if (!run.oneIn(3)) await addSite(run);

  if (run.oneIn(2)) {
    const site = await run.newSite();
    await site.call("PUT", "", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
    run.archive = { site, source: null, arn: "", owed: [] };
    if (run.oneIn(3) && !run.bucket.hasDefaultRetention) {
      await retainForADay(site, "COMPLIANCE");
      run.promises.immutable = site;
    }
    await changeArchiveRule(run, first);
  }
  for (const site of run.members) await changeLifecycle(run, site);
}

async function act(run: GroupRun): Promise<void> {
  const chosen = ACTIONS.filter((_, at) => at === 0 || !run.oneIn(4));
  const lottery = chosen.flatMap(([weight, action]) => Array.from({ length: weight }, () => action));
  const gapMs = run.pick([100, 1_500, 3_000]);

  run.world.network.middlebox = run.faultyNetwork;
  for (let step = 0; step < STEPS; step++) {
    await run.pick(lottery)(run, run.pick(run.members.filter(({ isUp }) => isUp)));
    await run.world.time.pass(run.below(gapMs));
    await run.checkAlways();
  }
  run.world.network.middlebox = null;
}
