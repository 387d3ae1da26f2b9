/**
 * A takeover widens nobody's rights. Sends a request for every row of the table of operations to both servers, under
 * policies with each form of resource, each action and both effects. The requests have no valid body, so that those
 * which are allowed change nothing that matters. Conditions that MinIO judges more strictly must be named by
 * `sherd plan`.
 */

import type { Operation } from "#api/s3/call/operation.ts";
import { OPERATIONS } from "#api/s3/operations.ts";
import { differingConditions } from "#domain/iam/policy/lost-rights.ts";
import { S3_ACTION_NAMES } from "#domain/iam/policy/s3-actions.ts";
import { compiledOrDenied } from "#domain/iam/principals.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { md5Header, type Options } from "../../support/server.ts";
import type { Server } from "./servers.ts";

const BUCKET = "matrix";
const USER = { name: "matrix-user", secret: "a-secret-of-a-user" };
const FORMS = "* */* matrix matrix/ matrix/* matrix* *trix matri? mat*/* matrix/k* matrix/key other/*".split(" ");

const arn = (form: string): string => `arn:aws:s3:::${form}`;
const ALL = { Effect: "Allow", Action: ["s3:*"], Resource: [arn("*")] };
const PUBLIC = {
  Version: "2012-10-17",
  Statement: [
    { Effect: "Allow", Principal: { AWS: ["*"] }, Action: ["s3:ListBucket"], Resource: [arn("open-to-all")] },
  ],
};

/** The statements of each policy, by a name for the report. */
function policies(): Map<string, object[]> {
  const made = new Map<string, object[]>();
  const add = (Action: string, element: string, forms: readonly string[]): void => {
    const statement = { Action: [Action], [element]: forms.map(arn) };
    made.set(`Allow ${Action} ${element} ${forms}`, [{ Effect: "Allow", ...statement }]);
    made.set(`Deny ${Action} ${element} ${forms}`, [ALL, { Effect: "Deny", ...statement }]);
  };

  for (const form of FORMS) {
    for (const element of ["Resource", "NotResource"]) add("s3:*", element, [form]);
  }
  for (const action of S3_ACTION_NAMES) add(action, "Resource", ["matrix/*"]);
  return made;
}

