/**
 * The life of one store: from a real MinIO through the guides, and back to MinIO. Many faults show only after an
 * earlier step, so all steps use the same store. After each step, the test compares the bytes, tags, locks and
 * encryption of every version, and the permissions of every user, with what MinIO served at the beginning.
 */
import { expect, test } from "bun:test";
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makePair } from "../../e2e/server/certificate-pair.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { sha256 } from "../../support/signer.ts";
import { waitFor } from "../../support/wait-for.ts";
import {
  type Inventory,
  inventoryOf,
  leaveUploadOpen,
  must,
  PLAINTEXT,
  permissionsOf,
  SSE,
  secretOf,
  versionsOf,
  writeObjects,
} from "./inventory.ts";
import { Operator, type Setup } from "./operator.ts";

const FIRST_KEY = `first:${Buffer.alloc(32, 1).toString("base64")}`;
const SECOND_KEY = `second:${Buffer.alloc(32, 2).toString("base64")}`;
const BOTH_KEYS = `${SECOND_KEY},${FIRST_KEY}`;
const PHOTOS = ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"];
const READ_PHOTOS = { Effect: "Allow", Action: ["s3:GetObject", "s3:ListBucket"], Resource: PHOTOS };

interface Story {
  readonly operator: Operator;
  /** How the server with the alias `store` is started now. */
  readonly setup: Setup;
  readonly drivesAfterResize: number;
  /** What the store must have. A step that changes the store on purpose changes this too. */
  readonly expected: Inventory;
  /** Completes the encrypted upload that was left open on MinIO. */
  readonly completeUpload: (s3: S3Client) => Promise<{ readonly headers: Headers }>;
}

const STEPS = [
  takeOver,
  enableTlsAndMetrics,
  restoreFolder,
  restoreSettingsElsewhere,
  readFileBackup,
  addSecondSite,
  addMasterKey,
  retireMasterKey,
  leaveSites,
  resize,
  replaceDrive,
  goBackToMinio,
  importFromMinio,
];

test.each([
  ["one drive", "store/d1", 4],
  ["four drives", "store/d{1...4}", 5],
])("a store on %s goes from MinIO through the guides and back", async (_, drives, drivesAfterResize) => {
  await using webhook = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  await using operator = new Operator();
  const setup = { drives, keys: FIRST_KEY };
  const story = { operator, setup, drivesAfterResize, ...(await beginOnMinio(operator, setup, webhook.url.href)) };

  for (const step of STEPS) {
    await step(story);
    expect(await inventoryOf(operator.urlOf("store")), `after ${step.name}`).toEqual(story.expected);

    const leaks = await Bun.$`grep -rlsF ${PLAINTEXT} ${operator.home}`.nothrow().text();
    expect(leaks, `unencrypted files after ${step.name}`).toBe("");
  }
});

async function beginOnMinio(operator: Operator, setup: Setup, webhookUrl: string) {
  await operator.startMinio("store", setup);
  const settings = `compression enable=on\nsite name=berlin\nnotify_webhook:hook endpoint=${webhookUrl}\n`;
  await operator.mc("admin config import store", { input: settings });
  await operator.startMinio("store", setup);

  await addBuckets(operator);
  await addUsers(operator);

  const s3 = operator.s3("store");
  await writeObjects(s3);
  await leaveUploadOpen(s3, "/logs/abandoned", "never completed");
  const completeUpload = await leaveUploadOpen(s3, "/logs/late", PLAINTEXT, { [SSE]: "AES256" });

  const expected = await inventoryOf(operator.urlOf("store"));
  const retained = { lock: "COMPLIANCE 2100-01-01", tags: "owner,anna", masterKey: "first" };
  expect(Object.values(expected.versions)).toContainEqual(expect.objectContaining(retained));
  expect(expected.permissions).toMatchObject({ application: "list read", disabled: "", anonymous: "listPublic" });

  await operator.mc("admin config set store api root_access=off");
  return { expected, completeUpload };
}

async function addBuckets(operator: Operator): Promise<void> {
  await operator.mc("mb store/logs");
  await operator.mc("ilm rule add --expire-days 365 store/logs");
  await operator.mc("anonymous set download store/logs/public");

  await operator.mc("mb --with-versioning store/photos");
  await operator.mc("event add store/photos arn:minio:sqs::hook:webhook --event put");

  await operator.mc("mb --with-lock store/records");
  await operator.mc("encrypt set sse-kms first store/records");
}

