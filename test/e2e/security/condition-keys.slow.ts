/** Every condition key that a new policy may use can change a decision, and a proxy never stands in for its client. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { SIGNED_HOST } from "#api/console/protocol.ts";
import { ACCOUNT_NUMBER } from "#domain/iam/policy/account.ts";
import { CONDITION_KEY_PREFIXES, CONDITION_KEYS } from "#domain/iam/policy/policy-lint.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { type LdapServer, startLdapServer } from "../../support/ldap-server.ts";
import {
  type Answer,
  completeDocument,
  md5,
  type Options,
  requestOf,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { exchange } from "../api/raw-http.ts";

type Headers = Record<string, string>;
type Request = () => Promise<{ readonly status: number }>;

const secretKey = "secret-of-a-user";
const ALICE = "uid=alice,ou=people,dc=example";
const STAFF = "cn=staff,ou=groups,dc=example";
const ALLOW = { Effect: "Allow", Action: ["s3:*", "admin:*", "sts:*"], Resource: "*" };
const denyIf = (Condition: object) => ({ ...ALLOW, Effect: "Deny", Condition });
const inDays = (days: number): string => new Date(Date.now() + days * 86_400_000).toISOString();

const signing = await generateKeyPair("ES256");
const jwk = { ...(await exportJWK(signing.publicKey)), kid: "key", alg: "ES256" };
const provider = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch: ({ url }) => Response.json({ issuer: new URL(url).origin, jwks_uri: url, keys: [jwk] }),
});

let s3: S3Server;
let ldap: LdapServer;
let root: AdminClient;
let anna: AdminClient;
let ofOpenId: AdminClient;
let ofLdap: AdminClient;

beforeAll(async () => {
  ldap = await startLdapServer([
    { dn: ALICE, password: secretKey, attributes: { uid: ["alice"] } },
    { dn: STAFF, password: null, attributes: { member: [ALICE] } },
  ]);
  s3 = await startServer({
    MINIO_BROWSER: "on",
    MINIO_REGION: "us-east-1",
    MINIO_IDENTITY_OPENID_CONFIG_URL: provider.url.href,
    MINIO_IDENTITY_OPENID_CLIENT_ID: "tests",
    MINIO_IDENTITY_LDAP_SERVER_ADDR: ldap.address,
    MINIO_IDENTITY_LDAP_SERVER_INSECURE: "on",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: ALICE,
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: secretKey,
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: "ou=people,dc=example",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: "(uid=%s)",
    MINIO_IDENTITY_LDAP_GROUP_SEARCH_BASE_DN: "ou=groups,dc=example",
    MINIO_IDENTITY_LDAP_GROUP_SEARCH_FILTER: "(member=%d)",
  });
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  await s3.call("PUT", "/bucket/key", { headers: { "x-amz-tagging": "Team=red" } });

  await setPolicy(ALLOW);
  await root.call("PUT", "add-user", { query: "accessKey=anna", sealed: { secretKey, policy: "tried" } });
  await root.call("POST", "idp/ldap/policy/attach", { sealed: { policies: ["tried"], user: ALICE } });
  anna = new AdminClient(s3, "anna", secretKey);
  ofOpenId = sessionOf(await signInWithOpenId());
  ofLdap = sessionOf(
    await sts(`AssumeRoleWithLDAPIdentity&LDAPUsername=alice&LDAPPassword=${secretKey}`, { anonymous: true }),
  );
});
afterAll(async () => {
  await s3.stop();
  await ldap.stop();
  await provider.stop(true);
});

async function setPolicy(...Statement: object[]): Promise<number> {
  const plain = { Version: "2012-10-17", Statement };
  return (await root.call("PUT", "add-canned-policy", { query: "name=tried", plain })).status;
}

function sts(action: string, options: Options = {}): Promise<Answer> {
  return anna.s3("POST", "/", { ...options, query: `Version=2011-06-15&Action=${action}` });
}

async function signInWithOpenId(headers: Headers = {}): Promise<Answer> {
  const claims = { sub: "olga", iss: provider.url.origin, aud: "tests", policy: "tried", tenantId: "red" };
  const token = new SignJWT(claims).setProtectedHeader({ alg: "ES256", kid: "key" }).setExpirationTime("1h");
  return await sts(`AssumeRoleWithWebIdentity&WebIdentityToken=${await token.sign(signing.privateKey)}`, {
    anonymous: true,
    headers,
  });
}

function sessionOf({ status, text }: Answer): AdminClient {
  expect(status).toBe(200);
  const [user, secret, token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map((tag) => texts(text, tag)[0]);
  return new AdminClient(s3, user, secret, token);
}

const UNTIL = inDays(1.5);
const read: Request = () => anna.s3("GET", "/bucket/key", { headers: { referer: "page", "user-agent": "tool" } });
const readByOpenId: Request = () => ofOpenId.s3("GET", "/bucket/key");
const readByLdap: Request = () => ofLdap.s3("GET", "/bucket/key");
const list: Request = () => anna.s3("GET", "/bucket", { query: "prefix=p&delimiter=d&max-keys=7" });
const write =
  (headers: Headers): Request =>
  () =>
    anna.s3("PUT", "/bucket/new", { headers });
const lock = write({ "x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": UNTIL });

/** For each key, a request and a pattern for the value that AWS or MinIO gives to the key. */
const SAMPLES: Readonly<Record<string, readonly [Request, string]>> = {
  "aws:CurrentTime": [read, "20*Z"],
  "aws:EpochTime": [read, "??????????"],
  "aws:FederatedProvider": [readByOpenId, `arn:aws:iam::${ACCOUNT_NUMBER}:oidc-provider/${provider.url.host}`],
  "aws:groups": [readByLdap, STAFF],
  "aws:MultiFactorAuthPresent": [readByLdap, "false"],
  "aws:PrincipalAccount": [read, ACCOUNT_NUMBER],
  "aws:PrincipalArn": [read, `arn:aws:iam::${ACCOUNT_NUMBER}:user/anna`],
  "aws:principalarn": [read, "arn:aws:iam:::user/anna"],
  "aws:PrincipalIsAWSService": [read, "false"],
  "aws:PrincipalType": [read, "User"],
  "aws:Referer": [read, "page"],
  "aws:RequestedRegion": [read, "us-east-1"],
  "aws:ResourceAccount": [read, ACCOUNT_NUMBER],
  "aws:SecureTransport": [read, "false"],
  "aws:SourceIp": [read, "127.0.0.1"],
  "aws:TokenIssueTime": [readByLdap, "20*Z"],
  "aws:UserAgent": [read, "tool"],
  "aws:userid": [read, "anna"],
  "aws:username": [read, "anna"],
  "aws:ViaAWSService": [read, "false"],
  "jwt:sub": [signInWithOpenId, "olga"],
  "jwt:tenantId": [readByOpenId, "red"],
  "ldap:groups": [readByLdap, STAFF],
  "ldap:user": [readByLdap, ALICE],
  "ldap:username": [readByLdap, "alice"],
  "s3:authType": [read, "REST-HEADER"],
  "s3:delimiter": [list, "d"],
  "s3:ExistingObjectTag/Team": [read, "red"],
  "s3:if-match": [write({ "if-match": "etag" }), "etag"],
  "s3:if-none-match": [write({ "if-none-match": "*" }), "?"],
  "s3:LocationConstraint": [() => anna.s3("PUT", "/other"), "us-east-1"],
  "s3:max-keys": [list, "7"],
  "s3:object-lock-legal-hold": [write({ "x-amz-object-lock-legal-hold": "ON" }), "ON"],
  "s3:object-lock-mode": [lock, "GOVERNANCE"],
  "s3:object-lock-remaining-retention-days": [lock, "2"],
  "s3:object-lock-retain-until-date": [lock, UNTIL],
  "s3:ObjectCreationOperation": [write({}), "true"],
  "s3:prefix": [list, "p"],
  "s3:RequestObjectTag/Team": [write({ "x-amz-tagging": "Team=blue" }), "blue"],
  "s3:RequestObjectTagKeys": [write({ "x-amz-tagging": "Team=blue" }), "Team"],
  "s3:ResourceAccount": [read, ACCOUNT_NUMBER],
  "s3:signatureAge": [read, "?*"],
  "s3:signatureversion": [read, "AWS4-HMAC-SHA256"],
  "s3:versionid": [() => anna.s3("DELETE", "/bucket/key", { query: "versionId=null" }), "null"],
  "s3:x-amz-acl": [write({ "x-amz-acl": "private" }), "private"],
  "sts:DurationSeconds": [() => sts("AssumeRole&DurationSeconds=900"), "900"],
  "svc:DurationSeconds": [
    () => anna.call("PUT", "add-service-account", { sealed: { expiration: inDays(1) } }),
    "8????",
  ],
};

