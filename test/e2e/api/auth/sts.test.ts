/**
 * Temporary keys over HTTP: for users who sign, for tokens of an OpenID provider and for users of an LDAP server, both
 * of which run in this process. Source: docs/reference/s3.md §6.3.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { realClock } from "#base/sys/clock.ts";
import { type OpenIdConfig, OpenIdProviders, openIdConfig, type ProviderError } from "#domain/iam/openid.ts";
import { AdminClient } from "../../../support/admin-client.ts";
import { type LdapEntry, type LdapServer, startLdapServer } from "../../../support/ldap-server.ts";
import { type Answer, KEYS, type S3Server, startServer, texts } from "../../../support/server.ts";
import { waitFor } from "../../../support/wait-for.ts";

const CLIENT = "sherd-tests";
const ALICE = "uid=alice,ou=people,dc=example";

let s3: S3Server;
let root: AdminClient;
let ldap: LdapServer;
let directory: LdapEntry[];
let idp: ReturnType<typeof Bun.serve>;
/** The key that the provider signs with. Tests change it. */
let signing: { kid: string; key: CryptoKey; jwk: object };

async function newSigningKey(kid: string): Promise<void> {
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  signing = { kid, key: privateKey, jwk: { ...(await exportJWK(publicKey)), kid, alg: "ES256" } };
}

beforeAll(async () => {
  await newSigningKey("first");
  idp = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request) {
      const { pathname, origin } = new URL(request.url);
      if (pathname === "/keys") return Response.json({ keys: [signing.jwk] });
      return Response.json({ issuer: origin, jwks_uri: `${origin}/keys` });
    },
  });
  const person = (name: string, password: string) => ({
    dn: `uid=${name},ou=people,dc=example`,
    password,
    attributes: { uid: [name] },
  });
  directory = [
    { dn: "cn=lookup,dc=example", password: "lookup-password", attributes: {} },
    person("alice", "alice-password"),
    person("mallory", "mallory-password"),
    { dn: "cn=staff,ou=groups,dc=example", password: null, attributes: { member: [ALICE] } },
  ];
  ldap = await startLdapServer(directory);
  s3 = await startServer({
    MINIO_IDENTITY_OPENID_CONFIG_URL: `${idp.url.origin}/.well-known/openid-configuration`,
    MINIO_IDENTITY_OPENID_CLIENT_ID: CLIENT,
    MINIO_IDENTITY_LDAP_SERVER_ADDR: ldap.address,
    MINIO_IDENTITY_LDAP_SERVER_INSECURE: "on",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: "cn=lookup,dc=example",
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: "lookup-password",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: "ou=people,dc=example",
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: "(uid=%s)",
    MINIO_IDENTITY_LDAP_GROUP_SEARCH_BASE_DN: "ou=groups,dc=example",
    MINIO_IDENTITY_LDAP_GROUP_SEARCH_FILTER: "(member=%d)",
  });
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/k", { body: "content" });
});
afterAll(async () => {
  await s3.stop();
  await idp.stop(true);
  await ldap.stop();
});

const READ = {
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::bucket/*"] }],
};

async function sts(
  fields: Record<string, string>,
  keys: { user: string; secret: string } | null = null,
): Promise<Answer> {
  const body = new URLSearchParams({ Version: "2011-06-15", ...fields }).toString();
  const signed = keys === null ? { anonymous: true } : { keys: { ...keys, region: "us-east-1" } };
  return await s3.call("POST", "/", {
    body,
    headers: { "content-type": "application/x-www-form-urlencoded" },
    ...signed,
  });
}
/** A client with the keys of a response. */
function clientOf(answer: Answer): AdminClient {
  expect({ status: answer.status, code: answer.code }).toEqual({ status: 200, code: undefined });
  const one = (name: string): string => texts(answer.text, name)[0] as string;
  return new AdminClient(s3, one("AccessKeyId"), one("SecretAccessKey"), one("SessionToken"));
}
async function user(name: string, policy: string): Promise<{ user: string; secret: string }> {
  const secret = `${name}-secret`;
  await root.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey: secret, status: "enabled" } });
  await root.call("POST", "idp/builtin/policy/attach", { sealed: { policies: [policy], user: name } });
  return { user: name, secret };
}

