/**
 * What web applications send, and programs with a current SDK do not: links of AWS's JavaScript SDK 2, credentials of
 * other services, empty values, and requests from other origins or through a proxy.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import {
  type Answer,
  beginUpload,
  completeDocument,
  KEYS,
  md5Header,
  type Options,
  type S3Server,
  startServer,
  texts,
} from "../../../support/server.ts";

type Values = Readonly<Record<string, string>>;

const ORIGIN = "https://app.test";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({
    SHERD_DOMAIN: "s3.test",
    SHERD_WEBSITE_DOMAIN: "site.test",
    SHERD_API_CORS_ALLOW_ORIGIN: ORIGIN,
  });
  for (const bucket of ["/private", "/public"]) {
    await s3.call("PUT", bucket);
    await s3.call("PUT", `${bucket}/k`, { body: "content", headers: { "x-amz-meta-title": "A" } });
  }

  const allow = { Effect: "Allow", Principal: "*" };
  const Statement = [
    { ...allow, Action: "s3:GetObject", Resource: "arn:aws:s3:::public/*" },
    {
      ...allow,
      Action: ["s3:PutObject", "s3:DeleteObject"],
      Resource: "arn:aws:s3:::public/k",
      Condition: { Null: { "s3:if-match": "false" } },
    },
  ];
  await s3.call("PUT", "/public", { query: "policy", body: JSON.stringify({ Version: "2012-10-17", Statement }) });
});
afterAll(() => s3.stop());

const mac = (text: string): string => createHmac("sha1", KEYS.secret).update(text).digest("base64");

const anonymous = (method: string, path: string, options: Options = {}): Promise<Answer> =>
  s3.call(method, path, { anonymous: true, ...options });

/** Returns the query of a link with Signature Version 2. Like the SDK, it copies all headers into the query. */
function linkOf(method: string, path: string, headers: Values = {}): string {
  const Expires = String(Math.floor(Date.now() / 1000) + 600);
  const amz = Object.entries(headers)
    .filter(([name]) => /^x-amz-/i.test(name))
    .map(([name, value]) => `${name.toLowerCase()}:${value}\n`);
  const content = `${headers["Content-MD5"] ?? ""}\n${headers["Content-Type"] ?? ""}`;
  const Signature = mac(`${method}\n${content}\n${Expires}\n${amz.sort().join("")}${path}`);

  const all = { ...headers, AWSAccessKeyId: KEYS.user, Expires, Signature };
  return Object.entries(all)
    .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
    .join("&");
}

