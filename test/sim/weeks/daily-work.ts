/**
 * What clients and the operator do to a site in one day. The live data stay the same: whatever a day makes is
 * overwritten, deleted on the next day, or left to lifecycle and the scanner. No name of those comes back.
 */
import { expect } from "bun:test";
import type { RemoteRequest, WholeResponse } from "#base/remote/client.ts";
import { md5Header } from "../../support/server.ts";
import { notificationRule } from "../../support/webhook-receiver.ts";
import { TIER, type User } from "../sites/deployment.ts";
import { BUCKET, CREDENTIALS } from "../sites/site.ts";
import type { WatchedSite } from "./watched-site.ts";

/** Too large for `xl.meta`. */
const LARGE = "x".repeat(20_000);
const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const REPLICATES = ["DeleteMarkerReplication", "DeleteReplication", "ExistingObjectReplication"];
const ALLOW_ALL = {
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::*" }],
};
const RULES = [
  "<Filter/><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>" +
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
  "<Filter><Prefix>logs/</Prefix></Filter><Expiration><Days>1</Days></Expiration>",
  `<Filter><Prefix>cold/</Prefix></Filter><Transition><Days>0</Days><StorageClass>${TIER}</StorageClass></Transition>`,
];
const TENANT_RULE = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>9</Days></Expiration></Rule>";

export class DailyWork {
  /** Removes what the last day has made. */
  private undo: (() => Promise<unknown>)[] = [];

  constructor(
    private readonly site: WatchedSite,
    private readonly replica: WatchedSite,
    private readonly isGroup: boolean,
  ) {}

  async setUp(): Promise<void> {
    const { site, replica } = this;
    if (this.isGroup) await site.join([replica]);
    await this.makeBucket(BUCKET);

    for (const one of [site, replica]) {
      await one.addTier();
      await one.do(one.clock.sleep(5_000)); // the bucket has reached the other site
      await one.setLifecycle(...RULES);
    }

    await this.configure("PUT", "set-config-kv", "notify_webhook:always endpoint=http://hook");
    await site.putXml("", { notification: "" }, notificationRule("always:webhook", ["ObjectCreated:*"]));
  }

  async run(day: number): Promise<void> {
    for (const step of this.undo.splice(0).reverse()) await step();

    await this.objects(day);
    await this.uploads(day);
    await this.identities(day);
    await this.tenant(day);
    await this.batchJob(day);
  }

  private async objects(day: number): Promise<void> {
    const { site } = this;
    const versionId = await site.put("kept", `${day}${LARGE}`);
    await site.tag("kept", versionId, `${day}`);
    expect(await site.read("kept")).toBe(`${day}${LARGE}`);

    await site.put(`logs/${day}/day`, "expires");
    await site.put("cold/moved", LARGE);
    await site.list();

    const item = `queue/${day}/item`;
    const itemId = await site.put(item, "waits");
    this.undo.push(() => site.delete(item, itemId));
  }

  private async uploads(day: number): Promise<void> {
    const { site } = this;
    await site.putParts("parts", [Buffer.from(LARGE)]);

    const key = `abandoned/${day}`;
    const uploadId = textOf(await site.call("POST", key, { query: { uploads: "" } }), "UploadId");
    await site.call("PUT", key, { query: { uploadId, partNumber: "1" }, body: Buffer.from(LARGE) });
  }

  private async identities(day: number): Promise<void> {
    const { site } = this;
    const name = `policy-${day}`;
    await site.admin("PUT", "add-canned-policy", { query: { name }, json: ALLOW_ALL });
    this.undo.push(() => site.admin("DELETE", "remove-canned-policy", { query: { name } }));

    const user = { accessKey: `user-${day}`, secretKey: "secret-of-a-user" };
    const query = { accessKey: user.accessKey };
    await site.admin("PUT", "add-user", { query, sealed: { secretKey: user.secretKey, policy: name } });
    this.undo.push(() => site.admin("DELETE", "remove-user", { query }));

    const key = { accessKey: `key-${day}`, secretKey: "secret-of-a-key" };
    await site.admin("PUT", "add-service-account", { sealed: key, by: user });
    expect(await site.admits(key)).toBe(true);
    expect(await site.admits({ accessKey: `stranger-${day}`, secretKey: "wrong-secret" })).toBe(false);

    await this.useSession(user);
    await this.useSession(CREDENTIALS); // its keys stay until they expire
  }

