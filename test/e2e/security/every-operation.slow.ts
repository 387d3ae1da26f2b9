/**
 * Every operation in the tables gets hostile input, and no turn of the event loop may exceed a step limit, so that no
 * other request waits for long. Steps are counted (`count-steps.ts`), nothing is timed. A new row of a table is covered
 * automatically.
 */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import { ADMIN_OPERATIONS, KMS_OPERATIONS } from "#api/admin/operations.ts";
import { OPERATIONS } from "#api/s3/operations.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { type Answer, KEYS, ONE_PROCESS, type Options, type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { zipOf } from "../../support/zip-writer.ts";

/** Some tens of milliseconds of a warm engine. */
const STEPS_MAX = 500_000;

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({
    ...ONE_PROCESS, // steps are counted for one event loop
    BOUND: String(STEPS_MAX),
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "count-steps.ts")}`,
  });
  const { headers } = await s3.call("PUT", "/bucket");
  if (!(Number(headers.get("x-steps")) > 0)) throw new Error("the server does not count its steps");
  await s3.call("PUT", "/bucket/k", { body: "a,b\n" });
});
afterAll(() => s3.stop());

type Ask = (more: Options) => Promise<Answer>;
/** The requests that took too many steps. */
async function longTurns(asked: readonly (readonly [what: string, more: Options])[], ask: Ask): Promise<string[]> {
  const found: string[] = [];
  for (const [what, more] of asked) {
    const { headers, status } = await ask(more);
    let steps = Number(headers.get("x-steps") ?? 0); // a head that is too long is refused before there is a request
    // Work left by an earlier request may fall into the same turn. A request that is slow by itself is slow again on a
    // retry.
    if (steps >= STEPS_MAX) steps = Math.min(steps, Number((await ask(more)).headers.get("x-steps") ?? 0));
    if (steps >= STEPS_MAX) found.push(`${what}: ${steps} steps, in ${headers.get("x-steps-at")}`);
    if (status >= 500 && status !== 501) found.push(`${what}: ${status}`);
  }
  return found;
}

const many = (count: number, of: (i: number) => string, between = ""): string =>
  Array.from({ length: count }, (_, i) => of(i)).join(between);
const GLOB = "*a".repeat(500);
const NAMES =
  "prefix delimiter marker start-after continuation-token key-marker version-id-marker versionId encoding-type max-keys " +
  "accessKey name policyName userOrGroup group bucket action type key count subSys status user policy key-id pattern";

const LONG_QUERY = NAMES.split(" ")
  .map((name) => `${name}=${encodeURIComponent(GLOB)}`)
  .join("&");
const LISTS = {
  range: `bytes=${many(400, () => "0-1", ",")}`,
  "if-none-match": many(400, () => '"a"', ","),
  "x-amz-tagging": many(400, (i) => `${i}=a`, "&"),
  origin: `http://${"a".repeat(1000)}`,
};
const HEADS: readonly (readonly [string, Options])[] = [
  ["long parameters and lists", { query: LONG_QUERY, headers: LISTS }],
  [
    "many parameters and headers",
    {
      query: many(6000, (i) => `a${i}=`, "&"),
      headers: Object.fromEntries(Array.from({ length: 400 }, (_, i) => [`x-amz-meta-${i}`, "a"])),
    },
  ],
];
const documents = (root: string): (readonly [string, Options])[] => [
  [`${root} of many elements`, { body: `<${root}>${"<a/>".repeat(59_000)}</${root}>` }],
  [`${root} in ${root}`, { body: `<${root}>`.repeat(5000) }],
  [`${root} of references`, { body: `<${root}>${"&lt;".repeat(60_000)}</${root}>` }],
];
const JSONS: readonly (readonly [string, string])[] = [
  ["wide JSON", `{"Version":"2012-10-17","Statement":[${many(20_000, () => '{"a":1}', ",")}]}`],
  ["deep JSON", "[".repeat(100_000)],
  ["JSON of globs", JSON.stringify({ Statement: [{ Effect: "Deny", Principal: "*", Action: GLOB, Resource: GLOB }] })],
];
const sent = (body: string): Options => ({ body });

/** One for each handler. */
const byHandler = <T extends { readonly run: unknown; readonly method: string }>(rows: readonly T[]): T[] => [
  ...new Map(rows.map((row) => [row.run, row])).values(),
];
const takesBody = (method: string): boolean => method === "PUT" || method === "POST";