/** Posts a signed form for the bucket `private`. */
function postForm(path: string, fields: Values, { headers, ...options }: Options = {}): Promise<Answer> {
  const conditions = [{ bucket: "private" }, ...Object.keys(fields).map((name) => ["starts-with", `$${name}`, ""])];
  const expiration = new Date(Date.now() + 600_000).toISOString();
  const policy = Buffer.from(JSON.stringify({ expiration, conditions })).toString("base64");

  const all = { ...fields, policy, AWSAccessKeyId: KEYS.user, signature: mac(policy), file: "x" };
  const parts = Object.entries(all).map(
    ([name, value]) => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`,
  );
  const body = `${parts.join("")}--b--\r\n`;
  return anonymous("POST", path, {
    ...options,
    body,
    headers: { "content-type": "multipart/form-data; boundary=b", ...headers },
  });
}

describe("a link with Signature Version 2", () => {
  const put = (query: string, headers: Values = {}, body = "x"): Promise<Answer> =>
    anonymous("PUT", "/private/linked", { query, headers, body });

  test.each<Values>([
    { "Content-Type": "image/png" },
    { "Content-MD5": md5Header("x")["content-md5"] ?? "" },
    { "Cache-Control": "no-store", "Content-Disposition": "inline", "Content-Encoding": "gzip" },
    { "Content-Language": "de", "Content-Length": "1" },
    { "Content-Type": "", "Cache-Control": "", "Content-Disposition": "", "If-None-Match": "", "If-Match": "" },
    { "x-amz-meta-user_id": "1", "x-amz-meta-file.name": "a b", "x-amz-meta-empty": "" },
    { "X-Amz-Content-Sha256": "UNSIGNED-PAYLOAD", "x-amz-acl": "private", "x-amz-tagging": "a=b&c=d" },
  ])("may name %j, whether or not the client repeats them as headers", async (named) => {
    const query = linkOf("PUT", "/private/linked", named);
    const repeated = Object.fromEntries(Object.entries(named).map(([name, value]) => [name.toLowerCase(), value]));

    expect((await put(query)).status).toBe(200);
    expect((await put(query, repeated)).status).toBe(200);
  });

  test("may get a parameter without a value, unless that could select another operation", async () => {
    const link = linkOf("GET", "/private/k");
    const get = (added: string): Promise<Answer> => anonymous("GET", "/private/k", { query: `${link}&${added}` });

    for (const added of ["v=", "download"]) expect((await get(added)).text).toBe("content");
    for (const added of ["attributes", "tagging", "x-amz-meta-a="]) expect((await get(added)).status).toBe(403);
    expect((await put(`${linkOf("PUT", "/private/linked")}&unknown`)).code).toBe("NotImplemented");
  });

  test("fixes the type and the digest that it names, and no type can be added", async () => {
    const typed = linkOf("PUT", "/private/linked", { "Content-Type": "image/png" });
    await put(typed);
    expect((await s3.call("HEAD", "/private/linked")).headers.get("content-type")).toBe("image/png");

    const forged = [
      await put(typed, { "content-type": "text/html" }),
      await put(typed.replace("image%2Fpng", "text%2Fhtml")),
      await put(`${typed}&CONTENT-TYPE=text%2Fhtml`),
      await put(`${typed}&content-type=`),
      await put(`${linkOf("PUT", "/private/linked")}&Content-Type=text%2Fhtml`),
    ];
    expect(forged.map(({ status }) => status)).toEqual([403, 403, 403, 403, 403]);

    const digested = linkOf("PUT", "/private/linked", { "Content-MD5": md5Header("x")["content-md5"] ?? "" });
    expect((await put(digested, {}, "other")).code).toBe("BadDigest");
  });

  test("keeps its holder from dropping or changing a signed header", async () => {
    const signed = linkOf("PUT", "/private/linked", { "x-amz-meta-a": "1", "x-amz-tagging": "scan=pending" });

    // In the string to sign, a second value of one header must not pass for the next header.
    const swallowed = signed.replace("x-amz-tagging=", "x-amz-meta-a=x-amz-tagging%3A");
    expect((await put(swallowed)).code).toBe("SignatureDoesNotMatch");
    expect((await put(swallowed.replace("x-amz-meta-a=1&", ""), { "x-amz-meta-a": "1" })).status).toBe(403);

    // The signature ignores blanks around a value, so they must have no effect.
    expect((await put(signed.replace("x-amz-tagging=", "x-amz-tagging=%20"))).status).toBe(200);
    const { text } = await s3.call("GET", "/private/linked", { query: "tagging" });
    expect(text).toContain("<Key>scan</Key>");
  });
});

describe("credentials of another service", () => {
  test("a request with a bearer token is anonymous", async () => {
    for (const authorization of ["Bearer abc", "bearer abc", "Bearer", "Bearer a, Bearer b"]) {
      const headers = { authorization };
      expect((await anonymous("GET", "/public/k", { headers })).text).toBe("content");
      expect((await anonymous("GET", "/private/k", { headers })).code).toBe("AccessDenied");
      expect((await anonymous("GET", "/minio/admin/v3/accountinfo", { headers })).status).toBe(403);
    }
  });

  test.each(["Bearer abc", "Basic YTpi", "Token abc", "abc", ""])("%j is ignored by links and forms", async (value) => {
    const headers = { authorization: value };
    const answers = [
      await s3.call("GET", "/private/k", { presignSeconds: 60, unsignedHeaders: headers }),
      await anonymous("GET", "/private/k", { query: linkOf("GET", "/private/k"), headers }),
      await postForm("/private", { key: "posted" }, { headers }),
      await anonymous("GET", "/private/k", { query: linkOf("GET", "/private/other"), headers }),
    ];
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 204, 403]);
  });
});

describe("an empty value", () => {
  const empty = (...names: string[]): Values => Object.fromEntries(names.map((name) => [name, ""]));

  test("counts as absent", async () => {
    const headers = empty("if-match", "if-none-match", "if-range", "range", "x-amz-expected-bucket-owner");
    const ofCopy = empty("x-amz-metadata-directive", "x-amz-tagging-directive", "x-amz-copy-source-if-match");
    const ofAnonymous = empty("x-amz-security-token", "x-amz-content-sha256");
    const overrides = "partNumber=&response-content-type=&response-content-disposition=";

    const answers = [
      await s3.call("GET", "/private/k", { headers }),
      await s3.call("GET", "/private/k", { headers, query: "partNumber=1" }),
      await s3.call("GET", "/private/k", { headers: { ...headers, range: "bytes=0-1" } }),
      await s3.call("PUT", "/private/new", { headers, body: "x" }),
      await s3.call("PUT", "/private/new", { headers: { ...ofCopy, "x-amz-copy-source": "private/k" } }),
      await anonymous("GET", "/public/k", { headers: ofAnonymous, query: overrides }),
      await postForm("/private", { key: "posted", ...empty("tagging", "acl", "success_action_redirect") }),
    ];
    expect(answers.map(({ status }) => status)).toEqual([200, 206, 206, 200, 200, 200, 204]);
    expect(answers[5]?.headers.get("content-type")).toBe("binary/octet-stream");
  });

  test.each([
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-context",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-object-lock-legal-hold",
    "x-amz-write-offset-bytes",
    "x-amz-copy-source",
  ])("of %s is refused, because a plain upload is not what the client wants", async (name) => {
    expect((await s3.call("PUT", "/private/k", { headers: empty(name), body: "x" })).status).toBe(400);
  });

  test("neither satisfies a policy that demands a condition, nor cancels the condition of a link", async () => {
    const unconditional = { headers: empty("if-match"), body: "x" };
    expect((await anonymous("PUT", "/public/k", unconditional)).code).toBe("AccessDenied");
    expect((await anonymous("DELETE", "/public/k", { headers: empty("if-match") })).code).toBe("AccessDenied");

    const link = { presignSeconds: 60, query: "If-None-Match=%2A", unsignedHeaders: empty("if-none-match"), body: "x" };
    expect((await s3.call("PUT", "/private/k", link)).code).toBe("PreconditionFailed");
  });
});

describe("Location", () => {
  test.each<[string, Values, string]>([
    ["s3.test", {}, "http://s3.test/private"],
    ["private.s3.test:8443", {}, "http://private.s3.test:8443"],
    ["s3.test", { "x-forwarded-proto": "https" }, "https://s3.test/private"],
    ["private.s3.test", { "x-forwarded-proto": "https, http" }, "https://private.s3.test"],
    ["s3.test", { "x-forwarded-scheme": "https" }, "https://s3.test/private"],
    ["s3.test", { forwarded: "for=192.0.2.1;proto=https, for=10.0.0.1;proto=http" }, "https://s3.test/private"],
    ["s3.test", { "x-forwarded-proto": "javascript" }, "http://s3.test/private"],
  ])("of an upload to %s with %j is below %s", async (host, headers, base) => {
    const folder = host === "s3.test" ? "/private/" : "/";
    const id = await beginUpload(s3, "/private/a%20b");
    const part = await s3.call("PUT", "/private/a%20b", { query: `partNumber=1&uploadId=${id}`, body: "x" });
    const body = completeDocument([{ number: 1, etag: part.headers.get("etag") ?? "" }]);

    const completed = await s3.call("POST", `${folder}a%20b`, { query: `uploadId=${id}`, body, host, headers });
    const posted = await postForm(folder, { key: "a b", success_action_status: "201" }, { host, headers });

    const locations = [...texts(completed.text + posted.text, "Location"), posted.headers.get("location")];
    expect(locations).toEqual(Array(3).fill(`${base}/a%20b`));
  });

  test.each([
    ["https://app.test/#/done", "https://app.test/?QUERY#/done"],
    ["https://app.test/?a=1#b?c", "https://app.test/?a=1&QUERY#b?c"],
    ["/done", "/done?QUERY"],
    ["https://app.test/grüße 1", "https://app.test/gr%C3%BC%C3%9Fe%201?QUERY"],
  ])("of a form that redirects to %s is %s", async (target, expected) => {
    const { headers } = await postForm("/private", { key: "posted", success_action_redirect: target });
    const query = `bucket=private&key=posted&etag=${encodeURIComponent(headers.get("etag") ?? "")}`;
    expect(headers.get("location")).toBe(expected.replace("QUERY", query));
  });

  test("of a website's redirect keeps the scheme that the visitor used towards a proxy", async () => {
    const redirect = "<RedirectAllRequestsTo><HostName>else.test</HostName></RedirectAllRequestsTo>";
    const body = `<WebsiteConfiguration>${redirect}</WebsiteConfiguration>`;
    await s3.call("PUT", "/public", { query: "website", body });

    const visit = await anonymous("GET", "/k", { host: "public.site.test", headers: { "x-forwarded-proto": "https" } });
    expect(visit.headers.get("location")).toBe("https://else.test/k");
  });
});

describe("a page of another origin", () => {
  const allowedOrigin = ({ headers }: Answer): string | undefined => headers.get("access-control-allow-origin");
  const preflight = (method: string, path: string, origin: string): Promise<Answer> =>
    anonymous("OPTIONS", path, {
      headers: { origin, "access-control-request-method": method, "access-control-request-headers": "authorization" },
    });

  test.each<[string, string, number, Options]>([
    ["POST", "/", 200, { query: "Action=GetCallerIdentity&Version=2011-06-15" }],
    ["POST", "/", 403, { query: "Action=AssumeRole&Version=2011-06-15", anonymous: true }],
    ["GET", "/minio/health/live", 200, {}],
    ["GET", "/minio/v2/metrics/cluster", 403, {}],
    ["GET", "/minio/admin/v3/accountinfo", 200, {}],
    ["GET", "/minio/admin/v3/accountinfo", 403, { anonymous: true }],
    ["GET", "/-/s/unknown", 403, { anonymous: true }],
    ["PUT", "/private/large", 400, { headers: { "x-amz-meta-a": "x".repeat(9000) } }],
  ])("reads the response to %s %s with status %d, if its origin is allowed", async (method, path, status, options) => {
    const from = (origin: string) => s3.call(method, path, { ...options, headers: { ...options.headers, origin } });

    const asked = await preflight(method, path, ORIGIN);
    expect([asked.status, allowedOrigin(asked)]).toEqual([200, ORIGIN]);
    expect(asked.headers.get("access-control-allow-headers")).toBe("authorization");

    const answer = await from(ORIGIN);
    expect([answer.status, allowedOrigin(answer)]).toEqual([status, ORIGIN]);
    expect(answer.headers.get("vary")).toContain("Origin");

    expect((await preflight(method, path, "https://else.test")).status).toBe(403);
    expect(allowedOrigin(await from("https://else.test"))).toBeUndefined();
  });

  test("cannot use the administrative operations", async () => {
    const path = "/minio/admin/v3/list-users";
    expect(allowedOrigin(await preflight("GET", path, ORIGIN))).toBeUndefined();
    expect(allowedOrigin(await s3.call("GET", path, { headers: { origin: ORIGIN } }))).toBeUndefined();
  });

  test("is told the name of each header, because `*` is no wildcard with browser credentials", async () => {
    const exposed = ({ headers }: Answer) => headers.get("access-control-expose-headers")?.toLowerCase().split(", ");
    const headers = { origin: ORIGIN };
    await s3.call("PUT", "/private/streamed", { body: new Uint8Array(2 << 20), headers: { "x-amz-meta-title": "A" } });

    for (const path of ["/private/k", "/private/streamed"]) {
      const read = await s3.call("GET", path, { headers, query: "response-content-disposition=inline" });
      expect(exposed(read)).toEqual(expect.arrayContaining(["content-disposition", "x-amz-meta-title", "date"]));
    }
    expect(exposed(await postForm("/private", { key: "posted" }, { headers }))).toContain("location");
  });

  test("still reads a cached object's headers after a 304, whose list replaces the cached one", async () => {
    const { status, headers } = await s3.call("GET", "/private/k", {
      headers: { origin: ORIGIN, "if-none-match": "*" },
    });
    const exposed = headers.get("access-control-expose-headers")?.split(", ");

    expect(status).toBe(304);
    expect(exposed).toEqual(expect.arrayContaining(["*", "Content-Disposition", "x-amz-version-id"]));
  });
});

test("whitespace may precede an XML declaration", async () => {
  const body = '\n  <?xml version="1.0"?><Tagging><TagSet/></Tagging>';
  expect((await s3.call("PUT", "/private/k", { query: "tagging", body })).status).toBe(200);
});