test("a session has its user's rights, only with its token, and also after a restart", async () => {
  const keys = await user("anna", "readwrite");
  const session = clientOf(await sts({ Action: "AssumeRole" }, keys));
  expect((await session.s3("PUT", "/bucket/by-anna", { body: "x" })).status).toBe(200);
  const withoutToken = new AdminClient(s3, session.keys.user, session.keys.secret);
  expect((await withoutToken.s3("GET", "/bucket/k")).code).toBe("InvalidTokenId");
  const wrong = new AdminClient(s3, session.keys.user, session.keys.secret, "wrong");
  expect((await wrong.s3("GET", "/bucket/k")).code).toBe("InvalidTokenId");
  await s3.restart();
  expect((await session.s3("GET", "/bucket/k")).text).toBe("content");
  await root.call("PUT", "set-user-status", { query: "accessKey=anna&status=disabled" });
  expect((await session.s3("GET", "/bucket/k")).code).toBe("AccessDenied");
});

test("a user who replaces its secret ends its sessions, also if it goes back to the old one", async () => {
  const keys = await user("rosa", "readwrite");
  const session = clientOf(await sts({ Action: "AssumeRole" }, keys));

  for (const [old, secretKey] of [
    [keys.secret, "another-secret"],
    ["another-secret", keys.secret],
  ]) {
    const rosa = new AdminClient(s3, keys.user, old);
    expect((await rosa.call("PUT", "add-user", { query: "accessKey=rosa", sealed: { secretKey } })).status).toBe(200);
    expect((await session.s3("GET", "/bucket/k")).code).toBe("InvalidAccessKeyId");
  }
});

test("every signer learns who it is, and policies and expected owners can use that answer", async () => {
  const identityOf = async (client: AdminClient): Promise<string[]> => {
    const { text } = await client.s3("POST", "/", { query: "Action=GetCallerIdentity&Version=2011-06-15" });
    return ["Account", "Arn", "UserId"].flatMap((name) => texts(text, name));
  };
  const keys = await user("caller", "diagnostics");
  const caller = new AdminClient(s3, keys.user, keys.secret);

  const [account = "", arn] = await identityOf(caller);
  expect(account).toMatch(/^\d{12}$/);
  const expected = [account, `arn:aws:iam::${account}:user/caller`, "caller"];
  expect(await identityOf(caller)).toEqual(expected);
  expect(await identityOf(clientOf(await sts({ Action: "AssumeRole" }, keys)))).toEqual(expected);
  expect(await identityOf(root)).toEqual([account, `arn:aws:iam::${account}:root`, account]);
  expect((await sts({ Action: "GetCallerIdentity" })).status).toBe(403);
  expect((await sts({ Action: "GetCallerIdentity" }, { ...keys, secret: "wrong" })).status).toBe(403);

  await s3.call("PUT", "/callers");
  const statement = { Effect: "Allow", Principal: { AWS: arn }, Action: "s3:*", Resource: "arn:aws:s3:::callers/*" };
  await s3.call("PUT", "/callers", { query: "policy", body: JSON.stringify({ ...READ, Statement: [statement] }) });
  const headers = { "x-amz-expected-bucket-owner": account };
  expect((await caller.s3("PUT", "/callers/k", { headers })).status).toBe(200);
});

test("an Authorization header that is too long for S3 is not parsed, and so not cached", async () => {
  const answer = await sts({ Action: "GetCallerIdentity" }, { user: "u".repeat(9000), secret: "secret" });
  expect(answer.text).toContain("headers exceed the maximum");
});

test("a Deny of Silo's action for one's own secret key holds", async () => {
  const deny = { ...READ, Statement: [{ Effect: "Deny", Action: ["admin:ChangeMyPassword"] }] };
  await root.call("PUT", "add-canned-policy", { query: "name=fixed-secret", plain: deny });
  const keys = await user("fixed", "fixed-secret");

  const change = { query: "accessKey=fixed", sealed: { secretKey: "another-secret", status: "enabled" } };
  expect((await new AdminClient(s3, keys.user, keys.secret).call("PUT", "add-user", change)).status).toBe(403);
});

