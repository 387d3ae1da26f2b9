/** Sets up the other side of a bucket's replication, with credentials that a caller has just given for it. */
import { createHash } from "node:crypto";
import {
  allChildren,
  contentOf,
  firstChild,
  textOf,
  type XmlContent,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import { RemoteClient, type RemoteDeps } from "#base/remote/client.ts";
import { credentialsProblem, isMissing, RemoteError } from "#base/remote/errors.ts";
import { probeVersioning } from "#base/remote/probe.ts";
import { storedDocument } from "#domain/bucket/stored-document.ts";
import { ReplicationError } from "./errors.ts";
import { unusable } from "./target-check.ts";
import type { RemoteTarget } from "./targets.ts";

const TIMEOUT_MS = 30_000;
const DEFAULT_REGIONS = ["", "us-east-1"];

/**
 * Creates the target's bucket if it is missing, and enables its versioning. Throws ReplicationError if the target is
 * unreachable or refuses.
 */
export async function prepareTarget(deps: RemoteDeps, target: RemoteTarget, hasObjectLock: boolean): Promise<void> {
  const client = new RemoteClient(target.endpoint, deps);
  const { bucket } = target;

  try {
    const found = await probeVersioning(client, bucket).catch(nullIfNoBucket);
    if (found?.isVersioned === true) return;
    if (found === null) await createBucket(client, target, hasObjectLock);

    await putSetting(client, bucket, "versioning", storedDocument("VersioningConfiguration", [["Status", "Enabled"]]));
  } catch (error) {
    throw refusal(target, `The bucket ${bucket} cannot be set up there`, error);
  }
}

async function createBucket(client: RemoteClient, target: RemoteTarget, hasObjectLock: boolean): Promise<void> {
  const { region } = target.endpoint;
  const headers: Record<string, string> = hasObjectLock ? { "x-amz-bucket-object-lock-enabled": "true" } : {};
  const body = DEFAULT_REGIONS.includes(region)
    ? undefined
    : storedDocument("CreateBucketConfiguration", [["LocationConstraint", region]]);

  await client.call({ method: "PUT", bucket: target.bucket, headers, body, timeoutMs: TIMEOUT_MS });
}

function nullIfNoBucket(error: unknown): null {
  if (error instanceof RemoteError && error.s3Code === "NoSuchBucket") return null;
  throw error;
}

/** What a rule selects. The fields are those of `ReplicationRule`. */
interface RuleChoices {
  readonly prefix: string;
  readonly existingObjects: boolean;
  readonly deleteMarkers: boolean;
  readonly purges: boolean;
}

export interface WayBack {
  /** The body of `set-remote-target` that names this bucket, encrypted for the target's secret key. */
  readonly sealedTarget: Uint8Array;
  readonly rule: RuleChoices;
}

/**
 * Makes the target, which must be sherd or MinIO, replicate to this bucket. Its other rules stay, and a repetition adds
 * nothing. Throws ReplicationError if the target is unreachable or refuses.
 */
export async function replicateBack(deps: RemoteDeps, target: RemoteTarget, way: WayBack): Promise<void> {
  const client = new RemoteClient(target.endpoint, deps);
  const { bucket } = target;

  try {
    const existing = await readRules(client, bucket);
    const arn = await setRemoteTarget(client, bucket, way.sealedTarget);

    const isThere = existing.some((rule) => textOf(firstChild(rule, "Destination") ?? rule, "Bucket") === arn);
    if (isThere) return;

    const priority = 1 + Math.max(0, ...existing.map((rule) => Number(textOf(rule, "Priority")) || 0));
    const rules = [...existing.map(contentOf), ruleFor(arn, priority, way.rule)];
    await putSetting(client, bucket, "replication", storedDocument("ReplicationConfiguration", rules));
  } catch (error) {
    throw refusal(target, "The other server refuses", error);
  }
}

async function readRules(client: RemoteClient, bucket: string): Promise<XmlElement[]> {
  const request = { method: "GET", bucket, query: { replication: "" }, timeoutMs: TIMEOUT_MS } as const;
  try {
    const { xml } = await client.callXml(request, "ReplicationConfiguration");
    if (textOf(xml, "Role")) {
      const message = "The bucket there has rules in the old form with a Role. Add the rule there.";
      throw new ReplicationError("Invalid", message);
    }
    return allChildren(xml, "Rule");
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

/** Returns the ARN under which the other server knows this bucket. */
async function setRemoteTarget(client: RemoteClient, bucket: string, body: Uint8Array): Promise<string> {
  const path = "/minio/admin/v3/set-remote-target";
  const response = await client.call({ method: "PUT", path, query: { bucket }, body, timeoutMs: TIMEOUT_MS });

  const [, arn] = /^"(arn:[\w:.-]{1,300})"\s*$/.exec(response.body.toString()) ?? [];
  if (arn === undefined) throw new RemoteError("BadResponse", `${client.host} did not send an ARN`);
  return arn;
}

function ruleFor(arn: string, priority: number, rule: RuleChoices): XmlContent {
  const status = (name: string, isOn: boolean): XmlContent => [name, [["Status", isOn ? "Enabled" : "Disabled"]]];
  return [
    "Rule",
    [
      ["ID", `back-${createHash("sha256").update(arn).digest("hex").slice(0, 16)}`],
      ["Status", "Enabled"],
      ["Priority", priority],
      status("DeleteMarkerReplication", rule.deleteMarkers),
      status("DeleteReplication", rule.purges),
      status("ExistingObjectReplication", rule.existingObjects),
      ["Filter", [["Prefix", rule.prefix]]],
      ["Destination", [["Bucket", arn]]],
    ],
  ];
}

async function putSetting(client: RemoteClient, bucket: string, name: string, body: Uint8Array): Promise<void> {
  const headers = { "content-md5": createHash("md5").update(body).digest("base64") };
  await client.call({ method: "PUT", bucket, query: { [name]: "" }, headers, body, timeoutMs: TIMEOUT_MS });
}

/** Converts a RemoteError to a ReplicationError. Quotes only what an S3 server has said: see `unusable`. */
function refusal(target: RemoteTarget, summary: string, error: unknown): unknown {
  if (!(error instanceof RemoteError)) return error;
  if (error.s3Code === "" || credentialsProblem(error) !== null) return unusable(target, error);

  return new ReplicationError("TargetDenies", `${summary}: ${error.message}`, {}, { cause: error });
}
