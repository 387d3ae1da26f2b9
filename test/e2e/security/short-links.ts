/** Short links as a way in: what they reach, what they send to a browser, when they end, and what is recorded. */
import { beforeAll, expect, test } from "bun:test";
import { isSharedBucket } from "#api/links/handler.ts";
import { newBucketMetadata, withGeneration } from "#domain/bucket/metadata-format.ts";
import { accessKeyOfLink, type ShortLink } from "#domain/iam/shared-link.ts";
import { AdminClient } from "../../support/admin-client.ts";
import type { Collector } from "../../support/collector.ts";
import { IS_LONG } from "../../support/long-form.ts";
import type { S3Server } from "../../support/server.ts";

const BROWSER = { accept: "text/html,*/*", "user-agent": "Mozilla/5.0" };
const SCRIPT = "<script>alert(1)</script>";

let s3: S3Server;
let root: AdminClient;

async function put(key: string, body: string, headers = {}, bucket = "files"): Promise<void> {
  const path = key.replace(/[^\w./-]/g, (sign) =>
    Buffer.from(sign).toString("hex").toUpperCase().replace(/../g, "%$&"),
  );
  expect((await s3.call("PUT", `/${bucket}/${path}`, { body, headers })).status).toBe(200);
}

/** Returns the path of a new link, its id and its access key. */
async function share(key: string, by = root, bucket = "files") {
  const expiration = new Date(Date.now() + 3_600_000).toISOString();
  const { json } = await by.call("POST", "sherd/links", { plain: { bucket, key, expiration } });
  return { ...(json as { path: string; accessKey: string }), id: String(json.path.split("/")[3]) };
}

function visit(target: string, headers: Record<string, string> = {}, method = "GET") {
  const [path = "", query = ""] = target.split("?");
  return s3.call(method, path, { anonymous: true, query, headers });
}

/** Returns the links of a page by their texts, resolved as a browser would. */
async function anchorsAt(target: string): Promise<Map<string, string>> {
  const { text } = await visit(target, BROWSER);
  const anchors = [...text.matchAll(/href="([^"]*)"[^>]*>([^<]*)<\/a>/g)].map(([, href = "", name = ""]) => {
    const url = new URL(href.replaceAll("&amp;", "&"), `http://host${target}`);
    return [name, url.pathname + url.search] as const;
  });
  return new Map(anchors);
}

async function expectEnded(path: string): Promise<void> {
  for (const headers of [{}, BROWSER]) {
    const { status, text } = await visit(path, headers);
    expect([status, text]).toEqual([403, expect.stringContaining("This link has ended")]);
  }
}