const PATHS = { service: "/", bucket: "/bucket", object: "/bucket/k" } as const;

test.each(byHandler(OPERATIONS).map((row) => [row.name, row] as const))("%s", async (_, operation) => {
  const { method, target, header, query: keys } = operation;
  const own = keys.map((key) => (key.includes("=") ? key : `${key}=${key === "partNumber" ? "1" : ""}`)).join("&");
  const needed: Record<string, string> = header === null ? {} : { [header]: "/bucket/k" };
  const ask: Ask = (more) =>
    s3.call(method, PATHS[target], {
      ...more,
      query: [own, more.query ?? ""].filter((part) => part !== "").join("&"),
      headers: { ...needed, ...more.headers },
    });
  const asked = [...HEADS];
  if (takesBody(method)) {
    const root = /root must be (\w+)/.exec((await ask(sent("<a/>"))).text)?.[1] ?? "a";
    asked.push(...documents(root), ...JSONS.map(([what, body]) => [what, sent(body)] as const));
  }
  expect(await longTurns(asked, ask)).toEqual([]);
});

/** Their responses never end. */
const STREAMS = ["log", "metrics"];
const ADMIN_ROWS = [
  ...byHandler(ADMIN_OPERATIONS.filter(({ path }) => !STREAMS.includes(path.join()))).map(
    (row) => [`admin/v3/${row.path.join("/")}`, row.method] as const,
  ),
  ...byHandler(KMS_OPERATIONS).map((row) => [`kms/v1/${row.path.join("/")}`, row.method] as const),
];

test.each(ADMIN_ROWS)("%s %s", async (path, method) => {
  const names = path.replaceAll("*", "a".repeat(2000));
  const ask: Ask = (more) => {
    const headers = { ...more.headers, "x-sherd-envelope": "2" }; // Argon2 would take 0.1 s for each response
    return s3.call(method, `/minio/${names}`, { ...more, keys: { ...KEYS, region: "" }, headers });
  };
  if (!takesBody(method)) {
    expect(await longTurns(HEADS.slice(0, 1), ask)).toEqual([]);
    return;
  }
  expect(await longTurns([...HEADS, ...JSONS.map(([what, body]) => [what, sent(body)] as const)], ask)).toEqual([]);
  const admin = new AdminClient(s3);
  const seal: Ask = (more) => admin.call(method, names.slice("admin/v3/".length), { sealed: more.body });
  const short = `{"policy":[${many(20_000, () => '"*a"', ",")}]}`;
  if (path.startsWith("admin")) expect(await longTurns([["sealed", sent(short)]], seal)).toEqual([]);
});

test.each(["AssumeRole", "AssumeRoleWithWebIdentity", "AssumeRoleWithLDAPIdentity", "AssumeRoleWithCertificate", "a"])(
  "%s",
  async (action) => {
    const ask: Ask = (more) =>
      s3.call("POST", "/", {
        ...more,
        keys: { ...KEYS, service: "sts" },
        headers: { "content-type": "application/x-www-form-urlencoded" },
        body: `Action=${action}&Version=2011-06-15&${more.body as string}`,
      });
    const token = `${"a".repeat(300_000)}.${"b".repeat(300_000)}.c`;
    const asked = [
      ["many fields", many(100_000, (i) => `a${i}=`, "&")],
      ["a long token", `WebIdentityToken=${token}&LDAPUsername=${"*(".repeat(10_000)}&LDAPPassword=a`],
      ...JSONS.map(([what, body]) => [what, `Policy=${encodeURIComponent(body).slice(0, 900_000)}`] as const),
    ].map(([what, body]) => [what as string, sent(body as string)] as const);
    expect(await longTurns(asked, ask)).toEqual([]);
  },
);

test("a wrong signature, for which an access key is enough", async () => {
  const date = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
  const signed = (names: string): string =>
    `X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${KEYS.user}/${date.slice(0, 8)}/us-east-1/s3/aws4_request` +
    `&X-Amz-Date=${date}&X-Amz-Expires=600&X-Amz-Signature=x&X-Amz-SignedHeaders=host;${names}`;
  const absent = signed(many(1000, (i) => `${1000 + i}`, ";"));
  const asked = [
    ["signed headers that may be among many parameters", { query: `${absent}&${many(5000, () => "aaaa", "&")}` }],
    ["a value that has to be encoded", { query: `${signed("a")}&a=${"!".repeat(60_000)}` }],
  ] as const;
  const ask: Ask = async (more) => {
    const answer = await s3.call("GET", "/bucket", { ...more, anonymous: true });
    expect([answer.code, answer.body.length < 300_000]).toEqual(["SignatureDoesNotMatch", true]);
    return answer;
  };
  expect(await longTurns(asked, ask)).toEqual([]);
});

