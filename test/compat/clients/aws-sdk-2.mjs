/**
 * The AWS SDK for JavaScript v2, with which many web applications make links for their pages. It presigns with Signature
 * Version 2 by default, and copies the request's headers into the query.
 */
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { check, finish, installed, refused } from "./suite.mjs";

process.env.AWS_SDK_JS_SUPPRESS_MAINTENANCE_MODE_MESSAGE = "1";
const AWS = installed("aws-sdk");

const { ENDPOINT } = process.env;
const client = (options) => new AWS.S3({ endpoint: ENDPOINT, s3ForcePathStyle: true, maxRetries: 0, ...options });
const s3 = client();
const MODEL = s3.api.operations.putObject.input.members;

const Bucket = `aws-sdk-2-${process.pid}`;
const CONTENT = "123456789";
const digest = (algorithm) => createHash(algorithm).update(CONTENT).digest("base64");
const ContentMD5 = digest("md5");
const head = (Key) => s3.headObject({ Bucket, Key, ChecksumMode: "ENABLED" }).promise();

/**
 * Parameters of upload links. HeadObject must report those in `stored`, and those in `given` need only be accepted.
 * A link with `error` is valid, but asks for what the test server lacks: a KMS, or TLS.
 */
const LINKS = [
  { stored: { ContentType: "image/png" } },
  { stored: { ContentType: "text/plain; charset=utf-8" } },
  { stored: { CacheControl: "public, max-age=60" } },
  { stored: { ContentDisposition: 'attachment; filename="a b.png"' } },
  { stored: { ContentEncoding: "identity" } },
  { stored: { ContentLanguage: "de" } },
  { stored: { Metadata: { title: "A b", "file-name": "a+b/c=d&e" } } },
  { stored: { Metadata: { user_id: "7", "app.version": "2" } } },
  { stored: { Metadata: { caption: "" } } },
  { stored: { StorageClass: "REDUCED_REDUNDANCY" } },
  { stored: { ChecksumCRC32: "y/Q5Jg==" } },
  { stored: { ChecksumCRC32C: "4waSgw==" } },
  { stored: { ChecksumSHA1: digest("sha1") } },
  { stored: { ChecksumSHA256: digest("sha256") }, given: { ChecksumAlgorithm: "SHA256" } },
  { stored: { ObjectLockLegalHoldStatus: "ON" }, given: { ContentMD5 } },
  { stored: { ObjectLockMode: "GOVERNANCE", ObjectLockRetainUntilDate: new Date("2100") }, given: { ContentMD5 } },
  { given: { ContentMD5 } },
  { given: { ContentType: "" } },
  { given: { CacheControl: "" } },
  { given: { Metadata: { camelCase: "x" } } },
  { given: { Tagging: "a=1&b=2" } },
  { given: { Expires: 60 } },
  { given: { IfNoneMatch: "*" } },
  { given: { ACL: "public-read" } },
  { given: { GrantFullControl: "id=a", GrantRead: "id=a", GrantReadACP: "id=a", GrantWriteACP: "id=a" } },
  { given: { WebsiteRedirectLocation: "/there" } },
  { given: { BucketKeyEnabled: true } },
  { given: { RequestPayer: "requester" } },
  { given: { ExpectedBucketOwner: "123456789012" } },
  { given: { Body: CONTENT } },
  { given: { ServerSideEncryption: "AES256" }, error: "NotImplemented" },
  {
    given: { ServerSideEncryption: "aws:kms", SSEKMSKeyId: "key", SSEKMSEncryptionContext: btoa("{}") },
    error: "NotImplemented",
  },
  {
    given: {
      SSECustomerAlgorithm: "AES256",
      SSECustomerKey: "k".repeat(32),
      SSECustomerKeyMD5: createHash("md5").update("k".repeat(32)).digest("base64"),
    },
    error: "InvalidRequest",
  },
];

