/** The commands `mb`, `rb` and `version`. */

import { UsageError } from "#app/config/usage-error.ts";
import { textOf, writeElement } from "#base/core/formats/xml.ts";
import { makeFolder } from "#base/sys/user-files.ts";
import { type Call, ClientError } from "../call.ts";
import { unless } from "../connection.ts";
import { eachBucket } from "../listing.ts";
import { bucketOf, folderPrefix, nameOf, placeInBucket, placeOf, type RemotePath, remotePlaceOf } from "../places.ts";
import { entriesToRemove, removeAll } from "./remove.ts";

/** Creates the bucket that each operand names. With a key, the operand is a folder, and its bucket may exist. */
export async function makeBuckets(call: Call): Promise<void> {
  await call.forEachOperand(async (operand) => {
    const created = (): Promise<void> =>
      call.say(`Bucket created successfully \`${operand}\`.`, { bucket: operand, region: "" });

    // A folder on a server's only drive is a bucket. A name with a slash is more likely a mistyped alias.
    if (!operand.includes("/") && placeOf(call, operand).kind === "local") {
      if (call.has("with-lock") || call.has("with-versioning")) throw new ClientError("a local folder has no versions");
      await makeFolder(operand);
      return await created();
    }

    const place = placeInBucket(call, operand);
    const { server, bucket, key } = place;
    const mayExist = call.has("ignore-existing") || key !== "";

    const making = makeBucket(call, place);
    await (mayExist ? unless("BucketAlreadyOwnedByYou", making) : making);

    if (key !== "") await server.call({ method: "PUT", bucket, key: folderPrefix(key), body: new Uint8Array(0) });
    if (call.has("with-versioning")) await putVersioning(place, "Enabled");
    await created();
  });
}

async function makeBucket(call: Call, { server, bucket }: RemotePath): Promise<void> {
  const region = call.text("region") || "us-east-1";
  const location = writeElement(["CreateBucketConfiguration", [["LocationConstraint", region]]]);
  const body = Buffer.from(region === "us-east-1" ? "" : location);

  const headers = call.has("with-lock") ? { "x-amz-bucket-object-lock-enabled": "true" } : {};
  await server.call({ method: "PUT", bucket, headers, body });
}

export async function removeBuckets(call: Call): Promise<void> {
  await call.forEachOperand(async (operand) => {
    const named = remotePlaceOf(call, operand);
    if (named.key !== "") throw new ClientError('this is not a bucket; "rm -r --force" removes a folder');
    if (named.bucket === "" && !(call.has("force") && call.has("dangerous"))) {
      throw new UsageError("removing all buckets needs --force and --dangerous");
    }

    for (const place of await eachBucket(named)) {
      const removing = removeBucket(call, place);
      await (call.has("force") ? unless("NoSuchBucket", removing) : removing);
    }
  });
}

async function removeBucket(call: Call, place: RemotePath): Promise<void> {
  if (call.has("force")) await removeAll(call, place, entriesToRemove(place, "versions", true), null);
  await place.server.call({ method: "DELETE", bucket: place.bucket });

  await call.say(`Removed \`${nameOf(place)}\` successfully.`, { bucket: nameOf(place) });
}

export async function setVersioning(call: Call, verb: "enable" | "suspend"): Promise<void> {
  const url = call.operand(0);
  const status = verb === "enable" ? "Enabled" : "Suspended";
  await putVersioning(bucketOf(call, url), status);

  const fields = { Op: verb, url, versioning: { status: "", MFADelete: "" } };
  await call.say(`${url} versioning is ${status.toLowerCase()}`, fields);
}

export async function versioningInfo(call: Call): Promise<void> {
  const url = call.operand(0);
  const status = await versioningOf(bucketOf(call, url));

  const text = status === "" ? `${url} is un-versioned` : `${url} versioning is ${status.toLowerCase()}`;
  await call.say(text, { Op: "info", url, versioning: { status, MFADelete: "" } });
}

/** Fetches a bucket's versioning status: "Enabled", "Suspended" or "". */
async function versioningOf({ server, bucket }: RemotePath): Promise<string> {
  const xml = await server.setting(bucket, "versioning", "VersioningConfiguration");
  return textOf(xml, "Status") ?? "";
}

async function putVersioning({ server, bucket }: RemotePath, status: string): Promise<void> {
  await server.putSetting(bucket, "versioning", ["VersioningConfiguration", [["Status", status]]]);
}
