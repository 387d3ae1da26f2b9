/**
 * Admin API: makes short links. They are listed and ended as service accounts. Source: docs/reference/admin.md §3.11.
 */

import { encodeS3 } from "#base/core/sigv4.ts";
import { generationOf } from "#domain/bucket/metadata-format.ts";
import { newSecretKey } from "#domain/iam/key-text.ts";
import { addServiceAccount } from "#domain/iam/service-accounts.ts";
import {
  accessKeyOfLink,
  LINK_PATH,
  linkClaims,
  linkPolicy,
  newLinkId,
  type Shared,
  sharedName,
} from "#domain/iam/shared-link.ts";
import { isBucketName } from "#domain/object/context/names.ts";
import { type AdminCall, type AdminReply, textField } from "../call.ts";
import { AdminError } from "../errors.ts";
import { expiryFrom, providerClaims, restrictionOf, withDuration } from "./access-keys.ts";

const KEY_BYTES_MAX = 1024;
const DESCRIPTION_MAX = 256;

/**
 * Creates a short link. Takes `{bucket, key, expiration}`. A key that is empty or ends with "/" is a folder. Responds
 * with the encrypted `{path, accessKey}`. The link gives nothing that the caller lacks: each visit is authorized as the
 * caller's.
 */
export async function createShortLink(call: AdminCall): Promise<AdminReply<"POST sherd/links">> {
  const body = await call.json();
  const expiresNs = expiryFrom(textField(body, "expiration"));
  if (expiresNs === null) throw new AdminError("InvalidArgument", "A link needs an expiration.");
  if (body["key"] == null) throw new AdminError("InvalidArgument", 'A link needs a key. "" is the whole bucket.');

  const requireRight = (): void => call.requireNow("CreateServiceAccount", true, withDuration(call, expiresNs));
  requireRight();
  const shared = await sharedAt(call, textField(body, "bucket"), textField(body, "key"));

  const { rng } = call.node;
  const id = newLinkId(rng);
  const accessKey = accessKeyOfLink(id);
  await call.change(async (change) => {
    requireRight();
    const own = change.state.find(call.principal.accessKey)?.identity;
    await addServiceAccount(change, {
      parent: call.ownUser,
      groups: own?.groups ?? [],
      claims: { ...providerClaims(call, own), ...linkClaims(shared) },
      accessKey,
      secretKey: newSecretKey(rng),
      inlinePolicy: restrictionOf(call, own, linkPolicy(shared)),
      name: `link-${accessKey.slice(0, 8)}`,
      description: descriptionOf(shared),
      expiresNs,
      madeBy: call.principal.accessKey,
    });
  });

  const name = encodeS3(sharedName(shared), false);
  return await call.sealed({ path: `${LINK_PATH}${id}/${name}${shared.isFolder ? "/" : ""}`, accessKey });
}

async function sharedAt({ context }: AdminCall, name: string, key: string): Promise<Shared> {
  if (!key.isWellFormed() || Buffer.byteLength(key) > KEY_BYTES_MAX) {
    throw new AdminError("InvalidArgument", `A key is Unicode text of at most ${KEY_BYTES_MAX} bytes.`);
  }

  const bucket = isBucketName(name) ? await context.node.objects.buckets.get(name) : null;
  if (bucket === null) throw new AdminError("NoSuchBucket", "The specified bucket does not exist");

  return {
    bucket: name,
    key,
    isFolder: key === "" || key.endsWith("/"),
    createdMs: context.node.clock.nowMs(),
    deploymentId: context.server.deploymentId,
    bucketCreated: `${bucket.createdNs}`,
    bucketGeneration: generationOf(bucket.metadata),
  };
}

/** The path, for lists of access keys. */
function descriptionOf({ bucket, key, isFolder }: Shared): string {
  const path = `${bucket}/${key}`;
  if (path.length <= DESCRIPTION_MAX) return path;
  return `${path.slice(0, DESCRIPTION_MAX - 2).toWellFormed()}…${isFolder ? "/" : ""}`;
}
