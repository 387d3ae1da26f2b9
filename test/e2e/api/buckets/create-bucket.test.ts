/** CreateBucket over HTTP. Source: docs/reference/s3.md §1.3, §1.6. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { KEYS, type S3Server, startServer, texts } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
});
afterAll(() => s3.stop());

test("the response for a new bucket has its location and an empty body", async () => {
  const answer = await s3.call("PUT", "/new-bucket");
  expect([answer.status, answer.headers.get("location"), answer.text]).toEqual([200, "/new-bucket", ""]);
  expect(answer.headers.get("content-length")).toBe("0");
});

test("a bucket that exists is a conflict, unless the client insists", async () => {
  await s3.call("PUT", "/twice");
  const again = await s3.call("PUT", "/twice");
  expect({ status: again.status, code: again.code }).toEqual({ status: 409, code: "BucketAlreadyOwnedByYou" });
  expect((await s3.call("PUT", "/twice", { headers: { "x-minio-force-create": "true" } })).status).toBe(200);
});

test("in us-east-1 an owner may create a bucket again, as on AWS, and it stays as it is [slow]", async () => {
  const east = await startServer({ SHERD_REGION: "us-east-1" });
  try {
    await east.call("PUT", "/twice");
    await east.call("PUT", "/twice/k", { body: "kept" });
    expect((await east.call("PUT", "/twice")).status).toBe(200);
    expect((await east.call("GET", "/twice/k")).text).toBe("kept");
    const locked = { "x-amz-bucket-object-lock-enabled": "true" };
    expect((await east.call("PUT", "/twice", { headers: locked })).code).toBe("BucketAlreadyOwnedByYou");
    const body = "<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value/></Tag></Tags></CreateBucketConfiguration>";
    expect((await east.call("PUT", "/twice", { body })).code).toBe("BucketAlreadyOwnedByYou");
  } finally {
    await east.stop();
  }
});

test("a bucket is created with the tags that the document names, or not at all", async () => {
  const create = (bucket: string, tags: readonly (readonly [string, string])[]) => {
    const inner = tags.map(([k, v]) => `<Tag><Key>${k}</Key><Value>${v}</Value></Tag>`).join("");
    const body = `<CreateBucketConfiguration><Tags>${inner}</Tags></CreateBucketConfiguration>`;
    return s3.call("PUT", `/${bucket}`, { body });
  };
  expect((await create("tagged", [["team", "a"]])).status).toBe(200);
  const read = (await s3.call("GET", "/tagged", { query: "tagging" })).text;
  expect([texts(read, "Key"), texts(read, "Value")]).toEqual([["team"], ["a"]]);
  const many = Array.from({ length: 51 }, (_, i) => [`k${i}`, "v"] as const);
  for (const [tags, code] of [
    [[["a!", "v"]], "InvalidTag"],
    [[["k", "v".repeat(257)]], "InvalidTag"],
    [
      [
        ["k", "1"],
        ["k", "2"],
      ],
      "InvalidTag",
    ],
    [many, "BadRequest"],
  ] as const)
    expect((await create("badly-tagged", tags)).code).toBe(code);
  expect((await s3.call("HEAD", "/badly-tagged")).status).toBe(404);
});

test("of many concurrent requests for one bucket exactly one succeeds", async () => {
  const answers = await Promise.all(Array.from({ length: 6 }, () => s3.call("PUT", "/raced")));
  expect(answers.map((a) => a.status).sort()).toEqual([200, 409, 409, 409, 409, 409]);
});

test("invalid bucket names are refused", async () => {
  const names = [
    "ab",
    "UPPER",
    "under_score",
    "-a-",
    "a..b",
    "a.-b",
    "192.168.1.1",
    "a".repeat(64),
    "a%00b",
    "sp%20ce",
  ];
  for (const name of names) {
    const answer = await s3.call("PUT", `/${name}`);
    expect({ name, status: answer.status, code: answer.code }).toEqual({
      name,
      status: 400,
      code: "InvalidBucketName",
    });
  }
  for (const name of ["minio", ".minio.sys"]) expect((await s3.call("PUT", `/${name}`)).code).toBe("AllAccessDisabled");
  for (const name of ["abc", "a".repeat(63), "0-9.z"]) expect((await s3.call("PUT", `/${name}`)).status).toBe(200);
});

test("a server without a region accepts any location, and malformed XML is refused", async () => {
  const body = (inner: string): string => `<CreateBucketConfiguration>${inner}</CreateBucketConfiguration>`;
  expect(
    (await s3.call("PUT", "/placed", { body: body("<LocationConstraint>eu-west-1</LocationConstraint>") })).status,
  ).toBe(200);
  for (const bad of ["<x/>", "<CreateBucketConfiguration>", "{}"]) {
    const answer = await s3.call("PUT", "/misplaced", { body: bad });
    expect({ status: answer.status, code: answer.code }).toEqual({ status: 400, code: "MalformedXML" });
  }
  expect((await s3.call("HEAD", "/misplaced")).status).toBe(404);
});

const inRegion = (region: string) => ({
  body: `<CreateBucketConfiguration><LocationConstraint>${region}</LocationConstraint></CreateBucketConfiguration>`,
});

test("without a region any location constraint is taken, also us-east-1, as on MinIO", async () => {
  expect((await s3.call("PUT", "/first-region", inRegion("us-east-1"))).status).toBe(200);
  expect((await s3.call("PUT", "/any-region", inRegion("eu-west-1"))).status).toBe(200);
  expect((await s3.call("HEAD", "/any-region")).headers.get("x-amz-bucket-region")).toBe("us-east-1");
});

test("a server with a region accepts only that location constraint [slow]", async () => {
  const placed = await startServer({ MINIO_SITE_REGION: "eu-west-1" });
  try {
    const keys = { ...KEYS, region: "eu-west-1" };
    for (const region of ["us-east-1", "eu-west-2"])
      expect((await placed.call("PUT", "/elsewhere", { keys, ...inRegion(region) })).code).toBe(
        "IllegalLocationConstraintException",
      );
    expect((await placed.call("PUT", "/here", { keys })).headers.get("x-amz-bucket-region")).toBe("eu-west-1");
    for (const [i, region] of ["eu-west-1", "EU"].entries())
      expect((await placed.call("PUT", `/named-${i}`, { keys, ...inRegion(region) })).status).toBe(200);
    const listed = (query: string) => placed.call("GET", "/", { keys, query });
    const all = (await listed("max-buckets=2")).text;
    expect([texts(all, "BucketRegion"), texts(all, "BucketArn")]).toEqual([
      ["eu-west-1", "eu-west-1"],
      ["arn:aws:s3:::here", "arn:aws:s3:::named-0"],
    ]);
    expect(texts((await listed("bucket-region=eu-west-1")).text, "Name")).toEqual(["here", "named-0", "named-1"]);
    expect(texts((await listed("bucket-region=us-east-1")).text, "Name")).toEqual([]);
  } finally {
    await placed.stop();
  }
});
