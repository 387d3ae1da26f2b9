/** Editing the rules and documents of a bucket that other clients have written. */
import { expect, test } from "bun:test";
import type { Page } from "playwright-core";
import { SECRET, USER } from "../process/server-process.ts";
import { md5Header } from "../s3/server.ts";
import { button, inspect, sees, useConsole } from "./harness.ts";
import { fill, menuItem } from "./operations.ts";

const web = useConsole({
  env: {
    MINIO_NOTIFY_WEBHOOK_ENABLE_hook: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook: "http://127.0.0.1:1/",
    MINIO_KMS_SECRET_KEY: `main:${btoa("k".repeat(32))}`,
  },
});

async function put(bucket: string, name: string, body: string): Promise<void> {
  const response = await web.s3("PUT", `/${bucket}`, { query: `${name}=`, body, headers: md5Header(body) });
  expect([response.status, response.body.toString()]).toEqual([200, ""]);
}

async function setting(bucket: string, name: string): Promise<string> {
  return (await web.s3("GET", `/${bucket}`, { query: `${name}=` })).body.toString();
}

async function submit(page: Page, action: string): Promise<void> {
  await button(page.getByRole("dialog"), action).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

test("one of 1,000 lifecycle rules is edited, and everything that the form does not show stays", async () => {
  await web.s3("PUT", "/archive");
  const plain = (i: number) =>
    `<Rule><ID>r${i}</ID><Status>Enabled</Status><Filter><Prefix>team-${i}/&#13;</Prefix></Filter><Expiration><Days>30</Days></Expiration></Rule>`;
  const tag = "<Tag><Key>tier</Key><Value>cold</Value></Tag>";
  const actions =
    "<Expiration><Days>90</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>" +
    "<NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>";
  const rules = [
    ...Array.from({ length: 999 }, (_, i) => plain(i)),
    `<Rule><ID>odd</ID><Status>Enabled</Status><Filter>${tag}</Filter>${actions}</Rule>`,
  ];
  await put("archive", "lifecycle", `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`);
  const before = await setting("archive", "lifecycle");

  const page = await web.open("/buckets/archive/?tab=lifecycle");
  await sees(page, "1,000 rules");
  expect(await page.getByRole("region", { name: "Rules" }).getByRole("listitem").count()).toBe(50);
  await fill(page, { "Prefix, tag or ID": "cold" });
  await menuItem(page, "Actions for rule 1000", /^Edit$/);
  await fill(page, { "Folder or prefix": "raw/", "Delete objects after days": "0" });
  await sees(page, "Enter a whole number from 1.");
  await fill(page, { "Delete objects after days": "120" });
  await sees(page, "Today this would change nothing.");
  await inspect(page, "lifecycle-edit");
  await submit(page, "Save rule");
  const edited = before.replace(tag, `<And><Prefix>raw/</Prefix>${tag}</And>`).replace(">90<", ">120<");
  expect(await setting("archive", "lifecycle")).toBe(edited);

  await sees(page, "Objects starting with raw/ tagged tier=cold");
  await menuItem(page, "Actions for rule 1000", "Edit as XML");
  const xml = await page.getByLabel("XML", { exact: true }).inputValue();
  await fill(page, { XML: xml.slice(1) });
  await sees(page, "Enter one well-formed Rule element.");
  await fill(page, { XML: xml.replace("cold", "colder") });
  await submit(page, "Save rule");
  expect(await setting("archive", "lifecycle")).toBe(edited.replace("cold", "colder"));

  await sees(page, "tier=colder");
  await menuItem(page, "Actions for rule 1000", /^Edit$/);
  await put("archive", "lifecycle", before);
  await button(page, "Save rule").click();
  await sees(page, "Somebody has changed this rule in the meantime.");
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
  await menuItem(page, "Actions for rule 1", /^Edit$/);
  await fill(page, { "Folder or prefix": "b/" });
  await page.getByLabel("Copy the objects that exist already").check();
  await submit(page, "Save rule");
  const existing = off("ExistingObjectReplication");
  expect(await setting("source", "replication")).toBe(
    before.replace(">a/<", ">b/<").replace(existing, existing.replace("Disabled", "Enabled")),
  );
  await button(page, "Resync").click();
  await submit(page, "Start");

  await page.goto(`${web.url}#/buckets/source/?tab=events`);
  await sees(page, "s3:ObjectRemoved:Delete");
  await menuItem(page, "Actions for rule 1", /^Edit$/);
  await page.getByLabel("Created").check();
  await fill(page, { Suffix: ".pdf" });
  await submit(page, "Save rule");
  const events = await setting("source", "notification");
  for (const part of ["<Id>audit</Id>", "ObjectRemoved:Delete", "ObjectCreated:*", "<Value>.pdf</Value>"])
    expect(events).toContain(part);
});

test("encryption, default retention, CORS and the public access block are saved", async () => {
  await web.s3("PUT", "/ledger", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const page = await web.open("/buckets/ledger/?tab=settings");
  const save = async (name: string) => {
    await button(page.getByRole("region", { name }), "Save").click();
    await sees(page.getByRole("region", { name }), /^Saved$/);
  };
  await page.getByText("The default key").click();
  await save("Encryption");
  await page.getByText("Governance").click();
  await fill(page, { "For days": "30" });
  await save("Default retention");
  await page.goto(`${web.url}#/buckets/ledger/?tab=access`);
  const cors =
    "<CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://a.example</AllowedOrigin></CORSRule>";
  await fill(page, { "CORSConfiguration as XML": `<CORSConfiguration>${cors}</CORSConfiguration>` });
  await save("CORS");
  await page.getByLabel("Block all public access").check();
  await save("Public access block");
  const stored = {
    encryption: "AES256",
    "object-lock": "<Days>30</Days>",
    cors: "a.example",
    publicAccessBlock: "<BlockPublicPolicy>true",
  };
  for (const [name, part] of Object.entries(stored)) expect(await setting("ledger", name)).toContain(part);
});