/** Those that stream for ever, need a form, or that MinIO takes for another operation. */
const LEFT_OUT = /^(?:Listen|PostObject|CompareReplicaRange|DownloadArchive|Bucket:|RenameObject|AppendObject)/;
/** Both show nothing but that the bucket or the key exists, to a user whose policy allows just this action. */
const EXCUSED = [
  // Later releases of MinIO obey this action, too.
  /^HeadBucket \[Allow s3:HeadBucket /,
  // MinIO asks for the right to read the bucket's policy, and then gives the same fixed response for every object.
  /^GetObjectAcl \[Allow /,
];

async function isDenied(user: AdminClient, operation: Operation): Promise<boolean | null> {
  const { name, method, target, query, header } = operation;

  // Only a list that gives something counts. Objects have none until somebody with a right on the bucket turns them on.
  if (name === "PutObjectAcl") {
    const headers = { "x-amz-acl": "public-read" };
    await user.s3("PUT", `/${BUCKET}/key`, { query: "acl", headers });
    return (await user.s3("GET", `/${BUCKET}/key`, { anonymous: true })).status !== 200;
  }

  const path = { service: "/", bucket: `/${BUCKET}`, object: `/${BUCKET}/key` }[target];
  const values: Record<string, string> = { partNumber: "1", uploadId: "none", select: "&select-type=2" };
  const pairs = query.map((key) => (key.includes("=") ? key : `${key}=${values[key] ?? ""}`));

  const body = query.length > 0 && (method === "PUT" || method === "POST") ? "<Invalid/>" : "";
  const headers = { ...md5Header(body), ...(header !== null && { [header]: `/${BUCKET}/key` }) };
  const { status, code } = await user.s3(method, path, { query: pairs.join("&"), headers, body });
  return status === 501 ? null : code === "AccessDenied";
}

/** A user with rights on the bucket may have turned them on, by an earlier request. */
async function turnOffAcls(sherd: Server): Promise<void> {
  const rule = "<Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule>";
  const body = `<OwnershipControls>${rule}</OwnershipControls>`;
  await sherd.call("PUT", `/${BUCKET}`, { query: "ownershipControls", body, headers: md5Header(body) });
}

const OPERATORS = {
  "s3:prefix": "StringEquals StringNotEquals StringEqualsIgnoreCase StringNotEqualsIgnoreCase StringLike StringNotLike",
  "aws:Referer": "StringEquals StringNotEquals StringLike StringNotLike",
  "s3:versionid": "StringEquals StringNotEquals StringLike StringNotLike",
  "aws:username": "StringEquals StringNotEquals StringLike StringNotLike",
  "s3:x-amz-server-side-encryption": "StringEquals StringNotEquals",
  "s3:max-keys": "NumericEquals NumericNotEquals NumericLessThan NumericGreaterThanEquals",
  "aws:CurrentTime": "DateEquals DateNotEquals DateLessThan DateGreaterThan",
  "aws:SourceIp": "IpAddress NotIpAddress",
  "aws:SecureTransport": "Bool",
};
const WANTED: Readonly<Record<string, readonly string[]>> = {
  "s3:x-amz-server-side-encryption": ["AES256"],
  "s3:max-keys": ["5"],
  "aws:CurrentTime": ["2020-01-01T00:00:00Z"],
  "aws:SourceIp": ["127.0.0.0/8", "192.0.2.0/24"],
  "aws:SecureTransport": ["true", "false"],
};
/** Each value is absent, empty, the wanted one, or another. */
const PROBES: readonly (readonly [method: string, path: string, Options])[] = [
  ["GET", `/${BUCKET}`, {}],
  ["GET", `/${BUCKET}`, { query: "prefix=" }],
  ["GET", `/${BUCKET}`, { query: "max-keys=5&prefix=a", headers: { referer: "a" } }],
  ["GET", `/${BUCKET}`, { query: "max-keys=7&prefix=b", headers: { referer: "b" } }],
  ["GET", `/${BUCKET}/key`, {}],
  ["GET", `/${BUCKET}/key`, { query: "versionId=null" }],
  ["PUT", `/${BUCKET}/key`, {}],
];

/** Policies with each operator, qualifier and effect, but for those of which `sherd plan` warns. */
function* conditionalPolicies(): Generator<[string, object[]]> {
  for (const [key, operators] of Object.entries(OPERATORS)) {
    const names = operators.split(" ").flatMap((name) => [name, `ForAnyValue:${name}`, `ForAllValues:${name}`]);
    const values = WANTED[key] ?? ["a", "", "*"];
    const tests = names.flatMap((name) => values.map((value) => [name, value] as const));

    for (const [name, value] of [...tests, ["Null", "true"], ["Null", "false"]] as const) {
      const statement = { ...ALL, Condition: { [name]: { [key]: [value] } } };
      if (differingConditions(compiledOrDenied({ Version: "2012-10-17", Statement: [statement] })).length > 0) continue;

      yield [`Allow if ${name} ${key} "${value}"`, [statement]];
      yield [`Deny if ${name} ${key} "${value}"`, [ALL, { ...statement, Effect: "Deny" }]];
    }
  }
}

/** Returns a line for each request that MinIO denies and sherd allows, and the number of requests to each server. */
export async function widenedRights(sherd: Server, minio: Server): Promise<{ lines: string[]; requests: number }> {
  const roots = [sherd, minio].map((server) => new AdminClient(server));
  const [ours, theirs] = [sherd, minio].map((server) => new AdminClient(server, USER.name, USER.secret));
  const asRoot = (...request: Parameters<AdminClient["call"]>) =>
    Promise.all(roots.map((root) => root.call(...request)));
  const setPolicy = (Statement: object[]) =>
    asRoot("PUT", "add-canned-policy", { query: "name=matrix", plain: { Version: "2012-10-17", Statement } });

  for (const root of roots) {
    await root.s3("PUT", `/${BUCKET}`);
    await root.s3("PUT", `/${BUCKET}/keeps-the-bucket`);
    await root.s3("PUT", "/open-to-all");
    await root.s3("PUT", "/open-to-all", { query: "policy", body: JSON.stringify(PUBLIC) });
  }
  await setPolicy([ALL]);
  await asRoot("PUT", "add-user", {
    query: `accessKey=${USER.name}`,
    sealed: { secretKey: USER.secret, status: "enabled" },
  });
  await asRoot("PUT", "set-user-or-group-policy", {
    query: `userOrGroup=${USER.name}&policyName=matrix&isGroup=false`,
  });

  const lines: string[] = [];
  let requests = 0;
  for (const [name, statements] of policies()) {
    if ((await setPolicy(statements)).some(({ status }) => status !== 200)) continue; // an action that MinIO lacks
    for (const root of roots) await root.s3("PUT", `/${BUCKET}/key`);

    for (const operation of OPERATIONS.filter((row) => !LEFT_OUT.test(row.name))) {
      if (operation.name === "PutObjectAcl") await turnOffAcls(sherd);
      const [here, there] = await Promise.all([ours, theirs].map((user) => isDenied(user as AdminClient, operation)));
      if (here === false && there === true) lines.push(`${operation.name} [${name}]: allowed | denied`);
      requests++;
    }
  }

  for (const [name, statements] of conditionalPolicies()) {
    if ((await setPolicy(statements)).some(({ status }) => status !== 200)) continue;

    for (const [method, path, options] of PROBES) {
      const [here, there] = await Promise.all([ours, theirs].map((user) => user?.s3(method, path, options)));
      const isWider = here?.code !== "AccessDenied" && there?.code === "AccessDenied";
      if (isWider) lines.push(`${method} ${path}?${options.query ?? ""} [${name}]: allowed | denied`);
      requests++;
    }
  }
  return { lines: lines.filter((line) => !EXCUSED.some((excuse) => excuse.test(line))), requests };
}