test("every accepted key has a sample, except the key that needs TLS", () => {
  const sampled = Object.keys(SAMPLES).map((key) => key.toLowerCase());
  expect([...CONDITION_KEYS].filter((key) => !sampled.includes(key))).toEqual(["s3:tlsversion"]);
  expect(CONDITION_KEY_PREFIXES.filter((prefix) => !sampled.some((key) => key.startsWith(prefix)))).toEqual([]);
});

test.each(Object.entries(SAMPLES))("%s changes a decision", async (key, [request, value]) => {
  expect(await setPolicy(ALLOW, denyIf({ StringLike: { [key]: value } }))).toBe(200);
  expect((await request()).status).toBe(403);

  await setPolicy(ALLOW, denyIf({ StringLike: { [key]: "another value" } }));
  expect((await request()).status).not.toBe(403);
});

test("s3:TlsVersion and aws:SecureTransport describe the client's connection, and not a proxy's", async () => {
  const cwd = `${s3.root}/tls`;
  mkdirSync(`${cwd}/certs`, { recursive: true });
  const newKey = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout certs/private.key";
  Bun.spawnSync(`openssl req -x509 ${newKey} -subj /CN=localhost -out certs/public.crt`.split(" "), { cwd });
  const server = await ServerProcess.start({ cwd, flags: ["--certs-dir", `${cwd}/certs`] });

  const statusIf = async (Condition: object, headers: Headers = {}): Promise<number> => {
    const Statement = { ...ALLOW, Principal: "*", Action: "s3:ListBucket", Condition };
    await server.client.call("PUT", "/bucket", { query: "policy=", body: JSON.stringify({ Statement }) });
    return (await fetch(server.client.urlOf("/bucket"), { headers, tls: { rejectUnauthorized: false } })).status;
  };

  try {
    await server.client.put("/bucket", "");
    expect(await statusIf({ NumericEquals: { "s3:TlsVersion": 1.3 } })).toBe(200);
    expect(await statusIf({ NumericEquals: { "s3:TlsVersion": 1.2 } })).toBe(403);
    expect(await statusIf({ NumericEquals: { "s3:TlsVersion": 1.3 } }, { "x-forwarded-proto": "https" })).toBe(403);
    expect(await statusIf({ Bool: { "aws:SecureTransport": true } }, { "x-forwarded-proto": "https" })).toBe(200);
    expect(await statusIf({ Bool: { "aws:SecureTransport": true } }, { "x-forwarded-proto": "http" })).toBe(403);
  } finally {
    await server.kill();
  }
});

