/**
 * MinIO finds the fields of a JSON body in any case, and one that is ignored can widen a right. Each field of each body
 * that changes identities is spelt in other cases in turn. The identities must end up as with the usual spelling.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { policyOf } from "#domain/iam/policy/grant-policy.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { type S3Server, startServer } from "../../support/server.ts";
import { zipOf } from "../../support/zip-writer.ts";

const secretKey = "secret-of-a-user";
const policy = policyOf([{ bucket: "bucket", folder: "", access: "read" }]);
const expiration = new Date(Date.now() + 3_600_000).toISOString();
let s3: S3Server;
let root: AdminClient;
let trials = 0;

beforeAll(async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  await root.call("PUT", "add-user", { query: "accessKey=owner", sealed: { secretKey } });
});
afterAll(() => s3.stop());

/** NAME stands for a name that each trial has to itself. */
interface Way {
  readonly before?: readonly Way[];
  readonly fields: object;
  readonly send: (body: string, name: string) => Promise<{ readonly status: number }>;
  /** The request that shows the result. */
  readonly shown: readonly [path: string, parameter: string];
}

const USER = ["user-info", "accessKey"] as const;
const KEY = ["info-service-account", "accessKey"] as const;
const GROUP = ["group", "group"] as const;

function sealed(method: string, path: string): Way["send"] {
  return (body, name) => root.call(method, path, { query: `accessKey=${name}`, sealed: body });
}

function imported(file: string): Way["send"] {
  return (body, name) =>
    root.call("PUT", "import-iam", { body: zipOf([{ name: `iam-assets/${file}`, content: `{"${name}":${body}}` }]) });
}

const user: Way = {
  fields: { secretKey, status: "disabled", policy: "readonly" },
  send: sealed("PUT", "add-user"),
  shown: USER,
};
const key: Way = {
  fields: { accessKey: "NAME", secretKey, targetUser: "owner", policy, expiration },
  send: sealed("PUT", "add-service-account"),
  shown: KEY,
};
const group: Way = {
  fields: { group: "NAME", members: ["owner"] },
  send: (plain) => root.call("PUT", "update-group-members", { plain }),
  shown: GROUP,
};

const WAYS: Readonly<Record<string, Way>> = {
  "a new user": user,
  "a new key": key,
  "a changed key": {
    before: [{ ...key, fields: { accessKey: "NAME", secretKey } }],
    fields: { newPolicy: policy, newStatus: "off", newExpiration: expiration },
    send: sealed("POST", "update-service-account"),
    shown: KEY,
  },
  "a removed member": { ...group, before: [group], fields: { ...group.fields, isRemove: true } },
  "a detached policy": {
    before: [user],
    fields: { user: "NAME", policies: ["readonly"] },
    send: sealed("POST", "idp/builtin/policy/detach"),
    shown: USER,
  },
  "an imported user": { fields: { secretKey, status: "disabled" }, send: imported("users.json"), shown: USER },
  "an imported group": {
    fields: { members: ["owner"], status: "disabled" },
    send: imported("groups.json"),
    shown: GROUP,
  },
  "an imported key": {
    fields: { parent: "owner", secretKey, sessionPolicy: policy, status: "off", expiration },
    send: imported("svcaccts.json"),
    shown: KEY,
  },
  "an imported mapping": {
    before: [user],
    fields: { policy: "writeonly" },
    send: imported("user_mappings.json"),
    shown: USER,
  },
};

async function outcomeOf(way: Way, fields: object): Promise<string> {
  const name = `trial-${++trials}`;
  const bodyOf = (value: object): string => JSON.stringify(value).replaceAll("NAME", name);
  for (const step of way.before ?? []) await step.send(bodyOf(step.fields), name);
  if ((await way.send(bodyOf(fields), name)).status >= 300) return "refused";

  const [path, parameter] = way.shown;
  const { json } = await root.call("GET", path, { query: `${parameter}=${name}` });
  return JSON.stringify({ ...json, updatedAt: null }).replaceAll(name, "NAME");
}

test.each(Object.entries(WAYS))("%s does not depend on the case of a name", async (_, way) => {
  const usual = await outcomeOf(way, way.fields);
  expect(usual).not.toBe("refused");

  for (const [name, value] of Object.entries(way.fields)) {
    const others = Object.fromEntries(Object.entries(way.fields).filter(([other]) => other !== name));
    const spelling = name.toUpperCase().replace("S", "\u017f");
    expect([spelling, await outcomeOf(way, { ...others, [spelling]: value })]).toEqual([spelling, usual]);
  }

  const [name = "", value] = Object.entries(way.fields)[0] ?? [];
  expect(await outcomeOf(way, { ...way.fields, [name.toUpperCase()]: value })).toBe("refused");
});

test.each(["true", 1])("a removal whose flag is %p adds no member", async (isRemove) => {
  expect(await outcomeOf(group, { ...group.fields, isRemove })).toBe("refused");
});