/** Returns an upload link, and the headers that the page must send with it. */
function uploadLink(signatureVersion, parameters) {
  // The SDK puts a customer's key only into an https link. The scheme is not signed.
  const signer = client({ signatureVersion, endpoint: ENDPOINT.replace("http:", "https:") });
  const link = new URL(signer.getSignedUrl("putObject", { Bucket, ...parameters }));
  link.protocol = new URL(ENDPOINT).protocol;

  // Version 2 copies all headers into the link. Version 4 copies most, and only names the others.
  const request = signer.putObject({ Bucket, ...parameters, Expires: undefined });
  request.presign();
  const isForUpload = ([name]) => !/^(?:host|authorization|presigned-expires|x-amz-date)$/i.test(name);
  return { link, headers: Object.entries(request.httpRequest.headers).filter(isForUpload) };
}

async function upload({ link, headers }, content = CONTENT) {
  const response = await fetch(link, { method: "PUT", headers, body: Buffer.from(content) });
  const text = await response.text();
  if (!response.ok) throw Object.assign(new Error(text), { code: /<Code>(\w+)/.exec(text)?.[1] });
}

await check("a bucket is created", () => s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true }).promise());

await check("the links below use every parameter of putObject that the SDK can presign", () => {
  const used = new Set(LINKS.flatMap(({ stored, given }) => Object.keys({ ...stored, ...given })));
  const unused = Object.keys(MODEL).filter((name) => !used.has(name));

  assert.deepEqual(unused, ["Bucket", "ContentLength", "Key"]);
  assert.throws(() => uploadLink(undefined, { Key: "a", ContentLength: 1 }), /not supported in pre-signed URLs/);
});

for (const [version, signatureVersion] of Object.entries({ 2: undefined, 4: "v4" })) {
  for (const [number, { stored = {}, given = {}, error }] of LINKS.entries()) {
    const Key = `version ${version}/link ${number}`;

    await check(`an upload link of version ${version} with ${JSON.stringify({ ...stored, ...given })}`, async () => {
      const request = uploadLink(signatureVersion, { Key, ...stored, ...given });
      assert.equal(request.link.searchParams.has("AWSAccessKeyId"), version === "2");
      if (error !== undefined) return await refused(error, () => upload(request));

      await upload(request);
      const object = await head(Key);
      assert.equal(object.ContentLength, CONTENT.length);
      for (const [name, value] of Object.entries(stored)) assert.deepEqual(object[name], value);
    });
  }

  await check(`a download link of version ${version} sets the file's name and type`, async () => {
    const Key = `version ${version}/café + crème.txt`;
    const overrides = { ResponseContentDisposition: 'attachment; filename="a b.csv"', ResponseContentType: "text/csv" };
    await upload(uploadLink(signatureVersion, { Key }));

    const response = await fetch(client({ signatureVersion }).getSignedUrl("getObject", { Bucket, Key, ...overrides }));
    assert.equal(await response.text(), CONTENT);
    assert.equal(response.headers.get("content-disposition"), overrides.ResponseContentDisposition);
    assert.equal(response.headers.get("content-type"), overrides.ResponseContentType);
  });
}

await check("the holder of a link cannot change its type or its content", async () => {
  const { link, headers } = uploadLink(undefined, { Key: "fixed", ContentType: "image/png", ContentMD5 });
  await refused("BadDigest", () => upload({ link, headers }, "other"));

  link.searchParams.set("Content-Type", "text/html");
  const changed = { "content-type": "text/html", "content-md5": ContentMD5 };
  await refused("SignatureDoesNotMatch", () => upload({ link, headers: changed }));
  await refused("NotFound", () => head("fixed"));
});

await check("a form from createPresignedPost uploads a file", async () => {
  const { url, fields } = s3.createPresignedPost({ Bucket, Fields: { key: "posted", "Content-Type": "image/png" } });
  const body = new FormData();
  for (const [name, value] of Object.entries(fields)) body.append(name, value);
  body.append("file", new Blob([CONTENT]), "a.png");

  assert.equal((await fetch(url, { method: "POST", body })).status, 204);
  assert.equal((await head("posted")).ContentType, "image/png");
});

await check("a managed upload in parts returns the object's Location", async () => {
  const Body = randomBytes(6 << 20);
  const { Location } = await s3.upload({ Bucket, Key: "films/a.mp4", Body }).promise();

  assert.equal(Location, `${ENDPOINT}/${Bucket}/films/a.mp4`);
  assert(Body.equals((await s3.getObject({ Bucket, Key: "films/a.mp4" }).promise()).Body));
});

finish();