test.each(["aws:SourceVpce", "aws:PrincipalTag/team", "aws:SourceIp/8", "s3:ExistingObjectTag"])(
  "%s never has a value, and is refused",
  async (key) => {
    expect(await setPolicy(denyIf({ StringEquals: { [key]: "a" } }))).toBe(400);
  },
);

test("a write-once policy stops unconditional writes, but not the parts of an upload", async () => {
  await setPolicy(ALLOW, denyIf({ Null: { "s3:if-none-match": true }, Bool: { "s3:ObjectCreationOperation": true } }));
  const query = `uploadId=${texts((await anna.s3("POST", "/bucket/once", { query: "uploads" })).text, "UploadId")[0]}`;
  expect((await anna.s3("PUT", "/bucket/once", { query: `${query}&partNumber=1`, body: "a" })).status).toBe(200);

  const body = completeDocument([{ number: 1, etag: md5("a").toString("hex") }]);
  expect((await anna.s3("POST", "/bucket/once", { query, body })).status).toBe(403);
  expect((await anna.s3("POST", "/bucket/once", { query, body, headers: { "if-none-match": "*" } })).status).toBe(200);

  for (const headers of [{}, { "x-amz-copy-source": "/bucket/key" }, { "x-amz-write-offset-bytes": "1" }]) {
    expect((await anna.s3("PUT", "/bucket/once", { headers })).status).toBe(403);
  }
});

