/**
 * Signature V4 over HTTP: headers and presigned URLs, clocks, regions, anonymous requests. Source: docs/reference/s3.md
 * §2.1 to §2.6.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  type Answer,
  KEYS,
  type Options,
  requestOf,
  type S3Server,
  startServer,
  texts,
} from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";
import { amzDate } from "../../../support/signer.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/k", { body: "secret" });
});
afterAll(() => s3.stop());
const MINUTE = 60_000;

test("requests without a signature, with a wrong secret or an unknown key are refused", async () => {
  const refused = async (options: Parameters<S3Server["call"]>[2]): Promise<unknown[]> => {
    const answer = await s3.call("GET", "/bucket/k", options);
    expect(answer.text).not.toContain("secret");
    return [answer.status, answer.code];
  };
  expect(await refused({ anonymous: true })).toEqual([403, "AccessDenied"]);
  expect(await refused({ keys: { ...KEYS, secret: "wrong-secret" } })).toEqual([403, "SignatureDoesNotMatch"]);
  expect(await refused({ keys: { ...KEYS, user: "nobody" } })).toEqual([403, "InvalidAccessKeyId"]);
  expect(await refused({ presignSeconds: 60, keys: { ...KEYS, secret: "wrong-secret" } })).toEqual([
    403,
    "SignatureDoesNotMatch",
  ]);
});

test("any region is accepted where none is set", async () => {
  expect((await s3.call("GET", "/bucket/k", { keys: { ...KEYS, region: "eu-central-7" } })).status).toBe(200);
});

test("a server with a region demands it, except for bucket locations, administration and STS [slow]", async () => {
  const placed = await startServer({ MINIO_SITE_REGION: "eu-west-1" });
  try {
    const answer = await placed.call("GET", "/bucket", { keys: { ...KEYS, region: "us-east-1" } });
    expect({ status: answer.status, code: answer.code, texts: texts(answer.text, "Region") }).toEqual({
      status: 400,
      code: "AuthorizationHeaderMalformed",
      texts: ["eu-west-1"],
    });
    expect((await placed.call("GET", "/", { keys: { ...KEYS, region: "eu-west-1" } })).status).toBe(200);
    for (const region of ["", "us-east-1"]) {
      const keys = { ...KEYS, region };
      expect((await placed.call("GET", "/", { keys })).status).toBe(200);
      expect((await placed.call("GET", "/missing", { keys, query: "location" })).code).toBe("NoSuchBucket");
      expect((await placed.call("GET", "/minio/admin/v3/info", { keys })).status).toBe(200);
      expect((await placed.call("GET", "/minio/kms/v1/status", { keys })).code).not.toBe(
        "AuthorizationHeaderMalformed",
      );
      const headers = { "content-type": "application/x-www-form-urlencoded" };
      const assumed = await placed.call("POST", "/", { keys, headers, body: "Action=AssumeRole&Version=2011-06-15" });
      expect(assumed.text).not.toContain("region");
    }
  } finally {
    await placed.stop();
  }
});

test("a client's clock may differ by fifteen minutes", async () => {
  for (const minutes of [-14, 14])
    expect((await s3.call("GET", "/bucket/k", { dateMs: Date.now() + minutes * MINUTE })).status).toBe(200);
  for (const minutes of [-16, 16]) {
    const answer = await s3.call("GET", "/bucket/k", { dateMs: Date.now() + minutes * MINUTE });
    expect({ status: answer.status, code: answer.code }).toEqual({ status: 403, code: "RequestTimeTooSkewed" });
  }
});

test("a presigned URL is valid only for its time", async () => {
  expect((await s3.call("GET", "/bucket/k", { presignSeconds: 60 })).text).toBe("secret");
  const at = (options: object) => s3.call("GET", "/bucket/k", options).then((a) => [a.status, a.code]);
  expect(await at({ presignSeconds: 60, dateMs: Date.now() - 2 * MINUTE })).toEqual([403, "AccessDenied"]);
  expect(await at({ presignSeconds: 60, dateMs: Date.now() + 20 * MINUTE })).toEqual([403, "AccessDenied"]);
  expect(await at({ presignSeconds: 604_801 })).toEqual([400, "AuthorizationQueryParametersError"]);
  expect(await at({ presignSeconds: -1 })).toEqual([400, "AuthorizationQueryParametersError"]);
  expect(await at({ presignSeconds: 604_800 })).toEqual([200, undefined]);
});

test("a presigned URL alone decides beside a Basic header", async () => {
  const options = { presignSeconds: 60, unsignedHeaders: { authorization: "Basic YTpi" } };
  expect((await s3.call("GET", "/bucket/k", options)).text).toBe("secret");
  expect((await s3.call("GET", "/bucket/k", { ...options, dateMs: Date.now() - 2 * MINUTE })).status).toBe(403);
});

test("a presigned URL is valid only for its method, path and query", async () => {
  expect(
    (await s3.call("PUT", "/bucket/put", { presignSeconds: 60, body: "put", query: "x-amz-meta-a=1" })).status,
  ).toBe(200);
  const got = await s3.call("GET", "/bucket/put");
  expect([got.text, got.headers.get("x-amz-meta-a")]).toEqual(["put", "1"]);
  const host = `${s3.host}:${s3.port}`;
  const date = amzDate(Date.now());
  const query = `X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${KEYS.user}%2F${date.slice(0, 8)}%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=${date}&X-Amz-Expires=60&X-Amz-SignedHeaders=host`;
  for (const [rest, code] of [
    [`&X-Amz-Signature=${"0".repeat(64)}`, "SignatureDoesNotMatch"],
    ["", "AuthorizationQueryParametersError"],
    ["&X-Amz-Signature=", "AuthorizationQueryParametersError"],
  ])
    expect((await s3.raw(`GET /bucket/k?${query}${rest} HTTP/1.1\r\nhost: ${host}\r\n\r\n`)).code).toBe(code);
});

test("the tracing headers of proxies and SDKs need no signature", async () => {
  for (const name of ["cf-id", "cf-pop", "apigw-id", "user-agent", "request-id", "sdk-invocation-id"]) {
    for (const options of [{}, { presignSeconds: 60 }]) {
      const { status } = await s3.call("GET", "/bucket/k", { ...options, unsignedHeaders: { [`x-amz-${name}`]: "1" } });
      expect([name, status]).toEqual([name, 200]);
    }
  }
});

test("every x-amz header that the S3 API names must be signed", async () => {
  const files = new Bun.Glob("**/*.ts").scanSync({ cwd: `${import.meta.dir}/../../../../src/api/s3`, absolute: true });
  const sources = await Promise.all([...files].map((path) => Bun.file(path).text()));
  const ofResponses = ["x-amz-request-id", "x-amz-id-2"];
  const alwaysSigned = ["x-amz-date", "x-amz-content-sha256"];

  const named = new Set(sources.join().match(/x-amz-[a-z0-9-]+/g));
  expect(named.size).toBeGreaterThan(50);
  for (const name of named.difference(new Set([...ofResponses, ...alwaysSigned]))) {
    const { status } = await s3.call("GET", "/bucket/k", { unsignedHeaders: { [name]: "1" } });
    expect([name, status]).toEqual([name, 403]);
  }
});

