/** What clients do to objects in a random run. */
import type { Deployment } from "./deployment.ts";
import { type GroupRun, unlessRefused } from "./group-run.ts";
import { describe, SHORT_BYTES, type Write } from "./promises.ts";

const RESTORE_FOR_A_DAY = "<RestoreRequest><Days>1</Days></RestoreRequest>";

/** Mostly the newest key. A busy key soon has versions on every site, and its later writes bury what went wrong. */
function pickKey(run: GroupRun): string {
  const { keys } = run.promises;
  return (run.oneIn(4) ? run.pick(keys) : keys.at(-1)) ?? newKey(run);
}

function newKey(run: GroupRun): string {
  return `${run.pick(["daily", "plain"])}-${run.promises.keys.length}`;
}

export async function put(
  run: GroupRun,
  site: Deployment,
  key = run.oneIn(4) ? newKey(run) : pickKey(run),
): Promise<void> {
  const body = `${run.story.length}`.padEnd(run.oneIn(2) ? 10 : 50 * SHORT_BYTES, ".");
  const versionId = run.oneIn(8) ? await site.putParts(key, [Buffer.from(body)]) : await site.put(key, body);
  await record(run, site, { key, body, versionId });
}

/** A temporary object behind a load balancer: any site gets its delete, perhaps before the object. */
export async function putAndDelete(run: GroupRun, site: Deployment): Promise<void> {
  const key = newKey(run);
  await put(run, site, key);
  await run.world.time.pass(run.below(300));
  await putMarker(run, run.pick(run.members.filter(({ isUp }) => isUp)), key);
}

export async function putMarker(run: GroupRun, site: Deployment, key = pickKey(run)): Promise<void> {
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

export async function purge(run: GroupRun, site: Deployment): Promise<void> {
  const listing = (await site.list()) ?? [];
  if (listing.length > 0) await purgeEntry(run, site, run.pick(listing));
}

/** The site need not have the version. */
export async function purgeById(run: GroupRun, site: Deployment): Promise<void> {
  const { writes } = run.promises;
  if (writes.length > 0 && !run.bucket.hasLock) await purgeEntry(run, site, run.pick(writes.slice(-3)));
}

export async function purgeEntry(
  run: GroupRun,
  site: Deployment,
  { key, versionId }: Pick<Write, "key" | "versionId">,
): Promise<void> {
  if ((await site.delete(key, versionId).catch(unlessRefused)) === undefined) return;

  const write = run.promises.find(versionId);
  if (write !== undefined) write.purgedAt ??= site;
  run.say(`${site.name}: purges ${write === undefined ? "a marker of lifecycle" : describe(write)}`);
}

export async function tag(run: GroupRun, site: Deployment): Promise<void> {
  const write = await pickObject(run, site);
  if (write === undefined) return;

  run.say(`${site.name}: tags ${describe(write)}`);
  write.wasTagged = true;
  await site.tag(write.key, write.versionId, `${run.story.length}`).catch(unlessRefused);
}

export async function lock(run: GroupRun, site: Deployment): Promise<void> {
  const write = await pickObject(run, site);
  if (write === undefined || !run.bucket.hasLock) return;

  const how = run.pick(["ON", "OFF", "COMPLIANCE", "GOVERNANCE"] as const);
  run.say(`${site.name}: lock ${how} on ${describe(write)}`);
  write.wasLocked = true;
  write.wasReleased ||= how === "OFF";
  try {
    const forMs = 2_000 + run.below(20_000);
    const untilMs = site.clock.nowMs() + forMs;
    if (how === "ON" || how === "OFF") await site.hold(write.key, write.versionId, how);
    else await site.retain(write.key, write.versionId, how, forMs);

    if (how === "ON") run.promises.held(site, write);
    if (how === "COMPLIANCE") run.promises.retained(site, write, untilMs);
  } catch (error) {
    unlessRefused(error);
  }
}

/** RestoreObject, which is refused unless the version is in the tier. */
export async function restore(run: GroupRun, site: Deployment): Promise<void> {
  const write = await pickObject(run, site);
  if (write === undefined) return;

  run.say(`${site.name}: restores ${describe(write)}`);
  const query = { restore: "", versionId: write.versionId };
  await site.call("POST", write.key, { query, body: Buffer.from(RESTORE_FOR_A_DAY) }).catch(unlessRefused);
}

async function pickObject(run: GroupRun, site: Deployment) {
  const objects = ((await site.list()) ?? []).filter(({ isMarker }) => !isMarker);
  return objects.length === 0 ? undefined : run.promises.find(run.pick(objects).versionId);
}
