/**
 * Uses the store as a web application does: from a page of another origin in Chromium, through nginx with TLS. The
 * browser enforces CORS, so a test sees only what a page's script would see. With SERVER=minio, the same tests run
 * against a real MinIO.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type Browser, chromium } from "playwright-core";
import { completeDocument, KEYS, md5, type Options, requestOf, texts } from "../../support/server.ts";
import { signedForm } from "../../support/signer.ts";
import { type Deployment, deploy, type PageRequest, type PageResponse } from "./deployment.ts";

const BUCKET = "media";
const DISPOSITION = 'attachment; filename="report.pdf"';
const PART_BYTES = 5 * 1024 * 1024;

const stack = new AsyncDisposableStack();
let browser: Browser;

beforeAll(async () => {
  const executablePath = process.env["CHROMIUM"] || Bun.which("chromium");
  if (executablePath === null) throw new Error("chromium is not installed: install it, or set CHROMIUM");

  const args = ["--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server", "--disable-gpu"];
  browser = stack.use(await chromium.launch({ executablePath, args }));
});
afterAll(() => stack.disposeAsync());

/** The bucket as a page addresses it. Keys are given in their encoded form. */
class Bucket {
  private readonly host: string;
  private readonly prefix: string;

  constructor(
    private readonly app: Deployment,
    style: "path" | "virtual-host",
  ) {
    this.host = style === "path" ? app.host : `${BUCKET}.${app.host}`;
    this.prefix = style === "path" ? `/${BUCKET}` : "";
  }

  urlOf(key: string): string {
    return `https://${this.host}${this.prefix}/${key}`;
  }

  /** Sends a request to a presigned URL, which the application's backend would have made. */
  presigned(method: string, key: string, options: Options & PageRequest = {}): Promise<PageResponse> {
    return this.signed(method, key, { ...options, presignSeconds: 3600 });
  }

  /** Sends a request with an Authorization header, as an SDK in the page does. */
  signed(method: string, key: string, options: Options & PageRequest = {}): Promise<PageResponse> {
    const { head } = requestOf({ host: "", port: 0 }, method, `${this.prefix}/${key}`, { ...options, host: this.host });
    const [requestLine = "", ...headerLines] = head.trimEnd().split("\r\n");
    const target = requestLine.split(" ")[1];

    // The browser drops the headers that it sets itself, such as Host.
    const headers = Object.fromEntries(headerLines.map((line) => line.split(/: (.*)/)));
    return this.app.fetch(`https://${this.host}${target}`, { ...options, method, headers });
  }

  postForm(fields: Record<string, string>, body: string, conditions: readonly unknown[] = []): Promise<PageResponse> {
    return this.app.fetch(this.urlOf(""), { form: signedForm(KEYS, BUCKET, { fields, conditions }), body });
  }
}

/** Creates the bucket, in which anybody may read the keys below `public/`. */
async function createBucket({ store }: Deployment): Promise<void> {
  const Resource = `arn:aws:s3:::${BUCKET}/public/*`;
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource }];
  const policy = JSON.stringify({ Version: "2012-10-17", Statement });
  const headers = { "content-disposition": DISPOSITION, "x-amz-meta-title": "Annual report" };

  expect((await store.call("PUT", `/${BUCKET}`)).status).toBe(200);
  expect((await store.call("PUT", `/${BUCKET}`, { query: "policy", body: policy })).status).toBe(204);
  for (const key of ["public/report.pdf", "report.pdf"]) {
    expect((await store.call("PUT", `/${BUCKET}/${key}`, { body: "the report", headers })).status).toBe(200);
  }
}

function field({ text }: PageResponse, name: string): string {
  return texts(text, name)[0] ?? `no ${name} in: ${text}`;
}

function etagOf(content: string): string {
  return `"${md5(content).toString("hex")}"`;
}

function assumeRole(app: Deployment, token: string, request: PageRequest = {}): Promise<PageResponse> {
  const fields = { Action: "AssumeRoleWithWebIdentity", Version: "2011-06-15", WebIdentityToken: token };
  return app.fetch(`https://${app.host}/`, {
    method: "POST",
    // AWS's SDK adds the second header, which makes the browser send a preflight request.
    headers: { "content-type": "application/x-www-form-urlencoded", "amz-sdk-request": "attempt=1" },
    body: new URLSearchParams(fields).toString(),
    ...request,
  });
}

