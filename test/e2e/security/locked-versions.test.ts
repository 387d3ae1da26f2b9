/** A locked version survives every attack, even by a caller with all permissions. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { type Answer, KEYS, md5Header, type Options, type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { waitFor } from "../../support/wait-for.ts";

let s3: S3Server;
let version = "";
const UNTIL = "2099-01-01T00:00:00Z";
const LOCK = { "x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": UNTIL };
beforeAll(async () => {
  s3 = await startServer();
  await s3.call("PUT", "/bucket", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const made = await s3.call("PUT", "/bucket/k", { headers: LOCK, body: "locked" });
  version = made.headers.get("x-amz-version-id") as string;
});
afterAll(() => s3.stop());

const ask = (method: string, path: string, query = "", more: Options = {}): Promise<Answer> =>
  s3.call(method, `/bucket${path}`, { query, ...more });
const document = (method: string, path: string, query: string, body: string, headers = {}): Promise<Answer> =>
  ask(method, path, query, { body, headers: { ...md5Header(body), ...headers } });
const BYPASS = { "x-amz-bypass-governance-retention": "true" };
const FORCE = { "x-minio-force-delete": "true" };
const retention = (mode: string, until: string): string =>
  `<Retention><Mode>${mode}</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`;

const ATTACKS: readonly (readonly [string, () => Promise<unknown>])[] = [
  ["a delete of the version", () => ask("DELETE", "/k", `versionId=${version}`, { headers: BYPASS })],
  ["a delete of the key", () => ask("DELETE", "/k")],
  ["a delete of all below it", () => ask("DELETE", "/k", "", { headers: FORCE })],
  ["a delete of the bucket", () => s3.call("DELETE", "/bucket", { headers: FORCE })],
  [
    "a delete among others",
    () =>
      document(
        "POST",
        "",
        "delete",
        `<Delete><Object><Key>k</Key><VersionId>${version}</VersionId></Object></Delete>`,
        BYPASS,
      ),
  ],
  ["an overwrite", () => ask("PUT", "/k", "", { body: "other" })],
  ["an append", () => ask("PUT", "/k", "", { body: "more", headers: { "x-amz-write-offset-bytes": "6" } })],
  ["a copy onto it", () => ask("PUT", "/k", "", { headers: { "x-amz-copy-source": `bucket/k?versionId=${version}` } })],
  [
    "a member of an archive",
    () =>
      ask("PUT", "/a.tar", "", {
        headers: { "x-amz-meta-snowball-auto-extract": "true" },
        body: tarOf([{ name: "k", content: "other" }]),
      }),
  ],
  [
    "a shorter retention",
    () =>
      document("PUT", "/k", `retention&versionId=${version}`, retention("COMPLIANCE", "2098-01-01T00:00:00Z"), BYPASS),
  ],
  [
    "a weaker retention",
    () => document("PUT", "/k", `retention&versionId=${version}`, retention("GOVERNANCE", UNTIL), BYPASS),
  ],
  ["no retention", () => document("PUT", "/k", `retention&versionId=${version}`, "<Retention/>", BYPASS)],
  [
    "suspended versioning",
    async () => {
      await document(
        "PUT",
        "",
        "versioning",
        "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>",
      );
      await ask("DELETE", "/k", `versionId=${version}`);
    },
  ],
  [
    "an emptied configuration",
    async () => {
      await document("PUT", "", "object-lock", "<ObjectLockConfiguration/>");
      await ask("DELETE", "/k", `versionId=${version}`);
    },
  ],
  [
    "a replicated delete",
    () =>
      ask("DELETE", "/k", `versionId=${version}`, {
        headers: { "x-minio-source-replication-request": "true", "x-minio-source-deletemarker": "true" },
      }),
  ],
  [
    "a replicated purge",
    () => ask("DELETE", "/k", `versionId=${version}`, { headers: { "x-minio-source-replication-request": "true" } }),
  ],
];

test.each(ATTACKS)("%s leaves a locked version as it was", async (_, attack) => {
  await attack();
  const { text, headers } = await ask("GET", "/k", `versionId=${version}`);
  const lock = ["x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date"].map((name) => headers.get(name));
  expect([text, lock[0], Date.parse(lock[1] ?? "")]).toEqual(["locked", "COMPLIANCE", Date.parse(UNTIL)]);
});

test("no version is in a tier and under COMPLIANCE, in whichever order the two come [slow]", async () => {
  const put = (path: string, query: string, body: string) =>
    s3.call("PUT", path, { query, body, headers: md5Header(body) });
  const lock = (key: string) => put(`/tiered/${key}`, "retention", retention("COMPLIANCE", UNTIL));
  const isMoved = async (key: string) => (await s3.call("HEAD", `/tiered/${key}`)).headers.has("x-amz-storage-class");

  // The tier is a bucket of this server. The proxy locks the key "during" while its data are on their way.
  await using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request, { port }): Promise<Response> {
      const { method, headers, url } = request;
      const body = method === "PUT" ? await request.text() : null;
      if (body === "during") await lock("during");
      return await fetch(url.replace(`:${port}/`, `:${s3.port}/`), { method, headers, body });
    },
  });
  await s3.call("PUT", "/tier");
  const MinIO = { Endpoint: proxy.url.origin, AccessKey: KEYS.user, SecretKey: KEYS.secret, Bucket: "tier" };
  const sealed = { Version: "v1", Type: "minio", Name: "COLD", MinIO };
  expect((await new AdminClient(s3).call("PUT", "tier", { sealed })).status).toBe(204);

  await s3.call("PUT", "/tiered", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const rule = "<Status>Enabled</Status><Transition><Days>0</Days><StorageClass>COLD</StorageClass></Transition>";
  await put("/tiered", "lifecycle", `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`);
  await s3.call("PUT", "/tiered/before", { body: "before", headers: LOCK });
  await s3.call("PUT", "/tiered/during", { body: "during" });
  await waitFor(
    "the lock",
    async () => (await s3.call("GET", "/tiered/during", { query: "retention" })).status === 200,
  );

  await s3.call("PUT", "/tiered/after", { body: "after" });
  await waitFor("the transition", () => isMoved("after"));
  expect((await lock("after")).code).toBe("InvalidObjectState");
  const inTier = async () => (await s3.call("GET", "/tier")).text.split("<Key>").length - 1;
  await waitFor("the tier to hold only that", async () => (await inTier()) === 1);

  // A replica's retention is not refused. It comes as a change of settings, or with the version once more.
  const sent = { "x-minio-source-replication-request": "true", "x-minio-source-mtime": "2026-01-01T00:00:00Z" };
  const locking = { ...sent, ...LOCK, "x-minio-source-replication-retention-timestamp": "2026-01-02T00:00:00Z" };
  const query = `versionId=${crypto.randomUUID()}`;
  for (const key of ["settings", "resent"]) {
    const path = `/tiered/${key}`;
    expect((await s3.call("PUT", path, { query, body: key, headers: sent })).status).toBe(200);
    await waitFor("the transition", () => isMoved(key));

    const copy = { headers: { ...locking, "x-amz-copy-source": `${path}?${query}` } };
    await s3.call("PUT", path, { query, ...(key === "settings" ? copy : { body: key, headers: locking }) });
    await waitFor("the recall", async () => !(await isMoved(key)) && (await inTier()) === 1);
  }

  await s3.call("DELETE", "/tier", { headers: FORCE });
  for (const key of ["before", "during", "settings", "resent"]) {
    const { text, headers } = await s3.call("GET", `/tiered/${key}`);
    expect([text, headers.get("x-amz-object-lock-mode")]).toEqual([key, "COMPLIANCE"]);
  }
});