/** Declares the tests. They need a server with the domain `s3.test` that sends its audit entries to `audit`. */
export function testShortLinks(serverOf: () => S3Server, audit: Collector): void {
  beforeAll(async () => {
    s3 = serverOf();
    root = new AdminClient(s3);
    await s3.call("PUT", "/files");
    for (const key of ["a*/one", "a*/sub/two", "a*//odd", "ab/other", "secret"]) await put(key, `content of ${key}`);
  });

  test("tools get the file, browsers a page, and no other name or parameter leads to another file", async () => {
    const { path, id } = await share("a*/one");
    expect(path).toBe(`/-/s/${id}/one`);
    for (const target of [path, `/-/s/${id}`, `${path}/../../secret`, `${path}?path=secret&acl&versionId=1`])
      expect((await visit(target)).text).toBe("content of a*/one");
    expect((await visit(path, { accept: "text/html", "user-agent": "Wget/2" })).text).toBe("content of a*/one");
    expect(await visit(path, { range: "bytes=11-" })).toMatchObject({ status: 206, text: "a*/one" });
    expect((await visit(path, { range: "bytes=99-" })).status).toBe(416);
    expect((await visit(path, BROWSER)).text).toMatch(/<h1>one<\/h1><p>17 B.*content of a\*\/one/s);
    expect((await visit((await anchorsAt(path)).get("Download") ?? "", BROWSER)).text).toBe("content of a*/one");

    for (const method of ["PUT", "POST", "DELETE"]) expect((await visit(path, {}, method)).status).toBe(405);
    expect((await s3.call("GET", path, { anonymous: true, host: "files.s3.test" })).code).toBe("AccessDenied");
  });

  test("a link to a folder reaches its sub-folders, and nothing outside of its prefix", async () => {
    const { path } = await share("a*/");
    const top = await anchorsAt(path);
    expect([...top.keys()]).toEqual(["/", "sub/", "one", "Download"]);
    expect(await anchorsAt(path.slice(0, -1))).toEqual(top);

    const sub = await anchorsAt(top.get("sub/") ?? "");
    expect(sub.get("a*")).toBe(path);
    expect((await visit(sub.get("two") ?? "")).text).toBe("content of a*/sub/two");
    expect((await visit((await anchorsAt(top.get("/") ?? "")).get("odd") ?? "")).text).toBe("content of a*//odd");

    const before = Buffer.from("0").toString("base64url");
    const escapes = ["../secret", "%2e%2e%2fsecret", "../", "?path=../ab/other", "%ff", `?prefix=&after=${before}`];
    for (const rest of escapes) expect((await visit(path + rest)).text).not.toMatch(/content of|>secret<|>ab\/</);
  });

  test("long names or addresses make a folder's pages shorter, and each entry is on one of them", async () => {
    const names = Array.from({ length: 24 }, (_, i) => `${10 + i}${'"'.repeat(1000)}${i % 2 === 0 ? "/a" : ""}`);
    await Promise.all(names.map((name) => put(`long/${name}`, "")));

    const first = await anchorsAt((await share("long/")).path);
    const second = await anchorsAt(first.get("Next page") ?? "");
    const numbers = [first, second].map((page) => [...page.keys()].flatMap((name) => /^\d\d/.exec(name) ?? []));
    expect(numbers.map(({ length }) => length)).toEqual([17, 7]);
    expect(new Set(numbers.flat()).size).toBe(names.length);
  });

  if (IS_LONG)
    test("a long folder has pages", async () => {
      for (let i = 100; i <= 300; i++) await put(`many/${i}`, "");
      const first = await anchorsAt((await share("many/")).path);
      expect([first.has("299"), first.has("300")]).toEqual([true, false]);
      expect([...(await anchorsAt(first.get("Next page") ?? "")).keys()]).toEqual(["300", "Download"]);
    });

  test("no upload is sent as a page, a script or a stylesheet, whatever its name and metadata say", async () => {
    const { path } = await share("hostile/");
    const sentAs = {
      "a.html": ["text/html", "text/plain; charset=utf-8"],
      "a.js": ["application/javascript", "application/octet-stream"],
      "a.css": ["text/css", "text/plain; charset=utf-8"],
      "a.svg": ["text/html", "image/svg+xml"],
      "a.xml": ["application/xhtml+xml", "application/octet-stream"],
    };
    for (const [name, [stored, sent]] of Object.entries(sentAs)) {
      await put(`hostile/${name}`, SCRIPT, {
        "content-type": stored,
        "content-disposition": "inline",
        "x-amz-meta-a": "b",
      });
      const { headers } = await visit(`${path}${name}?view&response-content-type=text/html`, BROWSER);
      expect(Object.fromEntries(headers)).toMatchObject({
        "content-type": sent,
        "content-disposition": expect.stringMatching(/^attachment;/),
        "content-security-policy": "sandbox; default-src 'none'",
        "x-content-type-options": "nosniff",
        "cache-control": "no-store, no-transform",
      });
      expect(headers.has("x-amz-meta-a")).toBe(false);
    }

    await put("hostile/a.pdf", SCRIPT, { "content-type": "text/html" });
    expect((await visit(`${path}a.pdf?view`)).headers.get("content-type")).toBe("application/pdf");

    const name = `"><img src=x>\u202e.txt`;
    await put(`hostile/${name}`, SCRIPT);
    for (const target of [path, path + encodeURIComponent(name)]) {
      const { text, headers } = await visit(target, BROWSER);
      expect(text).toContain("&lt;img src=x&gt;⟨U+202E⟩.txt");
      expect(text).not.toMatch(/<script|<img/);
      expect(headers.get("content-security-policy")).toStartWith("default-src 'none';");
    }
  });

  test("a link ends with its key, with its maker's rights, and with its bucket", async () => {
    const setRights = (resource: string, Condition?: object) => {
      const Statement = [{ Effect: "Allow", Action: ["s3:*"], Resource: [`arn:aws:s3:::${resource}`], Condition }];
      return root.call("PUT", "add-canned-policy", { query: "name=ann", plain: { Version: "2012-10-17", Statement } });
    };
    const setStatus = (status: string) =>
      root.call("PUT", "set-user-status", { query: `accessKey=ann&status=${status}` });
    const addAnn = () =>
      root.call("PUT", "add-user", { query: "accessKey=ann", sealed: { secretKey: "ann-secret", policy: "ann" } });
    await setRights("files/*");
    await addAnn();
    const ann = new AdminClient(s3, "ann", "ann-secret");

    const revoked = await share("secret", ann);
    const { path } = await share("secret", ann);
    expect((await visit(revoked.path)).status).toBe(200);
    await ann.call("DELETE", "delete-service-account", { query: `accessKey=${revoked.accessKey}` });
    await expectEnded(revoked.path);

    // Anyone may choose the name of an access key, but that does not bring the link back.
    const expiration = new Date(Date.now() + 3_600_000).toISOString();
    const sealed = { accessKey: revoked.accessKey, secretKey: "any-secret", name: "link-abcd1234", expiration };
    expect((await ann.call("PUT", "add-service-account", { sealed })).status).toBe(200);
    await expectEnded(revoked.path);

    await setRights("files/ab/*");
    await expectEnded(path);
    await setRights("files/*", { StringEquals: { "s3:authType": "REST-HEADER" } });
    await expectEnded(path);
    await setRights("files/*");
    await setStatus("disabled");
    await expectEnded(path);
    await setStatus("enabled");
    expect((await visit(path)).status).toBe(200);
    await root.call("DELETE", "remove-user", { query: "accessKey=ann" });
    await addAnn();
    await expectEnded(path);

    await s3.call("PUT", "/again");
    const ofBucket = await share("", root, "again");
    expect((await visit(ofBucket.path)).text).toContain("This folder is empty.");
    await s3.call("DELETE", "/again");
    await s3.call("PUT", "/again");
    await put("new", "of the next owner", {}, "again");
    await expectEnded(`${ofBucket.path}new`);
  });

  test("the key of one link cannot make a key that brings back another", async () => {
    const ended = await share("secret");
    await root.call("DELETE", "delete-service-account", { query: `accessKey=${ended.accessKey}` });

    const { accessKey } = await share("ab/other");
    const widened = { newSecretKey: "known-secret", newPolicy: {} };
    await root.call("POST", "update-service-account", { query: `accessKey=${accessKey}`, sealed: widened });

    const expiration = new Date(Date.now() + 3_600_000).toISOString();
    const sealed = { accessKey: ended.accessKey, secretKey: "any-secret", name: "link-abcd1234", expiration };
    const linkKey = new AdminClient(s3, accessKey, "known-secret");
    expect((await linkKey.call("PUT", "add-service-account", { sealed })).status).toBe(200);
    await expectEnded(ended.path);
  });

  test("at another site, a link ends with the generation of its bucket, and when the sites part", () => {
    const link = { deploymentId: "one", bucketCreated: "1", bucketGeneration: 2 } as ShortLink;
    const worksAt = (generation: number, hasSites: boolean) => {
      const bucket = { createdNs: 5n, metadata: withGeneration(newBucketMetadata("b", 5n), generation) };
      return isSharedBucket(bucket, link, { deploymentId: "two", hasSites: () => hasSites });
    };
    expect([worksAt(2, true), worksAt(3, true), worksAt(2, false)]).toEqual([true, false, false]);
  });

  test("visits and guesses are audited, and nothing that is recorded or listed opens the link", async () => {
    const { path, id, accessKey } = await share("ab/other");
    const repeating = { referer: `http://host${path}`, "x-original-uri": path, "user-agent": "visitor" };
    await visit(path, repeating);
    await visit(path, repeating, "PUT");
    await visit(`/${path}`, { referer: `http://mail/out?to=${encodeURIComponent(path)}`, "user-agent": "mangler" });
    await expectEnded(`/-/s/${accessKey}/other`);

    const { entry } = await audit.find((one) => one.accessKey === accessKey);
    expect(entry).toMatchObject({
      api: { name: "GetObject", bucket: "files", object: "ab/other", statusCode: 200 },
      parentUser: "wire-admin",
      userAgent: "visitor",
    });
    for (const key of [accessKey, accessKeyOfLink(accessKey)])
      await audit.find(({ api, requestPath }) => api.name === "SharedLink" && requestPath === `/-/s/${key}`);

    await audit.find(({ userAgent }) => userAgent === "mangler");

    const info = await root.call("GET", "info-service-account", { query: `accessKey=${accessKey}` });
    expect(JSON.stringify([audit.received, info.json])).not.toContain(id);
  });

  if (IS_LONG)
    test("a link survives a restart under another name of root", async () => {
      const { path } = await share("secret");
      await s3.restart(undefined, { SHERD_ROOT_USER: "keeper", SHERD_ROOT_PASSWORD: "another-secret" });
      expect((await visit(path)).text).toBe("content of secret");
      await s3.restart();
    });
}
