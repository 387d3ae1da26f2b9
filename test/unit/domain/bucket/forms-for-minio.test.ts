/** Settings are stored as MinIO can parse them, with the same meaning. `both-ways.py settings` asks MinIO itself. */
import { expect, test } from "bun:test";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { DocumentError } from "#domain/bucket/document-error.ts";
import { defaultEncryption, storedEncryption, withDefaultKey, withoutDefaultKey } from "#domain/bucket/encryption.ts";
import { storedLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { storedNotification } from "#domain/bucket/notification.ts";
import { storedQuota } from "#domain/bucket/quota.ts";
import { storedReplication } from "#domain/bucket/replication.ts";
import { storedVersioning } from "#domain/bucket/versioning.ts";

const rootOf = (name: string, inner: string) => parseXmlDocument(Buffer.from(`<${name}>${inner}</${name}>`), name);
const textOf = (document: Uint8Array): string => Buffer.from(document).toString();

const DAYS = "<Expiration><Days>3</Days></Expiration>";
const MIDNIGHT = "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>";
const noncurrent = (inner: string): string =>
  `<NoncurrentVersionExpiration><NewerNoncurrentVersions>9</NewerNoncurrentVersions>${inner}</NoncurrentVersionExpiration>`;

function lifecycle(inner: string): string {
  const root = rootOf("LifecycleConfiguration", `<Rule><Status> Disabled </Status>${inner}</Rule>`);
  return textOf(storedLifecycle(root, () => "id", false));
}

test.each([
  ["<Expiration><Date>2030-01-01</Date></Expiration>", MIDNIGHT],
  ["<Expiration><Date>2030-01-01T02:00:00+02:00</Date></Expiration>", MIDNIGHT],
  [`${DAYS}<DelMarkerExpiration/><Other/>`, DAYS],
  [`<Prefix> a </Prefix>${DAYS}`, `<Prefix> a </Prefix>${DAYS}`],
  [noncurrent("<NoncurrentDays>0</NoncurrentDays>"), noncurrent("")],
  [noncurrent("<MaxNoncurrentVersions>1</MaxNoncurrentVersions>"), noncurrent("")],
])("the lifecycle rule %s is stored as %s", (given, stored) => {
  expect(lifecycle(given)).toContain(`<Rule><ID>id</ID><Status>Disabled</Status>${stored}</Rule>`);
});

test.each([DAYS + DAYS, `<Filter><And><Prefix>a</Prefix><Prefix/></And></Filter>${DAYS}`])("%s is refused", (inner) => {
  expect(() => lifecycle(inner)).toThrow("is repeated");
});

test.each([
  ["", "first", null],
  ["<KMSMasterKeyID>named</KMSMasterKeyID>", "named", "named"],
])("aws:kms with %p has the key %p for MinIO, and %p for sherd", (key, forMinio, keyId) => {
  const rule = `<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm>${key}</ApplyServerSideEncryptionByDefault></Rule>`;
  const { document } = storedEncryption(rootOf("ServerSideEncryptionConfiguration", rule));
  const stored = withDefaultKey(document, "first");

  expect(textOf(stored).match(/(?<=<KMSMasterKeyID>)\w+/g)).toEqual([forMinio]);
  expect(defaultEncryption(stored)).toEqual({ algorithm: "aws:kms", keyId });
  expect(textOf(withoutDefaultKey(stored))).toBe(textOf(document));
});

function notification(prefix: string, times = 1): string {
  const filter = `<Filter><S3Key><FilterRule><Name>prefix</Name><Value>${prefix}</Value></FilterRule></S3Key></Filter>`;
  const queue = `<QueueConfiguration>${filter}<Event>s3:ObjectCreated:*</Event><Queue>q</Queue></QueueConfiguration>`;
  return textOf(storedNotification(rootOf("NotificationConfiguration", queue.repeat(times)), () => true));
}

test("a queue is stored once, and its filter has no backslash or dot segment", () => {
  expect(notification(".a/b.", 2)).toBe(notification(".a/b."));
  for (const prefix of ["a\\b", "../a", "a/."]) expect(() => notification(prefix)).toThrow(DocumentError);
});

function replication(destination: string, role = ""): string {
  const inner = `<Role>${role}</Role><Rule><Status>Enabled</Status><Destination>${destination}</Destination></Rule>`;
  return textOf(storedReplication(rootOf("ReplicationConfiguration", inner), new Set(["target"])));
}

test("the destination of replication is an ARN, with a storage class that MinIO knows", () => {
  expect(replication("<Bucket> target </Bucket>")).toContain("<Bucket>target</Bucket>");
  expect(() => replication("<Bucket>plain</Bucket>", "target")).toThrow(DocumentError);
  expect(() => replication("<Bucket>target</Bucket><StorageClass>GLACIER</StorageClass>")).toThrow(DocumentError);
});

test("suspended versioning has no excluded prefixes", () => {
  const stored = storedVersioning({ status: "Suspended", excludedPrefixes: ["a"], excludeFolders: false });
  expect(textOf(stored)).not.toContain("Prefix");
});

test("a quota has whole numbers and a type", () => {
  const stored = storedQuota({ quota: 1.5, size: 0, rate: 0, requests: 0 });
  expect(JSON.parse(stored)).toEqual({ quota: 2, size: 0, rate: 0, requests: 0, quotatype: "hard" });
});
