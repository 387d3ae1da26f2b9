/** Editing the rules and documents of a bucket that other clients have written. */
import { expect, test } from "bun:test";
import { md5Header } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { isClosed, isMarked } from "./form-states.ts";
import { accepts, refuses } from "./forms.ts";
import { button, inspect, sees, useConsole } from "./harness.ts";
import { fill, menuItem } from "./operations.ts";

const web = useConsole({
  env: {
    MINIO_NOTIFY_WEBHOOK_ENABLE_hook: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook: "http://127.0.0.1:1/",
    MINIO_KMS_SECRET_KEY: `main:${btoa("k".repeat(32))}`,
  },
});

async function put(bucket: string, name: string, body: string, more = {}): Promise<void> {
  const response = await web.s3("PUT", `/${bucket}`, {
    query: `${name}=`,
    body,
    headers: { ...md5Header(body), ...more },
  });
  expect([response.status, response.body.toString()]).toEqual([200, ""]);
}

async function setting(bucket: string, name: string): Promise<string> {
  return (await web.s3("GET", `/${bucket}`, { query: `${name}=` })).body.toString();
}

test("one of 1,000 lifecycle rules is edited, and everything that the form does not show stays", async () => {
  await web.s3("PUT", "/archive");
  const plain = (i: number) =>
    `<Rule><ID>r${i}</ID><Status>Enabled</Status><Filter><Prefix>team-${i}/&#13;</Prefix></Filter><Expiration><Days>30</Days></Expiration></Rule>`;
  const conditions =
    "<Tag><Key>tier</Key><Value>cold</Value></Tag><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>1000001</ObjectSizeLessThan>";
  const actions =
    "<Expiration><Days>90</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>" +
    "<NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>";
  const rules = [
    ...Array.from({ length: 999 }, (_, i) => plain(i)),
    `<Rule><ID>odd</ID><Status>Enabled</Status><Filter><And>${conditions}</And></Filter>${actions}</Rule>`,
  ];
  const minimum = { "x-amz-transition-default-minimum-object-size": "varies_by_storage_class" };
  await put("archive", "lifecycle", `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`, minimum);
  const before = await setting("archive", "lifecycle");

  const page = await web.open("/buckets/archive/?tab=lifecycle");
  await sees(page, "1,000 rules");
  expect(await page.getByRole("region", { name: "Rules" }).getByRole("listitem").count()).toBe(50);
  await fill(page, { "Prefix, tag or ID": "cold" });
  await menuItem(page, "Actions for rule 1000", /^Edit$/);
  await fill(page, { "Folder or prefix": "raw/", "Delete files after days": "0" });
  await refuses(page, "edit-lifecycle-rule", "Enter a whole number from 1.");
  await fill(page, { "Delete files after days": "120" });
  await sees(page, "Today this would change nothing.");
  await inspect(page, "lifecycle-edit");
  await accepts(page, "edit-lifecycle-rule", isClosed(page));
  const edited = before.replace(conditions, `<Prefix>raw/</Prefix>${conditions}`).replace(">90<", ">120<");
  expect(await setting("archive", "lifecycle")).toBe(edited);
  const { headers } = await web.s3("GET", "/archive", { query: "lifecycle=" });
  expect(Object.fromEntries(headers)).toMatchObject(minimum);

  await sees(page, "Files starting with raw/ tagged tier=cold");
  await menuItem(page, "Actions for rule 1000", "Edit as XML");
  const xml = await page.getByLabel("XML", { exact: true }).inputValue();
  await fill(page, { XML: xml.slice(1) });
  await refuses(page, "rule-xml", "Enter one well-formed Rule element.");
  await fill(page, { XML: xml.replace("cold", "colder") });
  await accepts(page, "rule-xml", isClosed(page));
  expect(await setting("archive", "lifecycle")).toBe(edited.replace("cold", "colder"));

  await sees(page, "tier=colder");
  await menuItem(page, "Actions for rule 1000", /^Edit$/);
  await put("archive", "lifecycle", before);
  await refuses(page, "edit-lifecycle-rule", "Somebody has changed this rule in the meantime.");
  await button(page, "Cancel").click();

  await sees(page, "All files tagged tier=cold,");
  await menuItem(page, "Actions for rule 1000", "Disable");
  await put("archive", "lifecycle", edited);
  await refuses(page, "toggle-rule", "Somebody has changed this rule in the meantime.");
  await button(page, "Cancel").click();

  await sees(page, "Files starting with raw/");
  await menuItem(page, "Actions for rule 1000", "Remove");
  await put("archive", "lifecycle", before);
  await refuses(page, "remove-rule", "Somebody has changed this rule in the meantime.");
  expect(await setting("archive", "lifecycle")).toBe(before);
});

