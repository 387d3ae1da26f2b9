/** The first pass of `sherd import` reports what the target cannot accept. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { PROGRAM } from "../../support/program.ts";
import {
  beginUpload,
  completeDocument,
  enableVersioning,
  KEYS,
  md5Header,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";

let from: S3Server;
let to: S3Server;
beforeAll(async () => {
  from = await startServer({ SHERD_LEADING_SLASHES: "keep" }, undefined, "./data");
  to = await startServer({}, undefined, "./data");
});
afterAll(() => Promise.all([from.stop(), to.stop()]));

async function importBucket(bucket: string): Promise<{ code: number; text: string }> {
  const urlOf = ({ port }: S3Server): string => `http://${KEYS.user}:${KEYS.secret}@127.0.0.1:${port}`;
  const env = { MC_HOST_old: urlOf(from), MC_HOST_new: urlOf(to) };
  const child = Bun.spawn([...PROGRAM, "import", `old/${bucket}`, `new/${bucket}`], { env, stderr: "pipe" });

  const [out, errors, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  return { code, text: out + errors };
}

/** Adds the event target `hook`, and the tier WARM in a bucket of `remote`. */
async function addPrerequisites(server: S3Server, remote: S3Server): Promise<void> {
  const admin = new AdminClient(server);
  await admin.call("PUT", "config", { sealed: "notify_webhook:hook endpoint=http://127.0.0.1:1" });

  await remote.call("PUT", "/warm");
  const place = {
    Endpoint: `http://127.0.0.1:${remote.port}`,
    Bucket: "warm",
    AccessKey: KEYS.user,
    SecretKey: KEYS.secret,
  };
  const sealed = { Version: "v1", Type: "minio", Name: "WARM", MinIO: place };
  expect((await admin.call("PUT", "tier", { sealed })).text).toBe("");
}

test("a missing tier and a missing event target are noted until the target has them", async () => {
  const rules = {
    lifecycle:
      "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Transition><Days>9</Days>" +
      "<StorageClass>WARM</StorageClass></Transition></Rule></LifecycleConfiguration>",
    notification:
      "<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::hook:webhook</Queue>" +
      "<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>",
  };
  await addPrerequisites(from, to);
  await from.call("PUT", "/rules");
  for (const [query, body] of Object.entries(rules)) {
    expect((await from.call("PUT", "/rules", { query, body, headers: md5Header(body) })).status).toBe(200);
  }

  const notes = /lacks the tier WARM.*lacks the event target hook:webhook/s;
  expect(await importBucket("rules")).toEqual({ code: 0, text: expect.stringMatching(notes) });

  await addPrerequisites(to, from);
  expect(await importBucket("rules")).toEqual({ code: 0, text: expect.not.stringContaining("lack") });
});

test("no kind of version of /a is merged into a", async () => {
  await from.call("PUT", "/slashes");
  await from.call("PUT", "/slashes/a", { body: "plain" });
  await from.call("PUT", "/slashes//a", { body: "null version" });
  await enableVersioning(from, "slashes");
  await from.call("PUT", "/slashes//a", { body: "version" });

  const query = `uploadId=${await beginUpload(from, "/slashes//a")}`;
  const part = await from.call("PUT", "/slashes//a", { query: `partNumber=1&${query}`, body: "part" });
  const body = completeDocument([{ number: 1, etag: part.headers.get("etag") ?? "" }]);
  await from.call("POST", "/slashes//a", { query, body });
  await from.call("DELETE", "/slashes//a");

  const { code, text } = await importBucket("slashes");
  expect([code, text.match(/SHERD_LEADING_SLASHES=keep/g)?.length]).toEqual([1, 4]);
  expect(texts((await to.call("GET", "/slashes", { query: "versions" })).text, "Key")).toEqual(["a"]);
  expect((await to.call("GET", "/slashes/a")).text).toBe("plain");
});
