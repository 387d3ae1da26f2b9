/**
 * One field of a subject changes before every call between two sites and before every write, and another changes once.
 * The second arrives with the next pull. The tests of convergence cannot see this, because they end the changes first.
 */
import { expect, test } from "bun:test";
import { messageOf } from "#base/core/message-of.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { storedLockConfiguration } from "#domain/bucket/object-lock.ts";
import { NEVER_VERSIONED, storedVersioning } from "#domain/bucket/versioning.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import { setAttached } from "#domain/iam/policies.ts";
import { addServiceAccount, type ServiceAccountChange, updateServiceAccount } from "#domain/iam/service-accounts.ts";
import { addMembers, putUser, removeMembers, setGroupStatus, setUserStatus } from "#domain/iam/users.ts";
import { SETTINGS, settingsOf } from "#features/sites/bucket-fields.ts";
import { BucketRecords } from "#features/sites/bucket-records.ts";
import { BucketRemovals } from "#features/sites/bucket-removals.ts";
import { expiryOf } from "#features/sites/expiry-rules.ts";
import { IamRecords } from "#features/sites/iam-records.ts";
import { ALL_SHARDS, RecordLedger } from "#features/sites/ledger.ts";
import { RecordSync } from "#features/sites/record-sync.ts";
import { type RecordSource, shardOf } from "#features/sites/records.ts";
import { iamOf } from "./credentials.ts";
import type { Deployment } from "./deployment.ts";
import { BUCKET } from "./site.ts";
import { World } from "./world.ts";

type Step = () => Promise<unknown>;
const IDLE: Step = () => Promise.resolve();
const BUCKET_SHARDS = [shardOf(`buckets/${BUCKET}`)];

/** A site whose records are exchanged by the test, and not by its loops. */
class Puller {
  private readonly sync: RecordSync;
  private beforeWrite = IDLE;

  constructor(readonly site: Deployment) {
    const { deps } = site.parts.sites;
    const removals = new BucketRemovals(deps, [], new AbortController().signal);
    const options = { replicatesExpiry: true, enablesVersioning: true, hasAccounts: () => true };
    const sources: RecordSource[] = [new IamRecords(deps.iam), new BucketRecords(deps.objects, removals, options)];
    for (const source of sources) {
      const write = source.write.bind(source);
      source.write = (writes) => this.beforeWrite().then(() => write(writes));
    }
    this.sync = new RecordSync(new RecordLedger(deps, site.name), sources, site.name, deps.objects.clock);
  }

  async pull(from: Puller, shards: readonly number[], meanwhile = IDLE): Promise<void> {
    const remote = {
      shard: (shard: number) => from.sync.ledger.shard(shard),
      values: (subjects: readonly string[]) => meanwhile().then(() => from.sync.values(subjects)),
    };
    this.beforeWrite = meanwhile;
    await this.site.do(from.sync.observe());

    const { errors } = await this.site.do(this.sync.pull(remote, shards));
    expect([...errors.values()].map(messageOf).filter((message) => !message.includes("meanwhile"))).toEqual([]);
  }
}

async function twoSites() {
  const world = new World();
  const a = new Puller(await world.addWithBucket("a"));
  const b = new Puller(await world.add("b"));
  return { world, a, b };
}

// ---- buckets

const FIELDS = [...SETTINGS.keys(), "expiry"];
let changes = 0;

function documentOf(field: string, n: number): Uint8Array {
  if (field === "versioning")
    return storedVersioning({ ...NEVER_VERSIONED, status: "Enabled", excludedPrefixes: [`${n}`] });
  if (field === "objectLock") {
    return Buffer.from(`${Buffer.from(storedLockConfiguration({ retention: null }))}${" ".repeat(n % 500)}`);
  }
  if (field !== "expiry") return Buffer.from(`${n}`); // sites pass these on unread

  const rule = `<ID>r</ID><Status>Enabled</Status><Filter/><Expiration><Days>${n}</Days></Expiration>`;
  return Buffer.from(`<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`);
}

function change({ site }: Puller, field: string): Promise<void> {
  const { buckets } = site.server.objects;
  const { document, own } = SETTINGS.get(field) ?? { document: "lifecycle" };
  const bytes = documentOf(field, ++changes);
  if (document !== undefined) return buckets.setDocument({ name: BUCKET }, document, bytes);
  return buckets.setOwnDocuments({ name: BUCKET }, new Map(own === undefined ? [] : [[own, bytes]]));
}

function bucketAt({ site }: Puller): Promise<Bucket | null> {
  return site.do(site.server.objects.buckets.readCurrent(BUCKET));
}

async function valueAt(site: Puller, field: string): Promise<string | undefined> {
  const bucket = (await bucketAt(site)) as Bucket;
  return field === "expiry" ? expiryOf(bucket).get("expiry/r") : settingsOf(bucket).get(field);
}