test("every other x-amz header must be signed", async () => {
  for (const options of [{}, { presignSeconds: 60 }]) {
    const answer = await s3.call("PUT", "/bucket/unsigned", {
      ...options,
      body: "x",
      unsignedHeaders: { "x-amz-meta-evil": "1" },
    });
    expect({ status: answer.status, code: answer.code }).toEqual({ status: 403, code: "AccessDenied" });
  }
  expect((await s3.call("GET", "/bucket/k", { unsignedHeaders: { range: "bytes=0-0" } })).text).toBe("s");
});

test("two signatures at once, and unknown kinds of signature, are refused", async () => {
  const host = `host: ${s3.host}:${s3.port}\r\n`;
  const get = (authorization: string, query = "") =>
    s3.raw(`GET /bucket/k${query} HTTP/1.1\r\n${host}authorization: ${authorization}\r\n\r\n`);
  const both = await get("AWS4-HMAC-SHA256 x", "?X-Amz-Credential=a");
  expect({ status: both.status, code: both.code }).toEqual({ status: 400, code: "InvalidRequest" });
  for (const other of ["Basic YTpi", "AWS2-HMAC-SHA1 x", "none"])
    expect((await get(other)).code).toBe("InvalidArgument");
  expect({ status: (await get("Bearer abc")).status, code: (await get("Bearer abc")).code }).toEqual({
    status: 403,
    code: "AccessDenied",
  });
  expect((await get("AWS key:signature")).code).toBe("AccessDenied");
  const rest = "SignedHeaders=host, Signature=b";
  for (const [junk, words] of [
    ["", "three components"],
    [" junk", "three components"],
    [" junk, SignedHeaders=host, Signature=b", "junk"],
    [" Other=a, SignedHeaders=host, Signature=b", "missing Credential"],
    [" Credential=a/20260101/r/s3/aws4_request, Other=host, Signature=b", "missing SignedHeaders"],
    [" Credential=a/20260101/r/s3/aws4_request, SignedHeaders=host, Other=b", "missing Signature"],
    [` Credential=a, ${rest}`, "YYYYMMDD"],
    [` Credential=a/2026/r/s3/aws4_request, ${rest}`, "2026"],
    [` Credential=a/20260101/r/ec2/aws4_request, ${rest}`, "ec2"],
    [` Credential=a/20260101/r/s3/aws5_request, ${rest}`, "aws5_request"],
  ] as const) {
    const answer = await get(`AWS4-HMAC-SHA256${junk}`);
    expect([junk, answer.code, texts(answer.text, "Message")[0]?.includes(words)]).toEqual([
      junk,
      "AuthorizationHeaderMalformed",
      true,
    ]);
  }
});

