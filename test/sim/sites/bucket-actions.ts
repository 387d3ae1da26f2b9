/** How the bucket is made, removed and made again in a random run. */
import { expect } from "bun:test";
import type { Deployment } from "./deployment.ts";
import { bucketSettingsAt, type GroupRun, unlessRefused } from "./group-run.ts";
import { purgeEntry, put } from "./object-actions.ts";
import { LIFECYCLE_RULES, Promises } from "./promises.ts";

const BUCKET_TAGS = "<Tagging><TagSet><Tag><Key>team</Key><Value>photos</Value></Tag></TagSet></Tagging>";

export async function makeBucket(run: GroupRun, site: Deployment): Promise<void> {
  const hasLock = run.oneIn(2);
  run.bucket = { hasLock, hasDefaultRetention: hasLock && run.oneIn(3), hasTags: run.oneIn(2) };
  run.say(`${site.name}: makes the bucket ${JSON.stringify(run.bucket)}`);

  await site.call("PUT", "", { headers: { "x-amz-bucket-object-lock-enabled": `${hasLock}` } });
  if (run.bucket.hasDefaultRetention) await retainForADay(site, "GOVERNANCE");
  if (run.bucket.hasTags) await site.putXml("", { tagging: "" }, BUCKET_TAGS);
}

/** Gives the bucket a default retention. */
export async function retainForADay(site: Deployment, mode: "GOVERNANCE" | "COMPLIANCE"): Promise<void> {
  const rule = `<Rule><DefaultRetention><Mode>${mode}</Mode><Days>1</Days></DefaultRetention></Rule>`;
  const xml = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
  await site.putXml("", { "object-lock": "" }, xml);
}

/** Lets the site expire old versions that the others may keep. */
async function trimVersions(run: GroupRun, site: Deployment): Promise<void> {
  for (let count = 0; count < 3; count++) await put(run, site);
  await run.calmDown();
  await run.world.time.pass(35_000); // the backfill holds versions until its second pass

  run.say(`${site.name}: lifecycle keepOne`);
  run.promises.setRules(site, ["keepOne"]);
  await site.setLifecycle(LIFECYCLE_RULES.keepOne);
  await run.world.time.pass(3_000);
}

/** `mc rb --force`, with or without faults. `mc mb` follows at once, or when all sites know of the removal. */
export async function replaceBucket(run: GroupRun, site: Deployment): Promise<void> {
  if (run.oneIn(4)) await trimVersions(run, site);
  if (run.oneIn(3)) await run.calmDown();
  for (const entry of await run.promises.checkAlways(site)) await purgeEntry(run, site, entry);
  if ((await site.call("DELETE", "").catch(unlessRefused)) === undefined) return;

  run.say(`${site.name}: has removed the bucket`);
  const unseen = run.promises.removedBucket(site);
  const hadLock = run.bucket.hasLock;
  run.archive = null;
  run.backup = null;

  const isMadeAtOnce = run.oneIn(2);
  if (isMadeAtOnce) await makeBucket(run, site);
  await run.calmDown();

  const listings = [];
  for (const member of run.members) listings.push(await member.list());
  const isBack = listings.some((listing) => listing !== null);
  const isEmpty = listings.every((listing) => listing === null || listing.length === 0);
  if (!isMadeAtOnce && unseen.length === 0) expect(isBack, "the removal of the bucket holds").toBe(false);
  // The writes that had not been seen may be locked, and are now in the new bucket.
  if (hadLock && unseen.length > 0 && (await bucketSettingsAt(site)).hasLock)
    run.bucket = { ...run.bucket, hasLock: true };

  if (!isBack) await makeBucket(run, site);
  if (!isBack) await run.calmDown();
  await run.checkAtRest();
  if (isEmpty) run.promises = new Promises();
}