test("a session policy restricts rights and gives none", async () => {
  const Policy = JSON.stringify(READ);
  const ofRoot = clientOf(await sts({ Action: "AssumeRole", Policy }, KEYS));
  expect((await ofRoot.s3("GET", "/bucket/k")).status).toBe(200);
  expect((await ofRoot.s3("PUT", "/bucket/k2", { body: "x" })).code).toBe("AccessDenied");
  expect((await ofRoot.call("GET", "list-users")).status).toBe(403);
  const ofWriter = clientOf(await sts({ Action: "AssumeRole", Policy }, await user("wilma", "writeonly")));
  expect((await ofWriter.s3("GET", "/bucket/k")).code).toBe("AccessDenied");
  const refused = async (fields: object): Promise<(string | undefined)[]> => {
    const answer = await sts({ Action: "AssumeRole", ...fields }, KEYS);
    return [String(answer.status), answer.code];
  };
  expect(await refused({ Policy: "{}" })).toEqual(["400", "InvalidParameterValue"]);
  expect(await refused({ Policy: JSON.stringify({ ...READ, Id: "x".repeat(3000) }) })).toEqual([
    "400",
    "InvalidParameterValue",
  ]);
  expect(await refused({ DurationSeconds: "60" })).toEqual(["400", "InvalidParameterValue"]);
});

test("unsigned requests and temporary credentials get no session", async () => {
  const session = clientOf(await sts({ Action: "AssumeRole" }, KEYS));
  const refused = async (answer: Promise<Answer>): Promise<(string | number | undefined)[]> => {
    const { status, code } = await answer;
    return [status, code];
  };
  expect(await refused(sts({ Action: "AssumeRole" }))).toEqual([403, "AccessDenied"]);
  expect(await refused(sts({ Action: "AssumeRole" }, { ...KEYS, secret: "not-the-secret" }))).toEqual([
    403,
    "AccessDenied",
  ]);
  expect(await refused(sts({ Action: "AssumeRole" }, session.keys))).toEqual([403, "AccessDenied"]);
  await root.call("PUT", "add-service-account", { sealed: { accessKey: "STSROOT", secretKey: "sts-root-secret" } });
  const account = { user: "STSROOT", secret: "sts-root-secret" };
  expect(await refused(sts({ Action: "AssumeRole" }, account))).toEqual([403, "AccessDenied"]);
  expect(await refused(sts({ Action: "AssumeRole", Version: "1" }, KEYS))).toEqual([400, "MissingParameter"]);
  expect(await refused(sts({ Action: "Nonsense" }, KEYS))).toEqual([400, "InvalidParameterValue"]);
  expect(await refused(sts({ Action: "AssumeRoleWithCertificate" }))).toEqual([400, "InvalidParameterValue"]);
});

// ---- OpenID

interface TokenFacts {
  readonly claims?: object;
  readonly audience?: string;
  readonly issuer?: string;
  readonly expires?: string;
}
function token({
  claims = { policy: "readonly" },
  audience = CLIENT,
  issuer,
  expires = "2h",
}: TokenFacts = {}): Promise<string> {
  return new SignJWT({ ...claims })
    .setProtectedHeader({ alg: "ES256", kid: signing.kid })
    .setSubject("person-1")
    .setIssuer(issuer ?? idp.url.origin)
    .setAudience(audience)
    .setIssuedAt()
    .setExpirationTime(expires)
    .sign(signing.key);
}
const webIdentity = async (WebIdentityToken: string): Promise<Answer> =>
  await sts({ Action: "AssumeRoleWithWebIdentity", WebIdentityToken });

test("a session token has room for 250 groups, and not for whatever a caller sends", async () => {
  const withGroups = async (count: number): Promise<Answer> => {
    const groups = Array.from({ length: count }, () => crypto.randomUUID());
    return await webIdentity(await token({ claims: { policy: "readonly", groups } }));
  };
  expect((await withGroups(250)).status).toBe(200);
  expect((await withGroups(1000)).code).toBe("InvalidParameterValue");

  const withType = (bytes: number) => sts({ Action: "AssumeRole", TokenRevokeType: "t".repeat(bytes) }, KEYS);
  expect((await withType(128)).status).toBe(200);
  expect((await withType(129)).code).toBe("InvalidParameterValue");
});

