/** The commands `anonymous …`. */
import { UsageError } from "#app/config/usage-error.ts";
import { type Call, type Fields, jsonIn } from "../call.ts";
import { unless } from "../connection.ts";
import { openPrefixes, type Permission, permissionOf, type Statement, withPermission } from "../open-access.ts";
import { bucketOf, placeInBucket, type RemotePath } from "../places.ts";

const PERMISSIONS: readonly Permission[] = ["private", "download", "upload", "public"];
const RULE_NAMES = {
  private: "none",
  custom: "custom",
  download: "readonly",
  upload: "writeonly",
  public: "readwrite",
};

export async function setAccess(call: Call): Promise<void> {
  const wanted = PERMISSIONS.find((one) => one === (call.operand(0) === "none" ? "private" : call.operand(0)));
  if (wanted === undefined) throw new UsageError(`the permission is one of ${PERMISSIONS.join(", ")}`);

  const target = call.operand(1);
  const place = placeInBucket(call, target);
  const { server, bucket } = place;
  const policy = await policyOf(place);
  const Statement = withPermission(statementsOf(policy), bucket, prefixOf(place), wanted);

  if (Statement.length === 0) await server.call({ method: "DELETE", bucket, query: { policy: "" } });
  else await server.putSetting(bucket, "policy", JSON.stringify({ Version: "2012-10-17", ...policy, Statement }));

  const permission = permissionOf(Statement, bucket, prefixOf(place));
  const fields = { operation: "set", bucket: target, permission };
  await call.say(`Access permission for \`${target}\` is set to \`${permission}\``, fields);
}

export async function getAccess(call: Call): Promise<void> {
  const fields = await accessAt(call, "get");
  await call.say(`Access permission for \`${call.operand(0)}\` is \`${fields.permission}\``, fields);
}

export async function getPolicy(call: Call): Promise<void> {
  const fields = await accessAt(call, "get-json");
  await call.say(JSON.stringify(fields.anonymous ?? {}), fields);
}

async function accessAt(call: Call, operation: string) {
  const place = placeInBucket(call, call.operand(0));
  const policy = await policyOf(place);

  const permission = permissionOf(statementsOf(policy), place.bucket, prefixOf(place));
  return { operation, bucket: call.operand(0), permission, anonymous: policy ?? undefined };
}

export async function listAccess(call: Call): Promise<void> {
  const place = placeInBucket(call, call.operand(0));
  const statements = statementsOf(await policyOf(place));

  for (const prefix of openPrefixes(statements, place.bucket).filter((one) => one.startsWith(prefixOf(place)))) {
    const resource = `${place.bucket}/${prefix}*`;
    const allow = RULE_NAMES[permissionOf(statements, place.bucket, prefix)];
    await call.say(`${resource} => ${allow}`, { resource, allow });
  }
}

export async function setPolicy(call: Call): Promise<void> {
  const file = call.operand(0);
  const target = call.operand(1);
  const { server, bucket } = bucketOf(call, target);
  await server.putSetting(bucket, "policy", await call.document(file));

  const fields = { operation: "set-json", bucket: target, permission: file };
  await call.say(`Access permission for \`${target}\` is set from \`${file}\``, fields);
}

/** Returns the prefix without a final star, which scripts write because the policy will have it. */
function prefixOf({ key }: RemotePath): string {
  return key.replace(/\*$/, "");
}

async function policyOf({ server, bucket }: RemotePath): Promise<Fields | null> {
  const response = await unless("NoSuchBucketPolicy", server.call({ method: "GET", bucket, query: { policy: "" } }));
  return response && jsonIn(response.body.toString(), "the bucket's policy");
}

function statementsOf(policy: Fields | null): Statement[] {
  return [policy?.["Statement"] ?? []].flat() as Statement[];
}