describe("with the default CORS setting and no trusted proxy", () => {
  let app: Deployment;

  beforeAll(async () => {
    app = await deploy(stack, browser);
    await createBucket(app);
  });

  describe.each(["path", "virtual-host"] as const)("at a %s address", (style) => {
    let bucket: Bucket;

    beforeAll(() => {
      bucket = new Bucket(app, style);
    });

    test("a presigned upload stores its type and metadata, and the page reads the ETag", async () => {
      const key = `${style}/caf%C3%A9%20menu.png`;
      const headers = { "content-type": "image/png", "x-amz-meta-title": "Menu" };

      const upload = await bucket.presigned("PUT", key, { body: "a picture", headers });
      expect(upload).toMatchObject({ status: 200, headers: { etag: etagOf("a picture") } });

      const stored = await app.store.call("GET", `/${BUCKET}/${key}`);
      expect(stored.text).toBe("a picture");
      expect(Object.fromEntries(stored.headers)).toMatchObject(headers);
    });

    test("a presigned download shows its file name and user metadata", async () => {
      const headers = { "content-disposition": DISPOSITION, "x-amz-meta-title": "Annual report" };

      expect(await bucket.presigned("GET", "report.pdf")).toMatchObject({ status: 200, headers, text: "the report" });
      expect(await bucket.presigned("HEAD", "report.pdf")).toMatchObject({ status: 200, headers });
    });

    test("a presigned download shows the file name that the link sets", async () => {
      const query = "response-content-disposition=attachment%3B%20filename%3Dother.pdf";

      const download = await bucket.presigned("GET", "report.pdf", { query });
      expect(download.headers["content-disposition"]).toBe("attachment; filename=other.pdf");
    });

    test("a viewer reads a range, and learns the size", async () => {
      const part = await app.fetch(bucket.urlOf("public/report.pdf"), { headers: { range: "bytes=-6" } });

      const headers = { "content-range": "bytes 4-9/10", "accept-ranges": "bytes" };
      expect(part).toMatchObject({ status: 206, headers, text: "report" });
    });

    test("the page reads why a link fails, and the server's time", async () => {
      const expired = await bucket.presigned("GET", "report.pdf", { dateMs: Date.now() - 7_200_000 });
      expect([expired.status, field(expired, "Code")]).toEqual([403, "AccessDenied"]);
      // AWS's SDKs correct the browser's clock with this header.
      expect(expired.headers["date"]).toEndWith("GMT");

      const missing = await bucket.presigned("GET", "missing");
      expect([missing.status, field(missing, "Code")]).toEqual([404, "NoSuchKey"]);
    });

    test("a form upload returns a Location header that serves the object", async () => {
      const posted = await bucket.postForm({ key: `public/${style}/a form.txt` }, "posted");

      const location = bucket.urlOf(`public/${style}/a%20form.txt`);
      expect(posted).toMatchObject({ status: 204, headers: { location, etag: etagOf("posted") } });
      expect((await app.fetch(location)).text).toBe("posted");
    });

    test("a form upload with the status 201 returns a Location element that serves the object", async () => {
      const key = `public/${style}/created.txt`;
      const posted = await bucket.postForm({ key, success_action_status: "201" }, "created");

      expect([posted.status, field(posted, "Location")]).toEqual([201, bucket.urlOf(key)]);
      expect((await app.fetch(field(posted, "Location"))).text).toBe("created");
    });

    test("the page reads why a form upload is refused", async () => {
      const posted = await bucket.postForm({ key: "large" }, "too large", [["content-length-range", 0, 1]]);

      expect([posted.status, field(posted, "Code")]).toEqual([400, "EntityTooLarge"]);
    });

    test("a multipart upload shows each part's ETag, and returns a Location that serves the object", async () => {
      const key = `public/${style}/a%20film.mp4`;
      const created = await bucket.signed("POST", key, { query: "uploads" });
      const upload = `uploadId=${encodeURIComponent(field(created, "UploadId"))}`;

      const parts: { number: number; etag: string }[] = [];
      for (const body of ["a".repeat(PART_BYTES), "the end"]) {
        const number = parts.length + 1;
        const { headers } = await bucket.presigned("PUT", key, { query: `partNumber=${number}&${upload}`, body });
        expect(headers["etag"]).toBe(etagOf(body));
        parts.push({ number, etag: etagOf(body) });
      }

      const completed = await bucket.signed("POST", key, { query: upload, body: completeDocument(parts) });
      expect(field(completed, "Location")).toBe(bucket.urlOf(key));

      const end = await app.fetch(field(completed, "Location"), { headers: { range: `bytes=${PART_BYTES - 1}-` } });
      expect(end.text).toBe("athe end");
    });

    test("a page with credentials from STS writes, lists and deletes", async () => {
      const session = await assumeRole(app, await app.tokenFor("readwrite"));
      const keys = { ...KEYS, user: field(session, "AccessKeyId"), secret: field(session, "SecretAccessKey") };
      const asAnna = { keys, headers: { "x-amz-security-token": field(session, "SessionToken") } };
      const key = `anna/${style}`;

      expect((await bucket.signed("PUT", key, { ...asAnna, body: "notes" })).status).toBe(200);

      const listing = await bucket.signed("GET", "", { ...asAnna, query: "list-type=2&prefix=anna%2F" });
      expect(texts(listing.text, "Key")).toEqual([key]);

      expect((await bucket.signed("DELETE", key, asAnna)).status).toBe(204);
    });

    test("another service's bearer token neither hides a public object nor opens a private one", async () => {
      const headers = { authorization: "Bearer token-of-another-service" };

      const open = await app.fetch(bucket.urlOf("public/report.pdf"), { headers });
      expect(open).toMatchObject({ status: 200, text: "the report" });

      const closed = await app.fetch(bucket.urlOf("report.pdf"), { headers });
      expect([closed.status, field(closed, "Code")]).toEqual([403, "AccessDenied"]);
    });
  });

  test("the page reads why STS refuses a token", async () => {
    const refusal = await assumeRole(app, "not-a-token");

    expect(refusal.status).toBe(400);
    expect(texts(refusal.text, "Code")).toHaveLength(1);
  });

  test("the page reads the health check", async () => {
    expect((await app.fetch(`https://${app.host}/minio/health/live`)).status).toBe(200);
  });
});