async function addUsers(operator: Operator): Promise<void> {
  writeFileSync(join(operator.home, "read.json"), JSON.stringify({ Version: "2012-10-17", Statement: [READ_PHOTOS] }));
  await operator.mc("admin policy create store read-photos ~/read.json");

  for (const user of ["operator", "reader", "writer", "disabled"]) {
    await operator.mc(`admin user add store ${user} ${secretOf(user)}`);
  }
  await operator.mc("admin group add store writers writer disabled");
  await operator.mc("admin user disable store disabled");

  await operator.mc("admin policy set store consoleAdmin user=operator");
  await operator.mc("admin policy set store read-photos user=reader");
  await operator.mc("admin policy set store readwrite group=writers");

  const key = `--access-key application --secret-key ${secretOf("application")}`;
  await operator.mc(`admin accesskey create store writer ${key} --policy ~/read.json`);
}

/** docs/migrate/in-place.md */
async function takeOver({ operator, setup }: Story): Promise<void> {
  expect(await operator.sherd(`plan ~/${setup.drives}`, setup.keys)).toContain("can be taken over");

  await operator.startSherd("store", setup);
  expect((await operator.s3("store").get("/photos")).status).toBe(403); // MinIO has stored root_access=off

  // The later steps need root. This takes effect at the next start.
  await operator.mc(`alias set own ${operator.urlOf("store")} operator ${secretOf("operator")}`);
  await operator.mc("admin config set own api root_access=on");
}

/** docs/deploy/tls.md and docs/operate/monitoring.md. */
async function enableTlsAndMetrics({ operator, setup }: Story): Promise<void> {
  makePair(join(operator.home, "certs"), "store", "IP:127.0.0.1");
  cpSync(join(operator.home, "certs/public.crt"), join(operator.home, "trusted/store.crt"));
  setup.flags = ["--certs-dir", "certs"];

  await operator.startSherd("store", setup);
  expect(operator.urlOf("store")).toStartWith("https:");

  const token = /bearer_token: (\S+)/.exec(await operator.mc("admin prometheus generate store"))?.[1];
  const request = { headers: { authorization: `Bearer ${token}` }, tls: { rejectUnauthorized: false } };
  const metrics = await fetch(`${operator.urlOf("store")}/minio/v2/metrics/cluster`, request);
  expect(await metrics.text()).toContain("minio_cluster_drive_online_total");
}

/** docs/operate/backup.md, "Return a folder to an earlier time". An unchanged object must get no new version. */
async function restoreFolder({ operator, expected }: Story): Promise<void> {
  const s3 = operator.s3("store");
  const currentOf = async (path: string) => `${path} ${(await s3.get(path)).headers.get("x-amz-version-id")}`;
  const beforeDeletes = new Date().toISOString();

  const originals = new Map<string, string>();
  for (const path of ["/photos/f/s3", "/photos/f/kms"]) {
    originals.set(path, await currentOf(path));
    const marker = await must(s3.delete(path));
    expected.versions[`${path} ${marker.headers.get("x-amz-version-id")}`] = null;
  }

  await operator.mc(`cp --recursive --rewind ${beforeDeletes} store/photos/f/ store/photos/f`);
  for (const [path, original] of originals)
    expected.versions[await currentOf(path)] = expected.versions[original] ?? null;
}

/** docs/operate/backup.md, "Copy users and settings". */
async function restoreSettingsElsewhere({ operator, setup, expected }: Story): Promise<void> {
  const settings = await operator.mc("admin config export store");
  await operator.mc("admin cluster iam export store --output ~/iam.zip");
  await operator.mc("admin cluster bucket export store --output ~/buckets.zip");

  await operator.startSherd("empty", { drives: "empty", keys: setup.keys });
  await operator.mc("admin config import empty", { input: settings });
  await operator.mc("admin cluster iam import empty ~/iam.zip");
  await operator.mc("admin cluster bucket import empty ~/buckets.zip");

  expect(await permissionsOf(operator.urlOf("empty"))).toEqual(expected.permissions);
  expect(await operator.mc("event ls empty/photos")).toContain("hook:webhook");
  expect(await operator.mc("encrypt info --json empty/records")).toContain("first");
  await operator.stop("empty");
}

/** docs/operate/backup.md, "Copy the files" and "Read drives without changing them". */
async function readFileBackup({ operator, setup, expected }: Story): Promise<void> {
  await operator.stop("store");
  await Bun.$`cp -a store backup`.cwd(operator.home);

  const drives = setup.drives.replace("store", "backup");
  await operator.startSherd("store", { drives, keys: setup.keys, flags: ["--read-only"] });
  expect(await versionsOf(operator.urlOf("store"))).toEqual(expected.versions);

  await operator.startSherd("store", setup);
}

