/** What clients, operators and faults do to a group of sites. Each action tells the oracle what it has done. */
import { drain } from "../cluster/movers.ts";
import type { Deployment, ListedVersion } from "./deployment.ts";
import { type GroupRun, secretKeyAt, unlessRefused } from "./group-run.ts";
import { describe, has, LIFECYCLE_RULES, type RuleName, SHORT_BYTES, type Write } from "./promises.ts";
import { HOUR_MS } from "./sites.ts";

/** `site` is a member that is up. */
type Action = (run: GroupRun, site: Deployment) => Promise<void> | void;

const MEMBERS_MAX = 3;
const RULE_NAMES = Object.keys(LIFECYCLE_RULES) as RuleName[];

/** Each with its weight. A run leaves some of them out, so that the others meet more often. */
export const ACTIONS: readonly (readonly [number, Action])[] = [
  [16, put],
  [4, putMarker],
  [8, putAndDelete],
  [4, purge],
  [1, purgeById],
  [2, tag],
  [2, lock],
  [3, changeLifecycle],
  [3, changeArchiveRule],
  [6, cutLink],
  [2, mendLinks],
  [2, stopOrResume],
  [3, skipTime],
  [1, startDrain],
  [1, addSite],
  [1, removeSite],
  [2, backUpOrRestore],
  [2, addUser],
  [3, changeSecretKey],
];

// ---- objects

/** Mostly the newest key. A busy key soon has versions on every site, and its later writes bury what went wrong. */
function pickKey(run: GroupRun): string {
  const { keys } = run.promises;
  return (run.oneIn(4) ? run.pick(keys) : keys.at(-1)) ?? newKey(run);
}

function newKey(run: GroupRun): string {
  return `${run.pick(["daily", "plain"])}-${run.promises.keys.length}`;
}

async function put(run: GroupRun, site: Deployment, key = run.oneIn(4) ? newKey(run) : pickKey(run)): Promise<void> {
  const body = `${run.story.length}`.padEnd(run.oneIn(2) ? 10 : 50 * SHORT_BYTES, ".");
  await record(run, site, { key, body, versionId: await site.put(key, body) });
}

/** A temporary object behind a load balancer: any site gets its delete, perhaps before the object. */
async function putAndDelete(run: GroupRun, site: Deployment): Promise<void> {
  const key = newKey(run);
  await put(run, site, key);
  await run.world.time.pass(run.below(300));
  await putMarker(run, run.pick(run.members.filter(({ isUp }) => isUp)), key);
}

async function putMarker(run: GroupRun, site: Deployment, key = pickKey(run)): Promise<void> {
  await record(run, site, { key, body: null, versionId: await site.delete(key) });
}

async function record(
  run: GroupRun,
  site: Deployment,
  made: { readonly key: string; readonly body: string | null; readonly versionId: string },
): Promise<void> {
  const stored = (await site.versions(made.key)).find(({ versionId }) => versionId === made.versionId);
  if (stored === undefined) throw new Error(`${site.name} lacks what it has just acknowledged`);

  const write = run.promises.wrote({ ...made, site, timeNs: stored.modTimeNs });
  if (run.archive?.source === site) run.archive.owed.push(write);
  run.say(`${site.name}: writes ${describe(write)} of ${made.body?.length ?? 0} bytes`);
}

async function purge(run: GroupRun, site: Deployment): Promise<void> {
  const listing = (await site.list()) ?? [];
  if (listing.length > 0) await purgeEntry(run, site, run.pick(listing));
}

/** The site need not have the version. */
async function purgeById(run: GroupRun, site: Deployment): Promise<void> {
  const { writes } = run.promises;
  if (writes.length > 0 && !run.hasLock) await purgeEntry(run, site, run.pick(writes.slice(-3)));
}

async function purgeEntry(
  run: GroupRun,
  site: Deployment,
  { key, versionId }: Pick<Write, "key" | "versionId">,
): Promise<void> {
  if ((await site.delete(key, versionId).catch(unlessRefused)) === undefined) return;

  const write = run.promises.find(versionId);
  if (write !== undefined) write.purgedAt ??= site;
  run.say(`${site.name}: purges ${write === undefined ? "a marker of lifecycle" : describe(write)}`);
}

async function tag(run: GroupRun, site: Deployment): Promise<void> {
  const write = await pickObject(run, site);
  if (write === undefined) return;

  run.say(`${site.name}: tags ${describe(write)}`);
  await site.tag(write.key, write.versionId, `${run.story.length}`);
}

async function lock(run: GroupRun, site: Deployment): Promise<void> {
  const write = await pickObject(run, site);
  if (write === undefined || !run.hasLock) return;

  const how = run.pick(["ON", "OFF", "COMPLIANCE", "GOVERNANCE"] as const);
  run.say(`${site.name}: lock ${how} on ${describe(write)}`);
  write.wasLocked = true;
  if (how === "ON" || how === "OFF") await site.hold(write.key, write.versionId, how);
  else await site.retain(write.key, write.versionId, how, 2_000 + run.below(20_000)).catch(unlessRefused);
}

async function pickObject(run: GroupRun, site: Deployment) {
  const objects = ((await site.list()) ?? []).filter(({ isMarker }) => !isMarker);
  return objects.length === 0 ? undefined : run.promises.find(run.pick(objects).versionId);
}

// ---- rules

