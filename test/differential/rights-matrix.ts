/**
 * A takeover widens nobody's rights. Sends a request for every row of the table of operations to both servers, under
 * policies with each form of resource, each action and both effects. The requests have no valid body, so that those
 * which are allowed change nothing that matters.
 */
import { S3_ACTION_NAMES } from "../../src/iam/policy/s3-actions.ts";
import type { Operation } from "../../src/s3/call/operation.ts";
import { OPERATIONS } from "../../src/s3/operations.ts";
import { AdminClient } from "../s3/admin-client.ts";
import { md5Header } from "../s3/server.ts";
import type { Server } from "./servers.ts";

const BUCKET = "matrix";
const USER = { name: "matrix-user", secret: "a-secret-of-a-user" };
const FORMS = "* */* matrix matrix/ matrix/* matrix* *trix matri? mat*/* matrix/k* matrix/key other/*".split(" ");

const arn = (form: string): string => `arn:aws:s3:::${form}`;
const ALL = { Effect: "Allow", Action: ["s3:*"], Resource: [arn("*")] };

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
const EXCUSED = [
  // MinIO takes these for DeleteBucket.
  /^DeleteBucket(?:OwnershipControls|PublicAccessBlock) \[Deny s3:DeleteBucket /,
  // Its later releases have this action, too.
  /^HeadBucket \[Allow s3:HeadBucket /,
  // It asks for a right on the bucket. Objects have no ACLs here until somebody with such a right turns them on.
  /^(?:Get|Put)ObjectAcl \[Allow /,
];

async function isDenied(user: AdminClient, { method, target, query, header }: Operation): Promise<boolean | null> {
  const path = { service: "/", bucket: `/${BUCKET}`, object: `/${BUCKET}/key` }[target];
  const values: Record<string, string> = { partNumber: "1", uploadId: "none", select: "&select-type=2" };
  const pairs = query.map((key) => (key.includes("=") ? key : `${key}=${values[key] ?? ""}`));

  const body = query.length > 0 && (method === "PUT" || method === "POST") ? "<Invalid/>" : "";
  const headers = { ...md5Header(body), ...(header !== null && { [header]: `/${BUCKET}/key` }) };
  const { status, code } = await user.s3(method, path, { query: pairs.join("&"), headers, body });
  return status === 501 ? null : code === "AccessDenied";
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
      const [here, there] = await Promise.all([ours, theirs].map((user) => isDenied(user as AdminClient, operation)));
      if (here === false && there === true) lines.push(`${operation.name} [${name}]: allowed | denied`);
      requests++;
    }
  }
  return { lines: lines.filter((line) => !EXCUSED.some((excuse) => excuse.test(line))), requests };
}
