/** How operators change lifecycle rules, tiers, and the rule and the target of the archive in a random run. */
import { type Deployment, TIER } from "./deployment.ts";
import { type Archive, type GroupRun, unlessFailed, unlessRefused } from "./group-run.ts";
import { has, LIFECYCLE_RULES, type RuleName } from "./promises.ts";
import { BUCKET } from "./site.ts";

const RULE_NAMES = Object.keys(LIFECYCLE_RULES) as RuleName[];

export async function changeLifecycle(run: GroupRun, member: Deployment): Promise<void> {
  const site = run.archive !== null && run.oneIn(6) ? run.archive.site : member;
  const rules = RULE_NAMES.filter((name) => run.oneIn(name === "loneMarkers" ? 2 : 3));

  run.say(`${site.name}: lifecycle ${rules.join(" ")}`);
  run.promises.setRules(site, rules);
  await site.setLifecycle(...rules.map((name) => LIFECYCLE_RULES[name]));
}

/** Changes the tier's keys, or takes the way back of docs/features/tiers.md and adds the tier again. */
export async function changeTier(run: GroupRun, site: Deployment): Promise<void> {
  if (run.oneIn(3)) {
    run.say(`${site.name}: changes the keys of its tier`);
    await site.admin("POST", `tier/${TIER}`, { sealed: { access: "a", secret: `${run.story.length}` } });
    return;
  }

  run.say(`${site.name}: removes its lifecycle rules, and recalls its tier`);
  await site.setLifecycle();
  await site.admin("POST", `tier/${TIER}/recall`);
  if ((await site.admin("DELETE", `tier/${TIER}`).catch(unlessRefused)) === undefined) return;

  run.say(`${site.name}: has removed its tier, and adds it again`);
  await site.addTier();
}

/** Adds, edits or ends the replication to the archive. */
export async function changeArchiveRule(run: GroupRun, site: Deployment): Promise<void> {
  const { archive } = run;
  const source = archive?.source ?? site;
  if (archive === null || !source.isUp) return;

  if (archive.source === null) return await addArchiveRule(run, archive, source);
  if (run.oneIn(3)) return await endArchiveRule(run, archive, source);
  if (!run.oneIn(4)) return await putArchiveRule(run, archive, source);

  run.say(`${source.name}: edits the target`);
  await source.setTarget(archive.site, archive.arn).catch(unlessFailed);
}

async function addArchiveRule(run: GroupRun, archive: Archive, source: Deployment): Promise<void> {
  const arn = await source.setTarget(archive.site).catch(unlessFailed);
  if (arn === undefined) return;

  archive.arn = arn;
  await putArchiveRule(run, archive, source);
  archive.source = source;

  const listing = (await source.list()) ?? [];
  archive.owed = run.promises.writes.filter((write) => write.site === source && has(listing, write));
}

async function putArchiveRule(run: GroupRun, archive: Archive, source: Deployment): Promise<void> {
  const purges = run.oneIn(2) ? ["DeleteReplication"] : [];
  run.say(`${source.name}: puts the rule to the archive ${purges.join()}`);
  await source.setRule(archive.arn, "Enabled", ["DeleteMarkerReplication", "ExistingObjectReplication", ...purges]);
}

async function endArchiveRule(run: GroupRun, archive: Archive, source: Deployment): Promise<void> {
  const { arn } = archive;
  const how = run.pick(["disables the rule", "removes the rule", "removes the target"] as const);
  run.say(`${source.name}: ${how}`);

  // A disabled rule keeps its backlog, so the sites would never be in sync if it stayed so.
  if (how === "disables the rule") {
    await source.setRule(arn, "Disabled", ["DeleteMarkerReplication"]);
    await run.world.time.pass(run.below(5_000));
    return await putArchiveRule(run, archive, source);
  }

  run.forgetArchiveRule(source);
  await source.call("DELETE", "", { query: { replication: "" } });
  if (how === "removes the target")
    await source.admin("DELETE", "remove-remote-target", { query: { bucket: BUCKET, arn } }).catch(unlessRefused);
}