export async function changeLifecycle(run: GroupRun, member: Deployment): Promise<void> {
  const site = run.archive !== null && run.oneIn(6) ? run.archive.site : member;
  const rules = RULE_NAMES.filter((name) => run.oneIn(name === "loneMarkers" ? 2 : 3));

  run.say(`${site.name}: lifecycle ${rules.join(" ")}`);
  run.promises.setRules(site, rules);
  await site.setLifecycle(...rules.map((name) => LIFECYCLE_RULES[name]));
}

/** Adds, edits or removes the rule to the archive. */
export async function changeArchiveRule(run: GroupRun, site: Deployment): Promise<void> {
  const { archive } = run;
  const source = archive?.source ?? site;
  if (archive === null || !source.isUp) return;

  if (archive.source !== null && run.oneIn(3)) {
    run.say(`${source.name}: removes the rule to the archive`);
    await source.replicateTo(archive.site, null);
    forgetArchiveRule(run, source);
    return;
  }

  const purges = run.oneIn(2) ? (["DeleteReplication"] as const) : [];
  run.say(`${source.name}: puts the rule to the archive ${purges.join()}`);
  await source.replicateTo(archive.site, {
    enables: ["DeleteMarkerReplication", "ExistingObjectReplication", ...purges],
  });
  archive.source = source;
}

function forgetArchiveRule({ archive }: GroupRun, source: Deployment): void {
  if (archive?.source !== source) return;
  archive.source = null;
  archive.owed = [];
}

// ---- faults and time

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
  const down = run.members.find(({ isUp }) => !isUp);
  run.say(down === undefined ? `${site.name} loses power` : `${down.name} starts`);
  if (down === undefined) site.stop();
  else await down.resume();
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

// ---- sites

export async function addSite(run: GroupRun): Promise<void> {
  if (run.members.length >= MEMBERS_MAX) return;

  const site = await run.newSite();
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
async function removeSite(run: GroupRun, site: Deployment): Promise<void> {
  const isDestroyed = run.oneIn(2);
  run.say(`${site.name} ${isDestroyed ? "is destroyed" : "leaves"}`);
  if (isDestroyed) site.stop();

  run.members = run.members.filter((member) => member !== site);
  run.backup = null;
  await run.withoutLosses(async () => {
    for (const survivor of run.members) await survivor.resume();
    for (const from of run.members) for (const to of run.members) run.world.network.mend(from, to);
    await run.members[0]?.expel(site);
  });
  site.stop();

  await noteLoss(run, site);
  if (run.members.length === 1) await addSite(run);
}

/** The operator owes a resync between all sites, as docs/site-replication.md says. */
async function noteLoss(run: GroupRun, site: Deployment): Promise<void> {
  await run.world.skip(0);
  const survivors = run.members.filter((member) => member !== site);
  const listings = new Map<Deployment, readonly ListedVersion[]>();
  for (const survivor of survivors) {
    await survivor.resume();
    listings.set(survivor, await run.promises.checkAlways(survivor));
  }
  run.promises.lost(site, listings);
  forgetArchiveRule(run, site);

  for (const account of run.accounts) if (account.revokedAt === site) account.revokedAt = null;
  for (const from of survivors) for (const to of run.members) if (from !== to) run.resyncs.push({ from, to });
}

async function backUpOrRestore(run: GroupRun, member: Deployment): Promise<void> {
  const { backup, world } = run;
  const isOf = (site: Deployment, name: string): boolean => name.startsWith(`${site.name}/`);
  if (backup === null) {
    run.say(`${member.name}: is backed up, with its tier`);
    const listing = (await member.list()) ?? [];
    const disks = member.cluster.nodes.map(({ disk }) => disk.fork(run.seed));
    const tierObjects = [...world.tier.objects].filter(([name]) => isOf(member, name));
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
  for (const name of world.tier.objects.keys()) if (isOf(site, name)) world.tier.objects.delete(name);
  for (const [name, content] of backup.tierObjects) world.tier.objects.set(name, content);
  await site.resume();
}

// ---- the bucket

export async function makeBucket(run: GroupRun, site: Deployment): Promise<void> {
  run.hasLock = run.oneIn(2);
  run.say(`${site.name}: makes the bucket${run.hasLock ? " with object lock" : ""}`);
  await site.call("PUT", "", { headers: { "x-amz-bucket-object-lock-enabled": `${run.hasLock}` } });
}

// ---- identities

async function addUser(run: GroupRun, site: Deployment): Promise<void> {
  if (run.accounts.filter(({ revokedAt }) => revokedAt === null).length >= 2) return;

  const accessKey = `user-${run.accounts.length}`;
  const secretKey = `first-secret-of-${accessKey}`;
  run.say(`${site.name}: adds ${accessKey}`);
  run.accounts.push({ accessKey, secretKeys: [secretKey], revokedAt: null });
  await site.admin("PUT", "add-user", { query: { accessKey }, sealed: { secretKey, policy: "readwrite" } });
}

/** The user does it himself, wherever he can still sign in. */
async function changeSecretKey(run: GroupRun, site: Deployment): Promise<void> {
  for (const account of run.accounts) {
    const { accessKey, secretKeys } = account;
    const current = await secretKeyAt(site, account);
    if (current === null) continue;

    const secretKey = `secret-${secretKeys.length}-of-${accessKey}`;
    run.say(`${site.name}: ${accessKey} changes his secret key`);
    secretKeys.push(secretKey);
    const request = { query: { accessKey }, sealed: { secretKey }, by: { accessKey, secretKey: current } };
    await site.admin("PUT", "add-user", request).catch(unlessRefused);
  }
}