test("a token of the provider gives the policies that it names", async () => {
  const answer = await webIdentity(await token());
  expect(texts(answer.text, "SubjectFromWebIdentityToken")).toEqual(["person-1"]);
  const session = clientOf(answer);
  expect((await session.s3("GET", "/bucket/k")).text).toBe("content");
  expect((await session.s3("PUT", "/bucket/k", { body: "x" })).code).toBe("AccessDenied");
  await s3.restart();
  expect((await session.s3("GET", "/bucket/k")).status).toBe(200);
  const sts2 = await sts({ Action: "AssumeRoleWithClientGrants", Token: await token() });
  expect(texts(sts2.text, "SubjectFromToken")).toEqual(["person-1"]);
});

test("a session never outlives the token", async () => {
  const answer = await webIdentity(await token({ expires: "20m" }));
  const left = Date.parse(texts(answer.text, "Expiration")[0] as string) - Date.now();
  expect(left).toBeLessThanOrEqual(20 * 60_000);
});

test("new keys of the provider are found, but not fetched more often than every ten seconds", async () => {
  const first = signing;
  const config = openIdConfig(
    "_",
    new Map([
      ["config_url", idp.url.origin],
      ["client_id", CLIENT],
    ]),
  );
  let elapsedMs = 0;
  const clock = { ...realClock(), elapsedMs: () => elapsedMs };
  const providers = new OpenIdProviders(
    [config as OpenIdConfig],
    async (url) => await (await fetch(url)).json(),
    clock,
  );
  const outcomeOf = (jwt: string): Promise<string> =>
    providers.verify(jwt, "", "").then(
      () => "accepted",
      (error: ProviderError) => error.code,
    );

  const before = await token();
  expect(await outcomeOf(before)).toBe("accepted");
  try {
    await newSigningKey("second");
    expect(await outcomeOf(await token())).toBe("Refused");

    elapsedMs += 10_000;
    expect(await outcomeOf(await token())).toBe("accepted");
    expect(await outcomeOf(before)).toBe("Refused");
  } finally {
    signing = first; // the server has cached it
  }
});

test("a token that is expired, foreign, unsigned or without known policies is refused", async () => {
  const code = async (facts: TokenFacts): Promise<string | undefined> => (await webIdentity(await token(facts))).code;
  expect(await code({ expires: "-1m" })).toBe("ExpiredToken");
  expect(await code({ issuer: "http://127.0.0.1:1" })).toBe("InvalidParameterValue");
  expect(await code({ audience: "another-client" })).toBe("InvalidParameterValue");
  expect(await code({ claims: {} })).toBe("InvalidParameterValue");
  expect(await code({ claims: { policy: "no-such-policy" } })).toBe("InvalidParameterValue");
  const [, body, signature] = (await token()).split(".");
  const head = (header: object): string => Buffer.from(JSON.stringify(header)).toString("base64url");
  expect((await webIdentity(`${head({ alg: "none" })}.${body}.`)).code).toBe("InvalidParameterValue");
  expect((await webIdentity(`${head({ alg: "HS256", kid: signing.kid })}.${body}.${signature}`)).code).toBe(
    "InvalidParameterValue",
  );
  expect((await webIdentity("no.token.at-all")).code).toBe("InvalidParameterValue");
});

test("claims of a provider cannot name a parent, a role or an access key", async () => {
  const claims = { policy: "readonly", parent: KEYS.user, roleArn: "arn:minio:iam:::role/x", accessKey: KEYS.user };
  const forged = { ...claims, "sherd-policies": { names: "consoleAdmin" } };
  const session = clientOf(await webIdentity(await token({ claims: forged })));
  expect((await session.call("GET", "list-users")).status).toBe(403);
  expect((await session.s3("GET", "/bucket/k")).status).toBe(200);
});

const signIn = async (policy: string): Promise<AdminClient> =>
  clientOf(await webIdentity(await token({ claims: { policy } })));
const writes = async (client: AdminClient): Promise<number> =>
  (await client.s3("PUT", "/bucket/of-person", { body: "x" })).status;

async function addKey(by: AdminClient, accessKey: string): Promise<number> {
  return (await by.call("PUT", "add-service-account", { sealed: { accessKey, secretKey: "their-secret" } })).status;
}

