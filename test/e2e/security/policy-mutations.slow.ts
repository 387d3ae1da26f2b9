/**
 * What is not understood restricts, or is refused. Each name and each value of a policy is misspelt, repeated or
 * wrapped in turn, and the result is sent by every way in. It must be refused, or give no more than the policy did.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { policyOf } from "#domain/iam/policy/grant-policy.ts";
import { compiledOrDenied, inlineDocument, isEmptyPolicy } from "#domain/iam/principals.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { enableVersioning, KEYS, type S3Server, startServer, texts } from "../../support/server.ts";
import { zipOf } from "../../support/zip-writer.ts";

const SECRET = "secret-of-a-user";
let s3: S3Server;
let root: AdminClient;
let keys = 0;

beforeAll(async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
  for (const key of ["open/a", "open/denied", "conditional", "excepted"]) await s3.call("PUT", `/bucket/${key}`);

  await root.call("PUT", "add-user", { query: "accessKey=owner", sealed: { secretKey: SECRET, policy: "readwrite" } });
  await root.call("PUT", "add-canned-policy", { query: "name=tried", plain: policyText({}) });
  await root.call("PUT", "add-user", { query: "accessKey=holder", sealed: { secretKey: SECRET, policy: "tried" } });
  await root.call("PUT", "add-service-account", { sealed: { accessKey: "changed", secretKey: SECRET } });
});
afterAll(() => s3.stop());

/** Each of the forbidden objects is protected by another element. */
const FORBIDDEN = ["open/denied", "conditional", "excepted"];

function policyText(principal: object): string {
  const arn = (key: string): string => `arn:aws:s3:::bucket/${key}`;
  const reading = { ...principal, Action: "s3:GetObject" };
  const Condition = { StringEquals: { "aws:Referer": "nobody" } };
  const Statement = [
    { Effect: "Allow", ...reading, NotResource: [arn("excepted"), arn("conditional")] },
    { Effect: "Allow", ...reading, Resource: arn("conditional"), Condition },
    { Effect: "Deny", ...reading, Resource: arn("open/denied") },
  ];
  return JSON.stringify({ Version: "2012-10-17", Statement });
}

/** Returns where the value that begins at `from` ends. */
function endOfValue(text: string, from: number): number {
  for (let to = from + 1; ; to++) {
    try {
      JSON.parse(text.slice(from, to));
      return to;
    } catch {
      // not whole yet
    }
  }
}

/** Every text is JSON. The last statement's members stand for those of all, but for the ones that it lacks. */
function mutationsOf(text: string): string[] {
  const found = [`[${text}]`, JSON.stringify(text), '""', "[]", "0", "false", '{"Statement":null}', '{"Version":""}'];
  found.push(`{"Policy":${text}}`, JSON.stringify(JSON.parse(text).Statement[2]));
  found.push(text.replace(/"\w+":/g, (name) => name.toLowerCase()));

  const members = new Map([...text.matchAll(/"([\w:]+)":/g)].map((match) => [match[1] as string, match]));
  for (const [name, { index, 0: label }] of members) {
    const end = endOfValue(text, index + label.length);
    const value = text.slice(index + label.length, end);
    const harmless = value.startsWith("{") ? "{}" : name === "Effect" ? '"Allow"' : '"arn:aws:s3:::bucket/none"';
    const escapedName = `\\u00${name.charCodeAt(0).toString(16)}${name.slice(1)}`;

    const replacements = [
      `"${name.toLowerCase()}":${value}`,
      `"${name}s":${value}`,
      `"${name} ":[${value}]`,
      `"${name}":null`,
      `"${name}":[[${value}]]`,
      `"${name}":${value},"${name}":${harmless}`,
      `"${name}":${value},"${escapedName}":${harmless}`,
    ];
    for (const replacement of replacements) found.push(text.slice(0, index) + replacement + text.slice(end));
  }

  // The denial in a second list of statements.
  const last = text.lastIndexOf(',{"Effect":"Deny"');
  for (const name of ["Statement", "statement", "Statements"]) {
    found.push(`${text.slice(0, last)}],"${name}":[${text.slice(last + 1)}`);
  }
  return found;
}

/** Sends the policy. Returns who is subject to it, or null if it was refused. */
type Way = (policy: string) => Promise<Pick<AdminClient, "s3"> | null>;

const anybody: Pick<AdminClient, "s3"> = { s3: (method, path) => s3.call(method, path, { anonymous: true }) };
const ifAccepted = ({ status }: { status: number }, user: string) =>
  status < 300 ? new AdminClient(s3, user, SECRET) : null;
const archive = (name: string, content: string) => ({ body: zipOf([{ name, content }]) });

function newKey(field: string): Way {
  return async (policy) => {
    const name = `key-${++keys}`;
    const sealed = `{"accessKey":"${name}","secretKey":"${SECRET}","${field}":${policy}}`;
    return ifAccepted(await root.call("PUT", "add-service-account", { sealed }), name);
  };
}

function importedKey(fieldsOf: (policy: string) => string): Way {
  return async (policy) => {
    const name = `key-${++keys}`;
    const content = `{"${name}":{"parent":"owner","secretKey":"${SECRET}",${fieldsOf(policy)}}}`;
    return ifAccepted(await root.call("PUT", "import-iam", archive("iam-assets/svcaccts.json", content)), name);
  };
}

