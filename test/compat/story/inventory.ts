/** The content of the story's store: how it is written to MinIO, and how any server's copy is read for a comparison. */
import { expect } from "bun:test";
import { type Answer, S3Client } from "../../support/s3-client.ts";
import { completeDocument, md5Header, texts } from "../../support/server.ts";
import { sha256 } from "../../support/signer.ts";

export const SSE = "x-amz-server-side-encryption";
/** The content of encrypted objects, which must never appear on a drive. */
export const PLAINTEXT = "the-plain-text-of-a-secret";

const BUCKETS = ["logs", "photos", "records"];
const KEY_ID = `${SSE}-aws-kms-key-id`;
const LOCK = "x-amz-object-lock";
const CALLERS = ["operator", "reader", "writer", "disabled", "application", "unknown"];

export interface Version {
  readonly sha256: string;
  readonly metadata: string;
  readonly tags: string;
  readonly lock: string;
  readonly encryption: string | null;
  masterKey: string | null;
}

export interface Inventory {
  /** By `/bucket/key versionId`. Null stands for a delete marker. */
  readonly versions: Record<string, Version | null>;
  /** For each caller, whether each of a few requests is allowed. */
  readonly permissions: Record<string, string>;
}

/** The secret key of a user of the story. */
export function secretOf(user: string): string {
  return `secret-of-${user}`;
}

/** Returns the response, or fails the test unless the request has succeeded. */
export async function must(request: Promise<Answer>): Promise<Answer> {
  const answer = await request;
  if (answer.status < 200 || answer.status > 299) throw new Error(`status ${answer.status}: ${answer.text}`);
  return answer;
}

/** Writes versions of every kind into the three buckets. */
export async function writeObjects(s3: S3Client): Promise<void> {
  const put = (path: string, body: string | Uint8Array, headers: Record<string, string> = {}) =>
    must(s3.put(path, body, { ...headers, ...md5Header(body) }));
  const labels = { "x-amz-tagging": "owner=anna", "x-amz-meta-note": "kept" };

  await put("/logs/compressed.txt", "a line of the log\n".repeat(1_000), { "content-type": "text/plain" });
  await put("/logs/public/hello", "hello");
  await put("/logs/sealed", PLAINTEXT, { [SSE]: "AES256" });

  await put("/photos/f/untouched", Buffer.alloc(300_000, "too large to be inline"), labels);
  await put("/photos/f/s3", PLAINTEXT.repeat(10_000), { ...labels, [SSE]: "AES256" });
  for (const n of [1, 2]) await put("/photos/f/kms", PLAINTEXT + n, { ...labels, [SSE]: "aws:kms", [KEY_ID]: "first" });
  await put("/photos/deleted", PLAINTEXT, { [SSE]: "AES256" });
  await must(s3.delete("/photos/deleted"));

  const retention = { [`${LOCK}-mode`]: "COMPLIANCE", [`${LOCK}-retain-until-date`]: "2100-01-01T00:00:00Z" };
  await put("/records/retained", PLAINTEXT, { ...labels, ...retention });
  await put("/records/held", PLAINTEXT, { [`${LOCK}-legal-hold`]: "ON" });
}

/** Begins an upload with one part. Returns a function that completes the upload, possibly on another server. */
export async function leaveUploadOpen(s3: S3Client, path: string, body: string, headers: Record<string, string> = {}) {
  const [id] = texts((await must(s3.call("POST", path, { query: "uploads", headers }))).text, "UploadId");
  const part = await must(s3.call("PUT", path, { query: `partNumber=1&uploadId=${id}`, body }));

  const parts = completeDocument([{ number: 1, etag: part.headers.get("etag") ?? "" }]);
  return (later: S3Client) => must(later.call("POST", path, { query: `uploadId=${id}`, body: parts }));
}

/** Reads every version of a server, and tries what each caller may do. */
export async function inventoryOf(url: string): Promise<Inventory> {
  return { versions: await versionsOf(url), permissions: await permissionsOf(url) };
}

/** Reads every version of a server. */
export async function versionsOf(url: string): Promise<Inventory["versions"]> {
  const s3 = new S3Client(url, "operator", secretOf("operator"));
  const versions: Inventory["versions"] = {};

  for (const bucket of BUCKETS) {
    const listing = await must(s3.get(`/${bucket}`, "versions"));
    for (const [entry, kind] of listing.text.matchAll(/<(Version|DeleteMarker)>.*?<\/\1>/g)) {
      const path = `/${bucket}/${texts(entry, "Key")[0]}`;
      const [id] = texts(entry, "VersionId");
      versions[`${path} ${id}`] = kind === "Version" ? await readVersion(s3, path, `versionId=${id}`) : null;
    }
  }
  return versions;
}

async function readVersion(s3: S3Client, path: string, query: string): Promise<Version> {
  const { bytes, headers } = await must(s3.get(path, query));
  const tagging = await must(s3.get(path, `tagging&${query}`));

  const untilDay = headers.get(`${LOCK}-retain-until-date`)?.slice(0, 10);
  const lock = [headers.get(`${LOCK}-mode`), untilDay, headers.get(`${LOCK}-legal-hold`)].filter(Boolean).join(" ");
  if (lock !== "") expect((await s3.delete(path, query)).status).toBeGreaterThanOrEqual(400);

  return {
    sha256: sha256(bytes),
    metadata: headers.get("x-amz-meta-note") ?? "",
    tags: [...texts(tagging.text, "Key"), ...texts(tagging.text, "Value")].join(),
    lock,
    encryption: headers.get(SSE),
    masterKey: headers.get(KEY_ID)?.replace("arn:aws:kms:", "") ?? null,
  };
}

/** Tries requests that change nothing, as each caller. The objects need not exist. */
export async function permissionsOf(url: string): Promise<Inventory["permissions"]> {
  const permissions: Inventory["permissions"] = {};

  for (const caller of CALLERS) {
    const s3 = new S3Client(url, caller, secretOf(caller));
    permissions[caller] = allowedOf({
      list: await s3.get("/photos"),
      read: await s3.get("/photos/f/untouched"),
      readRecords: await s3.get("/records/held"),
      write: await s3.put("/photos/refused", "x", md5Header("another body")),
      administer: await s3.adminGet("groups"),
    });
  }

  const anonymous = (path: string) => fetch(url + path, { tls: { rejectUnauthorized: false } });
  permissions["anonymous"] = allowedOf({
    listPublic: await anonymous("/logs?prefix=public"),
    read: await anonymous("/logs/sealed"),
  });
  return permissions;
}

/** Returns the names of the requests that were not denied. */
function allowedOf(answers: Record<string, { readonly status: number }>): string {
  for (const { status } of Object.values(answers)) expect([200, 400, 403, 404]).toContain(status);
  return Object.keys(answers)
    .filter((name) => answers[name]?.status !== 403)
    .join(" ");
}