test("a session keeps the policies of its token, and an access key follows the latest sign-in", async () => {
  const weak = await signIn("readonly");
  expect(await addKey(weak, "follower")).toBe(200);
  const key = new AdminClient(s3, "follower", "their-secret");

  const strong = await signIn("readwrite");
  expect([await writes(weak), await writes(strong), await writes(key)]).toEqual([403, 200, 200]);
  expect([await addKey(weak, "stronger"), await addKey(strong, "equal")]).toEqual([403, 200]);

  await signIn("readonly");
  expect([await writes(weak), await writes(strong), await writes(key)]).toEqual([403, 200, 403]);
});

test("nobody ends or takes over the stronger keys of an OpenID user, not even that user's other sessions", async () => {
  const keeper = { Effect: "Allow", Action: ["admin:UpdateServiceAccount", "admin:RemoveServiceAccount"] };
  const denial = { Effect: "Deny", Action: ["s3:PutObject"], Resource: ["arn:aws:s3:::bucket/*"] };
  for (const [name, statement] of Object.entries({ keeper, denial })) {
    await root.call("PUT", "add-canned-policy", { query: `name=${name}`, plain: { ...READ, Statement: [statement] } });
  }

  const weaker = [await signIn("keeper"), await signIn("keeper,readwrite,denial")];
  const strong = await signIn("keeper,readwrite");
  await addKey(strong, "strong-key");
  const query = "accessKey=strong-key";
  for (const weak of weaker) {
    const answers = [
      await weak.call("POST", "update-service-account", { query, sealed: { newSecretKey: "stolen-secret" } }),
      await weak.call("DELETE", "delete-service-account", { query }),
      await weak.call("POST", "revoke-tokens/openid", { query: "fullRevoke=true" }),
    ];
    expect(answers.map(({ status }) => status)).toEqual([403, 403, 403]);
  }

  const { parentUser } = (await root.call("GET", "info-service-account", { query })).json;
  expect((await strong.call("DELETE", "delete-service-account", { query })).status).toBe(204);

  await signIn("keeper");
  const other = await user("keeper", "keeper");
  const revoke = { query: `fullRevoke=true&user=${parentUser}` };
  expect(
    (await new AdminClient(s3, other.user, other.secret).call("POST", "revoke-tokens/openid", revoke)).status,
  ).toBe(403);
});

test("a console that was renewed with fewer policies signs out with all its sessions", async () => {
  const renew = async (policy: string): Promise<AdminClient> => {
    const WebIdentityToken = await token({ claims: { policy } });
    return clientOf(await sts({ Action: "AssumeRoleWithWebIdentity", WebIdentityToken, TokenRevokeType: "console-a" }));
  };
  const before = await renew("readwrite");
  const after = await renew("readonly");

  await after.call("POST", "revoke-tokens/openid", { query: "tokenRevokeType=console-a" });
  expect(await writes(before)).toBe(403);
});

// ---- LDAP

const ldapIdentity = async (LDAPUsername: string, LDAPPassword: string): Promise<Answer> =>
  await sts({ Action: "AssumeRoleWithLDAPIdentity", LDAPUsername, LDAPPassword });

test("a user of the LDAP server has the policies of its name and its groups", async () => {
  expect((await ldapIdentity("alice", "alice-password")).code).toBe("AccessDenied"); // none is attached
  const attach = (sealed: object): Promise<{ status: number }> =>
    root.call("POST", "idp/ldap/policy/attach", { sealed });
  expect((await attach({ policies: ["readonly"], user: "alice" })).status).toBe(200);
  const session = clientOf(await ldapIdentity("alice", "alice-password"));
  expect((await session.s3("GET", "/bucket/k")).text).toBe("content");
  expect((await session.s3("PUT", "/bucket/of-alice", { body: "x" })).code).toBe("AccessDenied");
  expect((await attach({ policies: ["writeonly"], group: "CN=staff, ou=groups, dc=example" })).status).toBe(200);
  expect((await session.s3("PUT", "/bucket/of-alice", { body: "x" })).status).toBe(200);
  const entities = (await root.call("GET", "idp/ldap/policy-entities", { query: "policy=readonly" })).json;
  expect(entities.policyMappings[0].users).toContain(ALICE);
});