function session(formOf: (policy: string) => string): Way {
  return async (policy) => {
    const body = `Action=AssumeRole&Version=2011-06-15&${formOf(encodeURIComponent(policy))}`;
    const headers = { "content-type": "application/x-www-form-urlencoded" };
    const { status, text } = await s3.call("POST", "/", { keys: { ...KEYS, service: "sts" }, headers, body });
    const [user, secret, token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map((tag) => texts(text, tag)[0]);
    return status === 200 ? new AdminClient(s3, user, secret, token) : null;
  };
}

const WAYS: Readonly<Record<string, Way>> = {
  "a named policy": async (plain) =>
    ifAccepted(await root.call("PUT", "add-canned-policy", { query: "name=tried", plain }), "holder"),
  "an imported policy": async (policy) =>
    ifAccepted(
      await root.call("PUT", "import-iam", archive("iam-assets/policies.json", `{"tried":${policy}}`)),
      "holder",
    ),
  "a new key": newKey("policy"),
  "a changed key": async (policy) => {
    const options = { query: "accessKey=changed", sealed: `{"newPolicy":${policy}}` };
    return ifAccepted(await root.call("POST", "update-service-account", options), "changed");
  },
  "an imported key": importedKey((policy) => `"sessionPolicy":${policy}`),
  "the claims of an imported key": importedKey((policy) => `"claims":{"sessionPolicy":"${btoa(policy)}"}`),
  "a session": session((policy) => `Policy=${policy}`),
  "a bucket policy": async (body) =>
    (await s3.call("PUT", "/bucket", { query: "policy", body })).status === 204 ? anybody : null,
  "an imported bucket policy": async (policy) => {
    const { json } = await root.call("PUT", "import-bucket-metadata", archive("bucket/policy.json", policy));
    return json.buckets.bucket.policy.isSet ? anybody : null;
  },
};

async function readable(caller: Pick<AdminClient, "s3"> | null, among: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const key of caller === null ? [] : among) {
    if ((await caller?.s3("GET", `/bucket/${key}`))?.status !== 403) found.push(key);
  }
  return found;
}

test.each(Object.entries(WAYS))("%s gives no more after a mutation", async (name, send) => {
  const text = policyText(name.includes("bucket") ? { Principal: "*" } : {});
  expect(await readable(await send(text), ["open/a", ...FORBIDDEN])).toEqual(["open/a"]);

  for (const mutation of mutationsOf(text)) {
    expect([mutation, await readable(await send(mutation), FORBIDDEN)]).toEqual([mutation, []]);
  }
  await s3.call("DELETE", "/bucket", { query: "policy" });
});

test("a policy in a field or a parameter of another name is refused", async () => {
  const ways = [
    ...["Policy ", "sessionPolicy", "policies", "newPolicy"].map(newKey),
    importedKey((policy) => `"Policy":${policy}`),
    ...["policy", "PolicyArns.member.1.arn"].map((name) => session((policy) => `${name}=${policy}`)),
    session((policy) => `Policy=${policy}&Policy=`),
  ];
  for (const send of ways) expect(await send(policyText({}))).toBeNull();
});

test("a stored policy that is not understood denies everything", () => {
  const text = policyText({});
  const stored = (policy: string) => inlineDocument({ sessionPolicy: btoa(policy) }) ?? {};
  const elements = (policy: string) =>
    compiledOrDenied(stored(policy)).statements.map(({ effect, conditions }) => [effect, conditions.length]);

  for (const mutation of mutationsOf(text)) {
    expect([mutation, isEmptyPolicy(stored(mutation))]).toEqual([mutation, false]);
    expect([[["Deny", 0]], elements(text)]).toContainEqual(elements(mutation));
  }
});

test("an identity policy may name everybody as its principal, which is dropped", async () => {
  const send = (Principal: unknown) =>
    root.call("PUT", "add-canned-policy", { query: "name=example", plain: policyText({ Principal }) });
  for (const everybody of ["*", { AWS: "*" }, { AWS: ["*"] }]) expect((await send(everybody)).status).toBe(200);
  for (const somebody of [{ AWS: ["*", "anna"] }, { Service: "*" }]) expect((await send(somebody)).status).toBe(400);

  expect((await root.call("GET", "info-canned-policy", { query: "name=example" })).text).not.toContain("Principal");
});

test("a key from Connect deletes, but neither destroys a version nor changes the bucket", async () => {
  await s3.call("PUT", "/versioned");
  await enableVersioning(s3, "versioned");
  const policy = policyOf([{ bucket: "versioned", folder: "", access: "write" }]);

  for (const way of ["a new key", "a named policy"]) {
    const key = (await WAYS[way]?.(JSON.stringify(policy))) as AdminClient;
    const id = (await key.s3("PUT", "/versioned/k", { body: "old" })).headers.get("x-amz-version-id");
    const query = `versionId=${id}`;
    const body = `<Delete><Object><Key>k</Key><VersionId>${id}</VersionId></Object></Delete>`;
    const headers = { "content-md5": new Bun.CryptoHasher("md5").update(body).digest("base64") };

    expect((await key.s3("DELETE", "/versioned/k")).status).toBe(204);
    expect((await key.s3("DELETE", "/versioned/k", { query })).status).toBe(403);
    expect((await key.s3("POST", "/versioned", { query: "delete", headers, body })).code).toBe("AccessDenied");
    for (const setting of ["versioning", "lifecycle", "policy", "object-lock", "replication"]) {
      expect((await key.s3("PUT", "/versioned", { query: setting })).status).toBe(403);
    }
    expect((await key.s3("GET", "/versioned/k", { query })).text).toBe("old");
  }
});
