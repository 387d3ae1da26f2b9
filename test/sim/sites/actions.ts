/** What clients, operators and faults do to a group of sites. Each action tells the oracle what it has done. */
import { drain } from "../cluster/movers.ts";
import { replaceBucket } from "./bucket-actions.ts";
import type { Deployment } from "./deployment.ts";
import type { GroupRun } from "./group-run.ts";
import { addUser, changeOwnKeys, revokeUser } from "./identity-actions.ts";
import { addSite, backUpOrRestore, removeSite, resync } from "./member-actions.ts";
import { lock, purge, purgeById, put, putAndDelete, putMarker, restore, tag } from "./object-actions.ts";
import { changeArchiveRule, changeLifecycle, changeTier } from "./rule-actions.ts";
import { HOUR_MS } from "./sites.ts";

/** `site` is a member that is up. */
type Action = (run: GroupRun, site: Deployment) => Promise<void> | void;

/** Each with its weight. A run leaves some of them out, so that the others meet more often. */
export const ACTIONS: readonly (readonly [number, Action])[] = [
  [16, put],
  [4, putMarker],
  [8, putAndDelete],
  [4, purge],
  [1, purgeById],
  [2, tag],
  [3, lock],
  [1, restore],
  [3, changeLifecycle],
  [3, changeArchiveRule],
  [1, changeTier],
  [6, cutLink],
  [2, mendLinks],
  [2, stopOrResume],
  [3, skipTime],
  [1, startDrain],
  [1, resync],
  [1, addSite],
  [1, removeSite],
  [2, backUpOrRestore],
  [2, replaceBucket],
  [2, addUser],
  [3, changeOwnKeys],
  [2, revokeUser],
];

function cutLink(run: GroupRun, site: Deployment): void {
  const to = run.pick(run.sites.filter((other) => other !== site));
  run.say(`${site.name} cannot reach ${to.name}`);
  run.world.network.cut(site, to);
}

function mendLinks(run: GroupRun): void {
  run.say("all links work");
  run.world.network.mendAll();
}

async function stopOrResume(run: GroupRun, site: Deployment): Promise<void> {
  const down = run.members.find(({ running, cluster }) => running.length < cluster.nodes.length);
  if (down !== undefined) {
    run.say(`${down.name} starts`);
    await down.resume();
  } else if (site.running.length > 1 && run.oneIn(2)) {
    run.say(`a node of ${site.name} loses power`);
    run.pick(site.cluster.nodes).kill(true);
  } else {
    run.say(`${site.name} loses power`);
    site.stop();
  }
}

async function skipTime(run: GroupRun): Promise<void> {
  const hours = run.pick([1.1, 1.1, 49]);
  await run.world.skip(hours * HOUR_MS);
  run.say(`${hours} hours pass`);
  await run.world.time.pass(run.below(15_000));
}

async function startDrain(run: GroupRun): Promise<void> {
  const [first] = run.world.sites;
  if (first === undefined || !first.isUp) return;

  const { store } = first.parts;
  const { pools } = store.pools.options;
  if (pools.length < 2 || pools.some((pool) => store.pools.layout.stateOf(pool) !== "open")) return;

  run.say(`${first.name}: drains a pool`);
  await first.do(drain(store, run.pick(pools), "drain"));
}
