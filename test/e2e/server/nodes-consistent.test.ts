/** What one node has acknowledged is visible on all others: users, bucket settings, upload parts. */
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { realRng } from "#base/sys/rng.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { S3Client } from "../../support/s3-client.ts";
import { SECRET } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-alike-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const envelope = new PasswordEnvelope(loadCodec({ isa: -1 }), realRng());

test("users, buckets and uploads created on one node are visible on all others immediately", async () => {
  await using nodes = await NodeProcesses.create(root);
  await nodes.start(1, 2, 3, 4);
  const admin = async (node: number, what: string, query: string, sealed: unknown = ""): Promise<number> => {
    const body = sealed === "" ? "" : await envelope.seal(SECRET, Buffer.from(JSON.stringify(sealed)));
    const headers = { "x-amz-content-sha256": createHash("sha256").update(body).digest("hex") };
    return (await nodes.client(node).call("PUT", `/minio/admin/v3/${what}`, { query, headers, body })).status;
  };
  const anna = (node: number): S3Client => new S3Client(nodes.client(node).endpoint, "anna", "anna-secret");

  expect((await nodes.client(1).put("/bucket", "")).status).toBe(200);
  expect((await nodes.client(2).put("/bucket", "")).code).toBe("BucketAlreadyOwnedByYou");
  expect(await admin(1, "add-user", "accessKey=anna", { secretKey: "anna-secret", status: "enabled" })).toBe(200);
  expect((await anna(2).put("/bucket/k", "x")).code).toBe("AccessDenied");
  const attach = "isGroup=false&policyName=readwrite&userOrGroup=anna";
  expect(await admin(2, "set-user-or-group-policy", attach)).toBe(200);
  expect((await anna(3).put("/bucket/k", "x")).status).toBe(200);
  expect(await admin(3, "set-user-status", "accessKey=anna&status=disabled")).toBe(200);
  expect((await anna(4).get("/bucket/k")).code).toBe("InvalidAccessKeyId");

  const begun = await nodes.client(1).call("POST", "/bucket/whole", { query: "uploads=" });
  const upload = `uploadId=${/<UploadId>([^<]*)/.exec(begun.text)?.[1]}`;
  const part = await nodes.client(2).call("PUT", "/bucket/whole", { query: `partNumber=1&${upload}`, body: "part" });
  const list = `<Part><PartNumber>1</PartNumber><ETag>${part.headers.get("etag")}</ETag></Part>`;
  const body = `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`;
  const etags: (string | undefined)[] = [];
  for (const node of [3, 4]) {
    const done = await nodes.client(node).call("POST", "/bucket/whole", { query: upload, body });
    etags.push(/<ETag>([^<]*)/.exec(done.text)?.[1]);
  }
  expect(etags[0]).toContain("-1");
  expect(etags[1]).toBe(etags[0]);
  expect((await nodes.client(1).get("/bucket/whole")).text).toBe("part");

  // A heal that one node runs is followed through another one, and any node shows who holds the lock of the set.
  const ask = async (node: number, method: string, what: string, query = "", text = ""): Promise<string> => {
    const headers = { "x-amz-content-sha256": createHash("sha256").update(text).digest("hex") };
    const sent = { query, headers, ...(text === "" ? {} : { body: text }) };
    return (await nodes.client(node).call(method, `/minio/admin/v3/${what}`, sent)).text;
  };
  const { clientToken } = JSON.parse(await ask(2, "POST", "heal/bucket", "", "{}")) as { clientToken: string };
  expect(clientToken).toEndWith(":1");
  const polls: string[] = [];
  await waitFor("the end of the heal", async () => {
    polls.push(await ask(4, "POST", "heal/bucket", `clientToken=${encodeURIComponent(clientToken)}`));
    return polls.at(-1)?.includes('"running"') === false;
  });
  expect(polls.join()).toContain('"object":"whole"');
  const locks = await waitFor("a lock", async () => {
    const listed = await ask(3, "GET", "top/locks");
    return listed !== "[]" && listed;
  });
  const resource = expect.stringMatching(/^\.minio\.sys\/lease\/set-\d+$/);
  expect(JSON.parse(locks)).toMatchObject([{ resource, type: "WRITE", quorum: 3 }]);
});