test("a replication rule and an event rule keep their IDs, tags and other events", async () => {
  for (const bucket of ["source", "copy"]) {
    await web.s3("PUT", `/${bucket}`);
    await put(bucket, "versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
  }
  const target = { endpoint: new URL(web.server.url).host, credentials: { accessKey: USER, secretKey: SECRET } };
  const { json: arn } = await web.admin.call("PUT", "set-remote-target", {
    query: "bucket=source",
    sealed: { ...target, sourcebucket: "source", targetbucket: "copy", type: "replication", api: "s3v4" },
  });
  const off = (name: string) => `<${name}><Status>Disabled</Status></${name}>`;
  const filter = "<Filter><And><Prefix>a/</Prefix><Tag><Key>k</Key><Value>v</Value></Tag></And></Filter>";
  const switches = ["DeleteMarkerReplication", "DeleteReplication", "ExistingObjectReplication"].map(off).join("");
  const rest = `<SourceSelectionCriteria>${off("ReplicaModifications")}</SourceSelectionCriteria><Destination><Bucket>${arn}</Bucket></Destination>`;
  await put(
    "source",
    "replication",
    `<ReplicationConfiguration><Rule><ID>x</ID><Status>Enabled</Status><Priority>1</Priority>${switches}${filter}${rest}</Rule></ReplicationConfiguration>`,
  );
  const queue = "<Id>audit</Id><Queue>arn:minio:sqs::hook:webhook</Queue><Event>s3:ObjectRemoved:Delete</Event>";
  await put(
    "source",
    "notification",
    `<NotificationConfiguration><QueueConfiguration>${queue}</QueueConfiguration></NotificationConfiguration>`,
  );
  const before = await setting("source", "replication");

  const page = await web.open("/buckets/source/?tab=replication");
  await button(page, "Resync").click();
  await refuses(page, "resync-target", "No enabled rule for this target replicates existing");
  await button(page, "Cancel").click();

  await menuItem(page, "Actions for rule 1", /^Edit$/);
  await fill(page, { "Folder or prefix": "b/", Priority: "first" });
  await refuses(page, "edit-replication-rule", "Enter a whole number.");
  await fill(page, { Priority: "1" });
  await page.getByLabel("Copy the files that exist already").check();
  await accepts(page, "edit-replication-rule", isClosed(page));
  const existing = off("ExistingObjectReplication");
  expect(await setting("source", "replication")).toBe(
    before.replace(">a/<", ">b/<").replace(existing, existing.replace("Disabled", "Enabled")),
  );
  await button(page, "Resync").click();
  await accepts(page, "resync-target", async () => (await setting("source", "replication-reset-status")).includes(arn));

  await page.goto(`${web.url}#/buckets/source/?tab=settings`);
  await page.getByLabel("Keep old versions").uncheck();
  await refuses(page, "bucket-versioning", /replication/i);

  await page.goto(`${web.url}#/buckets/source/?tab=events`);
  await sees(page, "s3:ObjectRemoved:Delete");
  await menuItem(page, "Actions for rule 1", /^Edit$/);
  await page.getByLabel("s3:ObjectRemoved:Delete").uncheck();
  await refuses(page, "event-rule", "Choose at least one event.");
  await page.getByLabel("s3:ObjectRemoved:Delete").check();
  await page.getByLabel("Created").check();
  await fill(page, { Suffix: ".pdf" });
  await accepts(page, "event-rule", isClosed(page));
  const events = await setting("source", "notification");
  for (const part of ["<Id>audit</Id>", "ObjectRemoved:Delete", "ObjectCreated:*", "<Value>.pdf</Value>"])
    expect(events).toContain(part);
});

test("a second target is not swallowed by the Role of an old document", async () => {
  for (const bucket of ["legacy", "legacy-copy"]) {
    await web.s3("PUT", `/${bucket}`);
    await put(bucket, "versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
  }
  const target = { endpoint: new URL(web.server.url).host, credentials: { accessKey: USER, secretKey: SECRET } };
  const { json: arn } = await web.admin.call("PUT", "set-remote-target", {
    query: "bucket=legacy",
    sealed: { ...target, targetbucket: "legacy-copy", type: "replication" },
  });
  const rule =
    "<Rule><Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::legacy-copy</Bucket></Destination></Rule>";
  await put("legacy", "replication", `<ReplicationConfiguration><Role>${arn}</Role>${rule}</ReplicationConfiguration>`);
  await web.s3("PUT", "/second-copy");

  const page = await web.open("/buckets/legacy/?tab=replication");
  await button(page, "Add target").click();
  const address = web.server.url.replace("127.0.0.1", "localhost");
  await fill(page, { Address: address, "Access key": USER, "Secret key": SECRET, "Bucket there": "second-copy" });
  await refuses(page, "add-replication-target", "does not have versioning enabled");
  await page.getByLabel("Turn versioning on there").check();
  await accepts(page, "add-replication-target", isClosed(page));

  await web.s3("PUT", "/legacy/a", { body: "text" });
  for (const bucket of ["legacy-copy", "second-copy"])
    await waitFor(`the replica in ${bucket}`, async () => (await web.s3("HEAD", `/${bucket}/a`)).status === 200);
});

test("rules whose target is gone are red, and can be removed or led to another target", async () => {
  const queue = (event: string) =>
    `<QueueConfiguration><Queue>arn:minio:sqs::old:webhook</Queue><Event>s3:${event}:*</Event></QueueConfiguration>`;
  await using hook = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  await web.admin.call("PUT", "set-config-kv", { sealed: `notify_webhook:old endpoint=${hook.url}` });
  await web.s3("PUT", "/orders");
  const queues = queue("ObjectCreated") + queue("ObjectRemoved");
  await put("orders", "notification", `<NotificationConfiguration>${queues}</NotificationConfiguration>`);
  await web.admin.call("DELETE", "del-config-kv", { sealed: "notify_webhook:old" });

  const page = await web.open("/buckets/orders/?tab=events");
  const warning = page.locator(".tag.red", { hasText: "Its target is gone, no events are sent" });
  await warning.nth(1).waitFor();
  await menuItem(page, "Actions for rule 2", "Remove");
  await accepts(page, "remove-rule", isClosed(page));

  await menuItem(page, "Actions for rule 1", /^Edit$/);
  await page.getByRole("combobox", { name: "Target" }).selectOption("hook (webhook)");
  await accepts(page, "event-rule", isClosed(page));
  await sees(page, "when created: notify hook (webhook)");
  expect(await warning.count()).toBe(0);
});

test("a CORS rule lets a site upload, and one that another client wrote keeps its other parts", async () => {
  await web.s3("PUT", "/avatars");
  const rule =
    "<ID>theirs</ID><AllowedOrigin>https://a.example</AllowedOrigin><AllowedMethod>GET</AllowedMethod><MaxAgeSeconds>-1</MaxAgeSeconds>";
  await put("avatars", "cors", `<CORSConfiguration><CORSRule>${rule}</CORSRule></CORSConfiguration>`);
  const mayUpload = async (origin: string) => {
    const headers = {
      origin,
      "access-control-request-method": "PUT",
      "access-control-request-headers": "content-type",
    };
    return (await web.s3("OPTIONS", "/avatars/me.png", { anonymous: true, headers })).status < 300;
  };
  const page = await web.open("/buckets/avatars/?tab=access");

  await button(page, "Add CORS rule").click();
  await fill(page, { Origins: "https://app.example/" });
  await refuses(page, "cors-rule", "without a path or a final slash");
  await fill(page, { Origins: "https://app.example" });
  await button(page, "Uploads from browsers").click();
  await inspect(page, "cors-rule");
  await accepts(page, "cors-rule", () => mayUpload("https://app.example"));
  expect(await mayUpload("https://a.example")).toBe(false);

  await sees(page, "Pages of https://app.example may send GET, HEAD, PUT, POST, DELETE.");
  await menuItem(page, "Actions for rule 1", /^Edit$/);
  await fill(page, { Origins: "https://b.example" });
  await accepts(page, "cors-rule", isClosed(page));
  expect(await setting("avatars", "cors")).toContain(rule.replace("a.example", "b.example"));
});

test("encryption, default retention and the public access block are saved", async () => {
  await web.s3("PUT", "/ledger", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const page = await web.open("/buckets/ledger/?tab=settings");
  const save = async (name: string) => {
    await button(page.getByRole("region", { name }), "Save").click();
    await sees(page.getByRole("region", { name }), /^Saved$/);
  };
  await page.getByText("A named key").click();
  await fill(page, { "Name of the key": "missing" });
  await refuses(page, "bucket-encryption", /not exist|not found/i);
  await isMarked(page, "Name of the key");
  await page.getByText("The default key").click();
  await accepts(page, "bucket-encryption", async () => (await setting("ledger", "encryption")).includes("AES256"));

  await page.getByText("Governance").click();
  await refuses(page, "bucket-retention", "Enter a whole number from 1.");
  await fill(page, { "Locked for": "7" });
  await page.getByRole("combobox", { name: "Unit", exact: true }).selectOption("Years");
  await accepts(page, "bucket-retention", async () => (await setting("ledger", "object-lock")).includes("<Years>7<"));

  await page.goto(`${web.url}#/buckets/ledger/?tab=access`);
  await page.getByLabel("Block all public access").check();
  await save("Public access block");
  expect(await setting("ledger", "publicAccessBlock")).toContain("<BlockPublicPolicy>true");
});