describe("with the page's origin in the CORS setting", () => {
  const withCookies = { credentials: "include" } as const;
  let app: Deployment;

  beforeAll(async () => {
    app = await deploy(stack, browser, (origin) => ({ MINIO_API_CORS_ALLOW_ORIGIN: origin }));
    await createBucket(app);
  });

  // For such a request, the browser takes `*` in Access-Control-Expose-Headers as a name and not as a wildcard.
  test("a download with cookies shows its file name, its ETag and the server's time", async () => {
    const { headers } = await new Bucket(app, "path").presigned("GET", "report.pdf", withCookies);

    expect(headers).toMatchObject({ "content-disposition": DISPOSITION, etag: etagOf("the report") });
    expect(headers["date"]).toEndWith("GMT");
  });

  test("an upload with cookies passes its preflight request", async () => {
    const upload = await new Bucket(app, "virtual-host").presigned("PUT", "a", { ...withCookies, body: "a" });

    expect(upload).toMatchObject({ status: 200, headers: { etag: etagOf("a") } });
  });

  test("STS responds to a request with cookies", async () => {
    const session = await assumeRole(app, await app.tokenFor("readonly"), withCookies);

    expect(texts(session.text, "SessionToken")).toHaveLength(1);
  });
});

test("a page that the CORS setting omits reads neither objects nor credentials", async () => {
  const app = await deploy(stack, browser, () => ({ MINIO_API_CORS_ALLOW_ORIGIN: "https://other.test" }));
  await createBucket(app);
  const token = await app.tokenFor("readonly");
  // Without further headers, the browser sends no preflight request, and only the response decides.
  const headers = { "content-type": "application/x-www-form-urlencoded" };

  await expect(new Bucket(app, "path").presigned("GET", "report.pdf")).rejects.toThrow("Failed to fetch");
  await expect(assumeRole(app, token, { headers })).rejects.toThrow("Failed to fetch");
});