  private async useSession(user: User): Promise<void> {
    const { site } = this;
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const body = Buffer.from("Action=AssumeRole&Version=2011-06-15");
    const role = await site.do(site.clientOf(user).call({ method: "POST", path: "/", headers, body }));

    const session = { accessKey: textOf(role, "AccessKeyId"), secretKey: textOf(role, "SecretAccessKey") };
    await site.do(site.clientOf(session, textOf(role, "SessionToken")).call({ method: "HEAD", bucket: BUCKET }));
  }

  /** A replicated bucket with lifecycle, and with an event target of its own. */
  private async tenant(day: number): Promise<void> {
    const { site } = this;
    const bucket = `tenant-${day}`;
    await this.configure("PUT", "set-config-kv", `notify_webhook:${bucket} endpoint=http://hook`);
    this.undo.push(() => this.configure("DELETE", "del-config-kv", `notify_webhook:${bucket}`));
    this.undo.push(() => site.admin("DELETE", "clear-config-history-kv", { query: { restoreId: "all" } }));

    await this.makeBucket(bucket);
    await setDocument(site, bucket, "lifecycle", `<LifecycleConfiguration>${TENANT_RULE}</LifecycleConfiguration>`);
    await setDocument(site, bucket, "notification", notificationRule(`${bucket}:webhook`, ["ObjectCreated:*"]));

    const { headers } = await site.call("PUT", "file", { bucket, body: Buffer.from(LARGE) });
    this.undo.push(async () => {
      await site.call("DELETE", "file", { bucket, query: { versionId: headers.get("x-amz-version-id") } });
      await site.do(site.clock.sleep(2_000)); // the purge has reached the other site
      for (const one of this.isGroup ? [site] : [site, this.replica]) await one.call("DELETE", "", { bucket });
    });
  }

  private async batchJob(day: number): Promise<void> {
    const { site } = this;
    await site.put(`batch/${day}`, "is purged");

    const rules = [{ type: "object", purge: { retainVersions: 0 } }];
    await site.admin("POST", "start-job", {
      json: { expire: { apiVersion: "v1", bucket: BUCKET, prefix: "batch/", rules } },
    });
  }

  private async makeBucket(bucket: string): Promise<void> {
    const { site, replica } = this;
    await site.call("PUT", "", { bucket });
    if (this.isGroup) return;

    await replica.call("PUT", "", { bucket });
    for (const one of [site, replica]) await setDocument(one, bucket, "versioning", VERSIONED);

    const arn = await site.setTarget(replica, undefined, bucket);
    const options = REPLICATES.map((name) => `<${name}><Status>Enabled</Status></${name}>`).join("");
    const destination = `<Destination><Bucket>${arn}</Bucket></Destination>`;
    const rule = `<Rule><Status>Enabled</Status><Priority>1</Priority><Filter/>${destination}${options}</Rule>`;
    await setDocument(site, bucket, "replication", `<ReplicationConfiguration>${rule}</ReplicationConfiguration>`);
  }

  private async configure(method: RemoteRequest["method"], operation: string, text: string): Promise<void> {
    await this.site.admin(method, operation, { sealed: Buffer.from(text) });
  }
}

async function setDocument(site: WatchedSite, bucket: string, name: string, xml: string): Promise<void> {
  await site.call("PUT", "", { bucket, query: { [name]: "" }, headers: md5Header(xml), body: Buffer.from(xml) });
}

function textOf({ body }: WholeResponse, element: string): string {
  return new RegExp(`<${element}>([^<]*)`).exec(body.toString())?.[1] ?? "";
}