/** docs/features/site-replication.md */
async function addSecondSite({ operator, expected }: Story): Promise<void> {
  await operator.startSherd("paris", { drives: "paris", keys: BOTH_KEYS });
  const answer = await operator.mc("admin replicate add store paris");
  expect(answer).toContain("versioning for these buckets: logs.");
  expect((await operator.summary("store")).replication.filter(({ isOnline }) => !isOnline)).toEqual([]);

  await waitFor("the sites to be in sync", async () => {
    return JSON.parse(await operator.mc("admin replicate status --json store")).InSync === true;
  });
  expect(await inventoryOf(operator.urlOf("paris"))).toEqual(expected);

  const advice = answer.match(/ilm rule add [^;\n]+/g) ?? [];
  expect(advice).toHaveLength(2);
  for (const command of advice) await operator.mc(command);
}

/** docs/features/encryption.md, "Replace a key". */
async function addMasterKey({ operator, setup }: Story): Promise<void> {
  setup.keys = BOTH_KEYS;
  await operator.startSherd("store", setup);
  expect(await operator.mc("admin kms key usage store first", { code: 1 })).toContain("first: needed by 9 versions");

  const plan = await operator.sherd(`plan ~/${setup.drives}`, setup.keys);
  expect(plan).toContain("before going back to MinIO, retire and remove the master key first");
  expect(plan).toContain("before going back to MinIO, remove this site");
}

/**
 * docs/features/encryption.md, "Replace a key". No listing shows MinIO's open upload, but the upload needs the old key.
 */
async function retireMasterKey({ operator, setup, expected, completeUpload }: Story): Promise<void> {
  expect(await operator.mc("admin kms key retire store first", { code: 1 })).toContain(
    "first: needed by 1 open upload\n",
  );

  // Site replication has enabled versioning since the upload began, so it becomes a version with an id.
  const { headers } = await completeUpload(operator.s3("store"));
  const late = `/logs/late ${headers.get("x-amz-version-id")}`;
  const unlabelled = { metadata: "", tags: "", lock: "", masterKey: null };
  expected.versions[late] = { ...unlabelled, sha256: sha256(PLAINTEXT), encryption: "AES256" };

  expect(await operator.mc("admin kms key retire store first")).toContain("first: not needed");
  for (const version of Object.values(expected.versions)) {
    if (version?.masterKey === "first") version.masterKey = "second";
  }

  setup.keys = SECOND_KEY;
  const server = await operator.startSherd("store", setup);
  const verdict = await server.until(({ event }) => event.startsWith("master key"));
  expect(verdict?.event).toBe("master key no longer needed");
}

/** docs/features/site-replication.md, "Remove sites". */
async function leaveSites({ operator }: Story): Promise<void> {
  await operator.mc("admin replicate rm store store --force");
  await operator.stop("paris");
}

/** docs/operate/resize.md. The upload that was abandoned on MinIO holds up the resize. */
async function resize({ operator, setup, drivesAfterResize }: Story): Promise<void> {
  const flags = [...(setup.flags ?? []), "--resize-from", join(operator.home, setup.drives)];
  for (let n = 1; n <= drivesAfterResize; n++) mkdirSync(join(operator.home, `store/d${n}`), { recursive: true });
  setup.drives = `store/d{1...${drivesAfterResize}}`;
  await operator.startSherd("store", { ...setup, flags });

  const resizeOf = async () => (await operator.summary("store")).resize;
  await waitFor("the upload's expiry time", async () =>
    (await resizeOf())?.delays.join().includes("upload expires at"),
  );
  expect(await operator.mc("ls --incomplete store/logs/abandoned")).toContain("abandoned");

  await operator.mc("rm --incomplete store/logs/abandoned");
  await waitFor("the end of the resize", async () => (await resizeOf())?.state === "done");
}

/** docs/operate/drives.md */
async function replaceDrive({ operator, setup }: Story): Promise<void> {
  await operator.stop("store");
  rmSync(join(operator.home, "store/d1"), { recursive: true });
  mkdirSync(join(operator.home, "store/d1"));

  await operator.startSherd("store", setup);
  await waitFor("the rebuild", async () => (await operator.summary("store")).state === "safe");
}

/** docs/migrate/rollback.md */
async function goBackToMinio({ operator, setup }: Story): Promise<void> {
  await operator.stop("store");
  await operator.sherd(`drive flush ~/${setup.drives}`, setup.keys);
  expect(await operator.sherd(`plan ~/${setup.drives}`, setup.keys)).not.toContain("before going back");

  await operator.startMinio("store", setup);
  expect(await operator.mc("admin accesskey ls store --all")).not.toContain("sherd-site-");
  expect(await operator.mc("encrypt info --json store/records")).toContain("second");
}

/** docs/migrate/import.md */
async function importFromMinio({ operator, setup, expected }: Story): Promise<void> {
  await operator.startSherd("new", { drives: "new", keys: setup.keys });
  await operator.mc("admin config import new", { input: await operator.mc("admin config export store") });

  await operator.sherd("import --final store new");
  expect(await inventoryOf(operator.urlOf("new"))).toEqual(expected);
}
