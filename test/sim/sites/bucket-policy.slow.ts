/** A bucket's policy holds against the user whom it locks out, also if he replaces the bucket at another site. */
import { expect, spyOn, test } from "bun:test";
import { BucketRecords } from "#features/sites/bucket-records.ts";
import { IS_LONG } from "../../support/long-form.ts";
import type { Deployment } from "./deployment.ts";
import { unlessRefused } from "./group-run.ts";
import { BUCKET } from "./site.ts";
import { World } from "./world.ts";

const THIEF = { accessKey: "thief", secretKey: "secret-of-thief" };
const KEEPER = { accessKey: "keeper", secretKey: "secret-of-keeper" };
const CLERK = { accessKey: "clerk", secretKey: "secret-of-clerk" };
const POLICIES = [
  [THIEF, "readwrite"],
  [CLERK, "readwrite"],
  [KEEPER, "consoleAdmin"],
] as const;
const SYNCED_MS = 12_000;

function denying(user: string): object {
  const Condition = { StringEquals: { "aws:username": user } };
  const Resource = ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"];
  return {
    Version: "2012-10-17",
    Statement: [{ Effect: "Deny", Principal: "*", Action: "s3:*", Resource, Condition }],
  };
}

async function deniedAt(...sites: readonly Deployment[]): Promise<(string | undefined)[]> {
  const policies: string[] = [];
  for (const site of sites) policies.push(await site.setting("policy"));
  return policies.map((policy) => /"aws:username":\[?"([^"]*)"/.exec(policy)?.[1]);
}

async function twoSites() {
  const world = new World();
  const a = await world.addWithBucket("a");
  const b = await world.add("b");
  await a.join([b]);

  for (const [{ accessKey, secretKey }, policy] of POLICIES)
    await a.admin("PUT", "add-user", { query: { accessKey }, sealed: { secretKey, policy } });
  await world.time.pass(SYNCED_MS);
  return { world, a, b };
}

/** The thief changes the policy between each decision to apply another site's records and their write. */
function changingBeforeEachWrite(site: Deployment): Disposable {
  const { buckets } = site.server.objects;
  const { write } = BucketRecords.prototype;
  let changes = 0;

  return spyOn(BucketRecords.prototype, "write").mockImplementation(async function (this: BucketRecords, writes) {
    const stored = (await buckets.readCurrent(BUCKET))?.metadata.documents.policy ?? [];
    const policy = Buffer.from(JSON.stringify(denying(`nobody-${changes++}`)));
    if (!Buffer.from(stored).includes("thief")) await buckets.setDocument({ name: BUCKET }, "policy", policy);
    return await write.call(this, writes);
  });
}

test("a policy that locks a user out wins over his later changes on another site", async () => {
  const { world, a, b } = await twoSites();
  world.network.cut(a, b);
  world.network.cut(b, a);
  await a.setPolicy(denying("thief"), KEEPER);
  await world.time.pass(1_000);
  await b.setPolicy(denying("nobody"), THIEF);

  {
    using _ = changingBeforeEachWrite(b);
    world.network.mendAll();
    await world.time.pass(2 * SYNCED_MS);
  }
  expect(await deniedAt(a, b)).toEqual(["thief", "thief"]);
  await b.setPolicy(null, THIEF).catch(unlessRefused);
  expect(await deniedAt(b)).toEqual(["thief"]);

  await b.setPolicy(denying("somebody"), CLERK);
  await world.time.pass(SYNCED_MS);
  expect(await deniedAt(a, b), "a change that knows of it wins").toEqual(["somebody", "somebody"]);
  world.end();
});