const element = (name: string, content: string): string => `<${name}>${content}</${name}>`;
const select = (expression: string): string =>
  element(
    "SelectObjectContentRequest",
    element("Expression", expression) +
      "<ExpressionType>SQL</ExpressionType><InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization>",
  );
const EXTRACT = { "x-amz-meta-snowball-auto-extract": "true" };
const ANYBODY = { Effect: "Allow", Principal: "*", Action: "s3:*", Resource: "arn:aws:s3:::bucket/*" };
const DENIED = many(200, () => `arn:aws:s3:::bucket/${"*a".repeat(30)}b`, " ").split(" ");

/** Valid requests of the maximum size, which must be spread over many turns. */
test("long operations yield to other requests", async () => {
  const zip = zipOf(Array.from({ length: 60_000 }, (_, i) => ({ name: `${i}`, method: 0 })));
  const policy = { Version: "2012-10-17", Statement: [ANYBODY, { ...ANYBODY, Effect: "Deny", Resource: DENIED }] };
  const rule = (i: number): string =>
    `<Rule><ID>${i}</ID><Filter><Prefix>${i}</Prefix></Filter><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>`;
  const part = (i: number): string =>
    `<Part><PartNumber>${i + 1}</PartNumber><ETag>&quot;${"a".repeat(32)}&quot;</ETag></Part>`;
  const long: readonly (readonly [string, string, string, Options, number])[] = [
    ["an archive of many members", "PUT", "a.zip", { body: zip }, 200],
    ["names of an archive", "GET", "?list-type=2&prefix=a.zip/", { headers: { "x-minio-extract": "true" } }, 200],
    ["a member of an archive", "GET", "a.zip/59999", { headers: { "x-minio-extract": "true" } }, 200],
    ["a record of many letters", "PUT", "csv", { body: `${"a0".repeat(450_000)}\n` }, 200],
    [
      "a search in it",
      "POST",
      "csv?select&select-type=2",
      { body: select("select _1 from s3object s where s._1 like '%a0_b'") },
      200,
    ],
    [
      "many searches in it",
      "POST",
      "csv?select&select-type=2",
      { body: select(`select _1 from s3object s where ${many(60, () => "s._1 like '%a0_b'", " or ")}`) },
      400,
    ],
    ["many parts", "POST", "k?uploadId=x", { body: element("CompleteMultipartUpload", many(10_000, part)) }, 404],
    ["many rules", "PUT", "?lifecycle", { body: element("LifecycleConfiguration", many(1000, rule)) }, 200],
    ["an object under many rules", "PUT", "999", { body: "x" }, 200],
    [
      "many small files",
      "PUT",
      "a.tar",
      { headers: EXTRACT, body: tarOf(Array.from({ length: 100 }, (_, i) => ({ name: `tar/${i}` }))) },
      200,
    ],
    ["many patterns", "PUT", "?policy", { body: JSON.stringify(policy) }, 204],
    [
      "many keys under them",
      "POST",
      "?delete",
      {
        anonymous: true,
        body: element(
          "Delete",
          many(IS_LONG ? 1000 : 200, (i) => `<Object><Key>${"a".repeat(1000)}${i}</Key></Object>`),
        ),
      },
      200,
    ],
  ];
  const found: string[] = [];
  for (const [what, method, path, options, expected] of long) {
    const [key, query] = path.split("?") as [string, string?];
    const ask: Ask = async (more) => {
      const answer = await s3.call(method, `/bucket${key === "" ? "" : `/${key}`}`, {
        ...more,
        ...(query === undefined ? {} : { query }),
      });
      if (answer.status !== expected) found.push(`${what}: ${answer.status} ${answer.text.slice(0, 200)}`);
      return answer;
    };
    found.push(...(await longTurns([[what, options]], ask)));
  }
  expect(found).toEqual([]);
});