/** Returns a request for each way into the server that a proxy can forward. */
async function entrances(): Promise<Record<string, (headers: Headers) => ReturnType<Request>>> {
  const link = await anna.call("POST", "sherd/links", {
    plain: { bucket: "bucket", key: "key", expiration: inDays(1) },
  });
  const scraper = new SignJWT({ sub: "anna", iss: "prometheus" }).setProtectedHeader({ alg: "HS512" });
  const authorization = `Bearer ${await scraper.setExpirationTime("1h").sign(Buffer.from(secretKey))}`;
  const consolePort = Number(/console\W+http:[^\s"]+:(\d+)/.exec(await s3.logged(/listening/))?.[1]);

  return {
    s3: (headers) => anna.s3("GET", "/bucket/key", { headers }),
    admin: (headers) => anna.call("GET", "groups", { headers }),
    sts: (headers) => sts("AssumeRole", { headers }),
    openId: signInWithOpenId,
    link: (headers) => s3.call("GET", link.json.path, { anonymous: true, headers }),
    metrics: (headers) =>
      s3.call("GET", "/minio/v2/metrics/node", { anonymous: true, headers: { ...headers, authorization } }),
    console(headers) {
      const keys = { ...anna.keys, region: "us-east-1" };
      const { head } = requestOf(s3, "GET", "/bucket/key", { keys, host: SIGNED_HOST, unsignedHeaders: headers });
      const wrapped = head.replace("/bucket/key", (target) => `/-/s3?t=${Buffer.from(target).toString("base64url")}`);
      return exchange({ host: s3.host, port: consolePort }, [wrapped]);
    },
  };
}

const STRANGER = "203.0.113.9";
const PROXY_NETWORK = { "aws:SourceIp": "127.0.0.0/8" };

test("a Deny by address holds at every entrance behind an untrusted proxy", async () => {
  await setPolicy(ALLOW);
  const all = Object.entries(await entrances());

  for (const condition of [{ NotIpAddress: PROXY_NETWORK }, { IpAddress: { "aws:SourceIp": STRANGER } }]) {
    await setPolicy(ALLOW, denyIf(condition));
    for (const [name, send] of all) {
      expect([name, (await send({})).status]).toEqual([name, 200]);
      for (const headers of [
        { "x-forwarded-for": STRANGER },
        { "x-real-ip": STRANGER },
        { forwarded: `for=${STRANGER}` },
      ]) {
        expect([name, (await send(headers)).status]).toEqual([name, 403]);
      }
    }
  }
  await s3.logged(/cannot be checked behind a proxy.*--trusted-proxies/);
});

test("behind an untrusted proxy, only the statements that need the address count against a request", async () => {
  const statusWith = async (...statements: object[]): Promise<number> => {
    await setPolicy(...statements);
    return (await anna.s3("PUT", "/bucket/127.0.0.1", { headers: { "x-forwarded-for": STRANGER } })).status;
  };
  const byAddress = { ...ALLOW, Condition: { IpAddress: PROXY_NETWORK } };

  expect(await statusWith(byAddress)).toBe(403);
  expect(await statusWith({ ...ALLOW, Resource: "arn:aws:s3:::bucket/${aws:SourceIp}" })).toBe(403);
  expect(await statusWith(byAddress, ALLOW)).toBe(200);
  expect(await statusWith(ALLOW, { ...denyIf({ NotIpAddress: PROXY_NETWORK }), Action: "s3:GetObject" })).toBe(200);
});

test("a key that is named like an OpenID user has no rights over that user", async () => {
  await setPolicy({ ...ALLOW, Action: "s3:*" });
  const { parentUser } = (await root.call("GET", "info-access-key", { query: `accessKey=${ofOpenId.keys.user}` })).json;
  const created = await anna.call("PUT", "add-service-account", { sealed: { accessKey: parentUser, secretKey } });
  expect(created.status).toBe(200);

  const namesake = new AdminClient(s3, parentUser, secretKey);
  const listed = await namesake.call("GET", "list-access-keys-bulk", { query: `listType=all&users=${parentUser}` });
  const revoked = await namesake.call("POST", "revoke-tokens/builtin", { query: `fullRevoke=true&user=${parentUser}` });
  expect([Object.keys(listed.json), revoked.status, (await readByOpenId()).status]).toEqual([["anna"], 403, 200]);
});