test("unusual characters in keys, queries and values are signed as clients sign them", async () => {
  for (const key of ["a%20b", "a%2Bb", "a~b", "%C3%BC", "a%3Db%26c", "a%27b", "%25", "a%3Ab"]) {
    expect({ key, status: (await s3.call("PUT", `/bucket/${key}`, { body: key })).status }).toEqual({
      key,
      status: 200,
    });
    expect((await s3.call("GET", `/bucket/${key}`)).text).toBe(key);
  }
  expect((await s3.call("GET", "/bucket", { query: "prefix=a%20b&delimiter&max-keys=1" })).status).toBe(200);
  expect(
    (await s3.call("PUT", "/bucket/spaces", { body: "x", headers: { "x-amz-meta-a": "two  blanks   and more" } }))
      .status,
  ).toBe(200);
});

/** The request with an absolute target, as it is sent to a proxy. */
function absolute(server: S3Server, path: string, target: string, options: Options = {}): Promise<Answer> {
  const { head, body } = requestOf(server, "GET", path, options);
  return server.raw(head.replace(`GET ${path}`, `GET ${target}${path}`), body);
}

test("the host of an absolute request target counts, not the header's", async () => {
  const own = `${s3.host}:${s3.port}`;
  for (const target of [`http://${own}`, `https://${own}`, `HTTP://${own}`])
    expect({ target, text: (await absolute(s3, "/bucket/k", target)).text }).toEqual({ target, text: "secret" });
  expect((await absolute(s3, "/bucket/k", "http://s3.test:80", { host: "s3.test" })).text).toBe("secret");
  expect((await absolute(s3, "/bucket/k", "http://elsewhere.test")).code).toBe("SignatureDoesNotMatch");
  const { head } = requestOf(s3, "GET", "/bucket/k", { host: "s3.test" });
  const moved = head.replace("GET /", "GET http://s3.test/").replace("host: s3.test", "host: elsewhere.test");
  expect((await s3.raw(moved)).text).toBe("secret");
  expect((await absolute(s3, "?list-type=2", `http://${own}`, { anonymous: true })).code).toBe("AccessDenied");
  expect((await s3.raw("GET * HTTP/1.1\r\nHost: a\r\n\r\n")).status).toBe(400);
});

test("a virtual host names the bucket", async () => {
  const named = await startServer({ MINIO_DOMAIN: "s3.local" });
  try {
    await named.call("PUT", "/hosted");
    const host = `hosted.s3.local:${named.port}`;
    expect((await named.call("PUT", "/a/b", { host, body: "content" })).status).toBe(200);
    expect((await named.call("GET", "/a/b", { host })).text).toBe("content");
    expect((await named.call("GET", "/hosted/a/b")).text).toBe("content");
    expect((await absolute(named, "/a/b", `http://${host}`, { host })).text).toBe("content");
    expect(texts((await named.call("GET", "/", { host, query: "prefix=a" })).text, "Name")).toEqual(["hosted"]);
    expect((await named.call("GET", "/a/b", { host: "other.s3.local" })).code).toBe("NoSuchBucket");
    expect((await named.call("GET", "/", { host: `s3.local:${named.port}` })).text).toContain("ListAllMyBucketsResult");
  } finally {
    await named.stop();
  }
});