test("wrong and empty passwords, filters as names, and users without policies are refused", async () => {
  for (const [name, password] of [
    ["alice", "wrong"],
    ["*", "alice-password"],
    ["alice)(uid=*", "alice-password"],
    ["mallory", "mallory-password"],
    ["nobody", "x"],
  ] as const)
    expect((await ldapIdentity(name, password)).code).toBe("AccessDenied");
  expect((await ldapIdentity("alice", "")).code).toBe("MissingParameter");
});

test("LDAP users get access keys, which follow the directory's groups and end with their user [slow]", async () => {
  const [bert, team] = ["uid=bert,ou=people,dc=example", "cn=team,ou=groups,dc=example"];
  const carl = "uid=carl,ou=people,dc=example";
  const members = [bert, carl];
  directory.push(
    { dn: team, password: null, attributes: { member: members } },
    { dn: bert, password: "bert-password", attributes: { uid: ["bert"] } },
    { dn: carl, password: null, attributes: { uid: ["carl"] } },
  );
  const create = async (by: AdminClient, targetUser: string, accessKey: string) => {
    const sealed = { targetUser, accessKey, secretKey: "their-secret" };
    return (await by.call("PUT", "idp/ldap/add-service-account", { sealed })).status;
  };
  const read = async (key: string) => (await new AdminClient(s3, key, "their-secret").s3("GET", "/bucket/k")).status;
  expect(await create(root, "bert", "without-policy")).toBe(404);
  await root.call("POST", "idp/ldap/policy/attach", { sealed: { group: team, policies: ["readonly"] } });
  const session = clientOf(await ldapIdentity("bert", "bert-password"));
  expect([await create(session, "carl", "stolen"), await create(root, "nobody", "unknown")]).toEqual([403, 404]);
  expect([await create(session, "bert", "bert-key"), await create(root, carl, "carl-key")]).toEqual([200, 200]);
  expect([await read("bert-key"), await read("carl-key")]).toEqual([200, 200]);

  const list = (by: AdminClient, query: string) =>
    by.call("GET", "idp/ldap/list-access-keys-bulk", { query: `listType=svcacc-only${query}` });
  expect((await list(session, "")).json).toMatchObject({ [bert]: { serviceAccounts: [{ accessKey: "bert-key" }] } });
  expect((await list(session, "&userDNs=carl")).status).toBe(403);
  expect(Object.keys((await list(root, "&userDNs=carl")).json)).toEqual([carl]);
  expect(Object.keys((await list(root, "&all=true")).json)).toContainValues([bert, carl]);
  await root.call("POST", "revoke-tokens/ldap", { query: "fullRevoke=true&user=bert" });
  expect((await session.s3("GET", "/bucket/k")).status).toBe(403);
  const query = "all=true&allConfigs=true&listType=all";
  const [{ users }] = (await root.call("GET", "idp/openid/list-access-keys-bulk", { query })).json;
  expect(users[0]).toMatchObject({ ID: expect.any(String), stsKeys: expect.any(Array) });

  members.shift();
  directory.pop();
  await s3.restart();
  for (const key of ["bert-key", "carl-key"])
    await waitFor(`${key} to be refused`, async () => (await read(key)) === 403);
  const status = async (key: string) =>
    (await root.call("GET", "info-service-account", { query: `accessKey=${key}` })).json.accountStatus;
  // The refusal may have come from the process that made the change, before it had told the others.
  await waitFor("carl-key to be shown as disabled", async () => (await status("carl-key")) === "off");
  expect(await status("bert-key")).toBe("on");
});

test("MinIO's settings limit the life of temporary keys, and of the console's [slow]", async () => {
  await s3.restart(undefined, { MINIO_STS_DURATION: "5h", MINIO_BROWSER_SESSION_DURATION: "2h" });

  async function hoursOf(fields: Record<string, string>): Promise<number> {
    const answer = await sts({ Action: "AssumeRole", ...fields }, KEYS);
    const [expiration = ""] = texts(answer.text, "Expiration");
    return Math.round((Date.parse(expiration) - Date.now()) / 3_600_000);
  }

  expect(await hoursOf({})).toBe(1);
  expect(await hoursOf({ DurationSeconds: "604800" })).toBe(5);
  expect(await hoursOf({ DurationSeconds: "43200", TokenRevokeType: "console-x" })).toBe(2);
});