test.each(["sending", "receiving"])("each setting arrives while another changes at the %s site [slow]", async (at) => {
  const stuck: string[] = [];
  for (const busy of FIELDS) {
    const { world, a, b } = await twoSites();
    await b.pull(a, BUCKET_SHARDS);
    const keepBusy = () => change(at === "sending" ? a : b, busy);

    // Object lock ends the exclusions that make each value of versioning differ, so FIELDS has versioning first.
    for (const quiet of FIELDS.filter((field) => field !== busy && `${busy} ${field}` !== "objectLock versioning")) {
      await a.site.do(change(a, busy));
      await a.site.do(change(a, quiet));
      await b.pull(a, BUCKET_SHARDS, keepBusy);

      const expected = await valueAt(a, quiet);
      if (expected === undefined || (await valueAt(b, quiet)) !== expected) stuck.push(`${quiet} behind ${busy}`);
    }
    const { excludedPrefixes } = ((await bucketAt(b)) as Bucket).versioning;
    if (busy !== "versioning") expect(excludedPrefixes).toEqual([]);
    world.end();
  }
  expect(stuck).toEqual([]);
});

test("a bucket comes with its settings, and goes, while its tags change", async () => {
  const { world, a, b } = await twoSites();
  await a.site.do(change(a, "policy"));
  await b.pull(a, BUCKET_SHARDS, () => change(a, "tagging"));
  expect(await valueAt(b, "policy")).toBe(await valueAt(a, "policy"));

  await a.site.call("DELETE", "");
  await b.pull(a, BUCKET_SHARDS, () => change(b, "tagging"));
  expect(await bucketAt(b)).toBeNull();
  world.end();
});

// ---- identities

interface IamField {
  /** Gives the field another value. */
  change(iam: IamStore): Promise<unknown>;
  read(iam: IamStore): unknown;
}

const keyAt = (iam: IamStore) => iam.state.identities.service.get("key");
const userAt = (iam: IamStore) => iam.state.identities.user.get("anna");
const groupAt = (iam: IamStore) => iam.state.groups.get("staff");

function ofKey(next: (iam: IamStore) => ServiceAccountChange, read: IamField["read"]): IamField {
  return { change: (iam) => updateServiceAccount(iam, "key", next(iam)), read };
}

function member(name: string): IamField {
  const read = (iam: IamStore) => groupAt(iam)?.members.includes(name);
  return { change: (iam) => (read(iam) ? removeMembers : addMembers)(iam, "staff", [name]), read };
}

function attachment(policy: string): IamField {
  const all = (iam: IamStore) => new Set(iam.state.mapped("user", "anna"));
  const toggled = (iam: IamStore) => [...all(iam).symmetricDifference(new Set([policy]))];
  return {
    change: (iam) => setAttached(iam, { kind: "user", name: "anna" }, toggled(iam)),
    read: (iam) => all(iam).has(policy),
  };
}

const IAM_SUBJECTS: Record<string, Record<string, IamField>> = {
  "a user": {
    secret: {
      change: (iam) => putUser(iam, "anna", { secretKey: `a-secret-${++changes}` }),
      read: (iam) => userAt(iam)?.secretKey,
    },
    status: {
      change: (iam) => setUserStatus(iam, "anna", !userAt(iam)?.isEnabled),
      read: (iam) => userAt(iam)?.isEnabled,
    },
  },
  "an access key": {
    secret: ofKey(
      () => ({ secretKey: `a-secret-${++changes}` }),
      (iam) => keyAt(iam)?.secretKey,
    ),
    status: ofKey(
      (iam) => ({ isEnabled: !keyAt(iam)?.isEnabled }),
      (iam) => keyAt(iam)?.isEnabled,
    ),
    policy: ofKey(
      () => ({ inlinePolicy: { Id: `${++changes}` } }),
      (iam) => keyAt(iam)?.claims["sessionPolicy"],
    ),
    expiry: ofKey(
      () => ({ expiresNs: BigInt(++changes), isImported: true }),
      (iam) => keyAt(iam)?.expiresNs,
    ),
    description: ofKey(
      () => ({ description: `${++changes}` }),
      (iam) => keyAt(iam)?.description,
    ),
  },
  "a group": {
    anna: member("anna"),
    ben: member("ben"),
    status: {
      change: (iam) => setGroupStatus(iam, "staff", !groupAt(iam)?.isEnabled),
      read: (iam) => groupAt(iam)?.isEnabled,
    },
  },
  "a user's policies": { readonly: attachment("readonly"), writeonly: attachment("writeonly") },
};

test.each(Object.entries(IAM_SUBJECTS))("each field of %s arrives while another changes", async (_, fields) => {
  const { world, a, b } = await twoSites();
  const iam = iamOf(a.site);
  const key = { parent: "root", accessKey: "key", secretKey: "a-secret", name: "", description: "" };
  await a.site.do(addServiceAccount(iam, { ...key, groups: [], claims: {}, inlinePolicy: null, expiresNs: null }));
  for (const name of ["anna", "ben"]) await a.site.do(putUser(iam, name, { secretKey: "a-secret" }));
  await a.site.do(addMembers(iam, "staff", []));
  await b.pull(a, ALL_SHARDS);

  const stuck: string[] = [];
  for (const [busyName, busy] of Object.entries(fields)) {
    for (const [quietName, quiet] of Object.entries(fields).filter(([name]) => name !== busyName)) {
      await a.site.do(quiet.change(iam));
      await b.pull(a, ALL_SHARDS, () => busy.change(iam));
      if (quiet.read(iamOf(b.site)) !== quiet.read(iam)) stuck.push(`${quietName} behind ${busyName}`);
      await b.pull(a, ALL_SHARDS);
    }
  }
  expect(stuck).toEqual([]);
  world.end();
});
