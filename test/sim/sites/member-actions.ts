/** How sites join, leave, lose everything and come back from a backup in a random run. */
import type { Deployment, ListedVersion } from "./deployment.ts";
import { type GroupRun, unlessFailed } from "./group-run.ts";
import { has } from "./promises.ts";

const MEMBERS_MAX = 3;

export async function addSite(run: GroupRun): Promise<void> {
  if (run.members.length < MEMBERS_MAX) await join(run, await run.newSite());
}

async function join(run: GroupRun, site: Deployment): Promise<void> {
  run.say(`${site.name} joins`);
  run.promises.forgot(site);
  run.members.push(site);
  run.backup = null;

  // Sites join only while all can reach each other.
  const [first, ...others] = run.members as [Deployment];
  await run.withoutLosses(async () => {
    await run.mendAll();
    await first.join(others);
    await awaitBucket(run, site);
  });
}

async function awaitBucket(run: GroupRun, site: Deployment): Promise<void> {
  for (let tries = 0; (await site.list()) === null; tries++) {
    if (tries === 100) throw new Error(`${site.name} does not get the bucket`);
    await run.world.time.pass(500);
  }
}

/** The site leaves the group, or is destroyed. The last site but one is replaced by an empty one. */
export async function removeSite(run: GroupRun, site: Deployment): Promise<void> {
  const isDestroyed = run.oneIn(2);
  run.say(`${site.name} ${isDestroyed ? "is destroyed" : "leaves"}`);
  if (isDestroyed) site.stop();
  const successor = isDestroyed && run.oneIn(2) ? await startEmpty(run, site) : null;

  run.members = run.members.filter((member) => member !== site);
  run.backup = null;
  if (run.members.length === 1) run.promises.leftAlone();
  await run.withoutLosses(async () => {
    for (const survivor of run.members) await survivor.resume();
    for (const from of run.members) for (const to of run.members) run.world.network.mend(from, to);
    await run.members[0]?.expel(site);
  });
  site.stop();

  await noteLoss(run, site);
  if (successor !== null) await join(run, successor);
  if (run.members.length === 1) await addSite(run);
}

/** A site that has lost everything starts again at its address, while the others still send to it. */
async function startEmpty(run: GroupRun, lost: Deployment): Promise<Deployment> {
  const { world } = run;
  await world.skip(0);
  world.tier.erase(lost);

  run.say(`${lost.name} starts with empty drives`);
  const site = await run.newSite(lost.name);
  await world.time.pass(run.below(12_000));
  return site;
}

export async function resync(run: GroupRun, site: Deployment): Promise<void> {
  const to = run.pick(run.members.filter((other) => other !== site && other.isUp));
  if (to === undefined) return;

  run.say(`${site.name}: starts a resync to ${to.name}`);
  await site.resync(to).catch(unlessFailed);
}

/** The operator owes a resync between all sites, as docs/features/site-replication.md says. */
async function noteLoss(run: GroupRun, site: Deployment): Promise<void> {
  await run.world.skip(0);
  const survivors = run.members.filter((member) => member !== site);
  const listings = new Map<Deployment, readonly ListedVersion[]>();
  for (const survivor of survivors) {
    await survivor.resume();
    listings.set(survivor, await run.promises.checkAlways(survivor));
  }
  run.promises.lost(site, listings);
  run.forgetArchiveRule(site);

  for (const account of run.accounts) if (account.revokedAt === site) account.revokedAt = null;
  for (const from of survivors) for (const to of run.members) if (from !== to) run.resyncs.push({ from, to });
}

export async function backUpOrRestore(run: GroupRun, member: Deployment): Promise<void> {
  const { backup, world } = run;
  if (backup === null) {
    run.say(`${member.name}: is backed up, with its tier`);
    const listing = (await member.list()) ?? [];
    const disks = member.cluster.nodes.map(({ disk }) => disk.fork(run.seed));
    const tierObjects = world.tier.objectsOf(member);
    run.backup = { site: member, disks, tierObjects, listing };
    return;
  }

  const { site } = backup;
  run.say(`${site.name}: is restored`);
  run.backup = null;
  site.stop();
  await noteLoss(run, site);

  run.promises.forgot(site);
  for (const write of run.promises.writes) write.isUncertain ||= has(backup.listing, write) && write.purgedAt !== null;
  for (const [at, node] of site.cluster.nodes.entries()) node.disk = backup.disks[at] ?? node.disk;
  world.tier.erase(site);
  for (const [name, content] of backup.tierObjects) world.tier.objects.set(name, content);
  await site.resume();
}
