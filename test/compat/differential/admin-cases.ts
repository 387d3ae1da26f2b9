/** Requests of the admin API and STS: valid ones, and ones that are wrong in one way. */
import { KEYS } from "../../support/server.ts";
import { type Case, type Change, family, type Request, type Sequence, withQueries } from "./sequence.ts";

const SECRET = "a-secret-of-a-user";
const document = (statement: object = {}) => ({
  Version: "2012-10-17",
  Statement: [{ Effect: "Allow", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::bucket/*"], ...statement }],
});
const get = (path: string, query = ""): Request => ({ method: "GET", path, query });
const addUser = (name: string): Request => ({
  method: "PUT",
  path: "add-user",
  query: `accessKey=${name}`,
  sealed: { secretKey: SECRET, status: "enabled" },
});
const addPolicy = (name: string): Request => ({
  method: "PUT",
  path: "add-canned-policy",
  query: `name=${name}`,
  plain: document(),
});
const members = (group: string, names: readonly string[], isRemove = false): Request => ({
  method: "PUT",
  path: "update-group-members",
  plain: { group, members: names, isRemove },
});
const addKey = (targetUser: string, accessKey: string, more: object = {}): Request => ({
  method: "PUT",
  path: "add-service-account",
  sealed: { targetUser, accessKey, secretKey: SECRET, ...more },
});

/** Each of these makes a thing on both servers, and returns its name. */
async function user(s: Sequence): Promise<string> {
  const name = s.newName();
  await s.send("AddUser", addUser(name));
  return name;
}
async function policy(s: Sequence): Promise<string> {
  const name = s.newName();
  await s.send("AddPolicy", addPolicy(name));
  return name;
}
async function group(s: Sequence): Promise<string> {
  const name = s.newName();
  await s.send("UpdateGroup", members(name, [await user(s)]));
  return name;
}
async function accessKey(s: Sequence): Promise<string> {
  const name = s.newName();
  await s.send("AddAccessKey", addKey(await user(s), name));
  return name;
}

/** The cases of an operation on a named thing: one that exists, one that does not, and none. */
function onNamed(
  operation: string,
  make: (s: Sequence) => Promise<string>,
  request: (name: string) => Request,
  check?: (name: string) => Request,
): Case[] {
  const base = async (s: Sequence) => request(await make(s));
  const read = (sent: Request) =>
    check === undefined ? {} : { Info: check(/=([^&]*)/.exec(sent.query ?? "")?.[1] ?? "") };
  return [
    ...family(operation, { base, check: read }),
    ...family(`${operation} of an unknown name`, { base: () => request("no-such-name") }),
    ...family(`${operation} without a name`, { base: () => request("") }),
  ];
}

const userInfo = (name: string): Request => get("user-info", `accessKey=${name}`);
const groupInfo = (name: string): Request => get("group", `group=${name}`);
const keyInfo = (name: string): Request => get("info-service-account", `accessKey=${name}`);
const policyInfo = (name: string): Request => get("info-canned-policy", `name=${name}&v=2`);
const documents = (statements: Record<string, object>): Record<string, Change> =>
  Object.fromEntries(Object.entries(statements).map(([name, statement]) => [name, { plain: document(statement) }]));

const IDENTITIES = [
  ...family("AddUser", {
    base: (s) => addUser(s.newName()),
    check: ({ query = "" }) => ({ Info: get("user-info", query) }),
    variants: {
      "short secret": { sealed: { secretKey: "short", status: "enabled" } },
      disabled: { sealed: { secretKey: SECRET, status: "disabled" } },
      "no status": { sealed: { secretKey: SECRET } },
      "not JSON": { sealed: "x" },
      "not encrypted": { sealed: undefined, plain: {} },
      anonymous: { anonymous: true },
    },
  }),
  ...Object.entries({
    "too short": "ab",
    "of root": KEYS.user,
    "with a comma": "a%2Cb-c",
    "with a blank": "%20abc",
  }).flatMap(([why, name]) => family(`AddUser with a name ${why}`, { base: () => addUser(name) })),
  ...onNamed("UserInfo", user, userInfo),
  ...onNamed(
    "RemoveUser",
    user,
    (name) => ({ method: "DELETE", path: "remove-user", query: `accessKey=${name}` }),
    userInfo,
  ),
  ...onNamed(
    "DisableUser",
    user,
    (name) => ({ method: "PUT", path: "set-user-status", query: `accessKey=${name}&status=disabled` }),
    userInfo,
  ),
  ...family("SetUserStatus to another word", {
    base: async (s) => ({ method: "PUT", path: "set-user-status", query: `accessKey=${await user(s)}&status=other` }),
  }),
  ...onNamed("GroupInfo", group, groupInfo),
  ...onNamed(
    "DisableGroup",
    group,
    (name) => ({ method: "PUT", path: "set-group-status", query: `group=${name}&status=disabled` }),
    groupInfo,
  ),
  ...onNamed("RemoveGroup with members", group, (name) => members(name, [], true)),
  ...family("UpdateGroup", {
    base: (s) => members(s.newName(), []),
    variants: { "unknown member": (_, s) => members(s.newName(), ["no-such-name"]), "not JSON": { plain: "x" } },
  }),
  ...family("AddPolicy", {
    base: (s) => addPolicy(s.newName()),
    check: ({ query = "" }) => ({ Info: get("info-canned-policy", `${query}&v=2`) }),
    variants: {
      ...documents({
        "unknown action": { Action: ["s3:Other"] },
        "no resource": { Resource: undefined },
        "other effect": { Effect: "Maybe" },
        "admin action": { Action: ["admin:*"], Resource: undefined },
        "resource *": { Resource: ["*"] },
        condition: { Condition: { StringEquals: { "aws:username": ["a"] } } },
      }),
      "no version": { plain: { Statement: document().Statement } },
      "not JSON": { plain: "x" },
      empty: { plain: "" },
    },
  }),
  ...onNamed("PolicyInfo", policy, policyInfo),
  ...["readonly", "readwrite", "writeonly", "diagnostics", "consoleAdmin"].flatMap((name) =>
    family(`PolicyInfo of ${name}`, { base: () => get("info-canned-policy", `name=${name}`) }),
  ),
  ...onNamed(
    "RemovePolicy",
    policy,
    (name) => ({ method: "DELETE", path: "remove-canned-policy", query: `name=${name}` }),
    policyInfo,
  ),
  ...onNamed(
    "SetPolicy",
    user,
    (name) => ({
      method: "PUT",
      path: "set-user-or-group-policy",
      query: `userOrGroup=${name}&policyName=readonly&isGroup=false`,
    }),
    userInfo,
  ),
  ...["attach", "detach"].flatMap((verb) =>
    family(`Policy ${verb}`, {
      base: async (s) => {
        const name = await user(s);
        return {
          method: "POST",
          path: `idp/builtin/policy/${verb}`,
          name,
          headers: { "content-type": "application/octet-stream" },
          sealed: { user: name, policies: ["readonly"] },
        };
      },
      variants: {
        "unknown policy": ({ name }) => ({ sealed: { user: name, policies: ["no-such-name"] } }),
        "unknown user": { sealed: { user: "no-such-name", policies: ["readonly"] } },
        "no policies": ({ name }) => ({ sealed: { user: name, policies: [] } }),
      },
    }),
  ),
  ...family("AddAccessKey", {
    base: async (s) => {
      const [owner, name] = [await user(s), s.newName()];
      return { ...addKey(owner, name), owner, name };
    },
    check: (sent) => ({ Info: keyInfo((sent.sealed as { accessKey: string }).accessKey) }),
    variants: {
      "with a policy": ({ owner, name }) => addKey(owner, name, { policy: document(), name: "n", description: "d" }),
      expired: ({ owner, name }) => addKey(owner, name, { expiration: "2001-01-01T00:00:00Z" }),
      "short secret": ({ owner, name }) => addKey(owner, name, { secretKey: "short" }),
      "name of its user": ({ owner }) => addKey(owner, owner),
      "unknown user": ({ name }) => addKey("no-such-name", name),
    },
  }),
  ...onNamed("AccessKeyInfo", accessKey, keyInfo),
  ...onNamed(
    "DisableAccessKey",
    accessKey,
    (name) => ({
      method: "POST",
      path: "update-service-account",
      query: `accessKey=${name}`,
      sealed: { newStatus: "off" },
    }),
    keyInfo,
  ),
  ...onNamed(
    "RemoveAccessKey",
    accessKey,
    (name) => ({ method: "DELETE", path: "delete-service-account", query: `accessKey=${name}` }),
    keyInfo,
  ),
  ...family("ListAccessKeys", { base: async (s) => get("list-service-accounts", `user=${await user(s)}`) }),
  ...family("ServerInfo by a user without rights", {
    base: async (s) => ({ ...get("info"), keys: { user: await user(s), secret: SECRET, region: "" } }),
  }),
  ...family("AssumeRole", {
    base: async (s) => ({
      method: "POST",
      path: "/",
      keys: { user: await user(s), secret: SECRET, region: "us-east-1", service: "sts" },
      headers: { "content-type": "application/x-www-form-urlencoded" },
      body: "Action=AssumeRole&Version=2011-06-15",
    }),
    variants: Object.fromEntries(
      ["DurationSeconds=1", "DurationSeconds=x", "Policy=x"].map((more) => [
        more,
        ({ body }: Request) => ({ body: `${String(body)}&${more}` }),
      ]),
    ),
  }),
];

const SERVER = [
  ...family("SetQuota", {
    base: async (s) => {
      const name = s.newName();
      await s.send("CreateBucket", { method: "PUT", path: `/${name}` });
      return {
        method: "PUT",
        path: "set-bucket-quota",
        query: `bucket=${name}`,
        plain: { quota: 1000, size: 1000, quotatype: "hard" },
      };
    },
    check: ({ query }) => ({ GetQuota: get("get-bucket-quota", query) }),
    variants: {
      "other type": { plain: { size: 1000, quotatype: "other" } },
      none: { plain: {} },
      "not JSON": { plain: "x" },
    },
  }),
  ...onNamed(
    "GetQuota",
    (s) => Promise.resolve(s.bucket),
    (name) => get("get-bucket-quota", `bucket=${name}`),
  ),
  ...onNamed(
    "ListRemoteTargets",
    (s) => Promise.resolve(s.bucket),
    (name) => get("list-remote-targets", `bucket=${name}&type=`),
  ),
  ...family("GetConfig of an unknown subsystem", { base: () => get("get-config-kv", "key=other") }),
  ...family("SetConfig of an unknown subsystem", {
    base: () => ({ method: "PUT", path: "set-config-kv", sealed: "other a=b" }),
  }),
  ...family("SetConfig of an unknown key", {
    base: () => ({ method: "PUT", path: "set-config-kv", sealed: "api other=b" }),
  }),
  ...family("An unknown admin operation", { base: () => get("other") }),
  ...["live", "ready", "cluster", "cluster/read"].flatMap((probe) =>
    family(`Health ${probe}`, { base: () => ({ ...get(`/minio/health/${probe}`), anonymous: true }) }),
  ),
  ...["v2/metrics/node", "metrics/v3/api", "prometheus/metrics"].flatMap((path) =>
    family(`Metrics ${path} without a token`, { base: () => ({ ...get(`/minio/${path}`), anonymous: true }) }),
  ),
  ...family("KmsKeyStatus", { base: () => get("kms/key/status"), variants: withQueries("key-id=test-key") }),
];

export const ADMIN_CASES: readonly Case[] = [...IDENTITIES, ...SERVER];