const PUBLIC = {
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::photos/*" }],
};
const BLOCK =
  "<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>";
const WITH_ACLS = "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>";

async function makeAgain(site: Deployment): Promise<void> {
  for (const method of ["DELETE", "PUT"] as const) await site.do(site.clientOf(THIEF).call({ method, bucket: BUCKET }));
}

test("versions enter a bucket that was made again only when its access settings are those of the old one", async () => {
  const { world, a, b } = await twoSites();
  world.cut(a, b);
  await a.put("secret", "of a");
  await makeAgain(b);
  await b.put("other", "of b");

  // Each step ends one difference and begins the next.
  const steps: Record<string, () => Promise<unknown>> = {
    policy: () => b.setPolicy(PUBLIC, THIEF),
    publicAccessBlock: () => a.putXml("", { publicAccessBlock: "" }, BLOCK).then(() => b.setPolicy(null)),
    ownershipControls: async () => {
      for (const site of [a, b]) await site.putXml("", { ownershipControls: "" }, WITH_ACLS);
      await a.call("DELETE", "", { query: { ownershipControls: "" } });
      await a.call("DELETE", "", { query: { publicAccessBlock: "" } });
    },
    acl: async () => {
      await b.call("PUT", "", { query: { acl: "" }, headers: { "x-amz-acl": "public-read" } });
      await a.putXml("", { ownershipControls: "" }, WITH_ACLS);
    },
    owner: async () => {
      await a.call("PUT", "", { query: { acl: "" }, headers: { "x-amz-acl": "public-read" } });
      Object.assign(a.parts.access.facts, { hasAccounts: true });
    },
  };
  for (const [setting, step] of Object.entries(steps)) {
    await step();
    world.network.mendAll();
    await world.time.pass(2 * SYNCED_MS);
    expect([setting, await b.read("secret"), await a.read("other")]).toEqual([setting, null, null]);
    world.cut(a, b);
  }

  Object.assign(a.parts.access.facts, { hasAccounts: false });
  world.network.mendAll();
  await world.time.pass(6 * SYNCED_MS);
  for (const site of [a, b]) expect((await site.list())?.map(({ key }) => key)).toEqual(["other", "secret"]);
  expect(world.log().join()).toContain("re-created on another site, and differs in");
  world.end();
});

test("a user whom a policy locks out does not get rid of it by making the bucket again", async () => {
  const { world, a, b } = await twoSites();
  world.cut(a, b);
  await a.setPolicy(denying("thief"), KEEPER);
  await a.put("secret", "of a");
  await makeAgain(b);

  world.network.mendAll();
  await world.time.pass(2 * SYNCED_MS);
  expect([await deniedAt(a), await b.read("secret")]).toEqual([["thief"], null]);

  // Only `a` can pull. It takes the new bucket, whose policy is then changed without knowledge of the versions.
  world.network.cut(b, a);
  await b.setPolicy(denying("thief"), CLERK);
  await world.time.pass(2 * SYNCED_MS);
  await b.setPolicy(denying("nobody"), CLERK);
  world.network.mendAll();
  await world.time.pass(2 * SYNCED_MS);
  expect([await deniedAt(a, b), await b.read("secret")]).toEqual([["thief", "thief"], "of a"]);
  world.end();
});

if (IS_LONG)
  test("root's removal of a policy wins too, and a site that joins later can set a new one", async () => {
    const { world, a, b } = await twoSites();
    await a.setPolicy(denying("clerk"), THIEF);
    await world.time.pass(SYNCED_MS);

    world.network.cut(a, b);
    world.network.cut(b, a);
    await a.setPolicy(null);
    await world.time.pass(1_000);
    await b.setPolicy(denying("keeper"), THIEF);
    world.network.mendAll();
    await world.time.pass(2 * SYNCED_MS);
    expect(await deniedAt(a, b)).toEqual([undefined, undefined]);

    const c = await world.add("c");
    await a.join([b, c]);
    await world.time.pass(SYNCED_MS);
    await c.setPolicy(denying("somebody"), CLERK);
    await world.time.pass(SYNCED_MS);
    expect(await deniedAt(a, b, c)).toEqual(["somebody", "somebody", "somebody"]);
    world.end();
  });
