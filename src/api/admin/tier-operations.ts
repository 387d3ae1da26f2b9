/** Admin API: remote tiers, for `mc ilm tier` and `sherd tier`. Source: docs/features/tiers.md. */

import { z } from "zod";
import { redactUrls } from "#base/core/formats/url-secrets.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { requireRightsToSend, tieredPrefixes } from "#domain/object/sent-objects.ts";
import {
  bucketFilling,
  type ClassUsage,
  isTierEmpty,
  probeTier,
  usageByClass,
} from "#features/tiers/administration.ts";
import { recallTier, verifyTier } from "#features/tiers/survey.ts";
import {
  BACKEND,
  type Backend,
  backendOf,
  originOf,
  TIER_TYPES,
  type TierConfig,
} from "#features/tiers/tier-config.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply, linesReply, textField } from "./call.ts";
import { AdminError } from "./errors.ts";

const RESERVED = ["STANDARD", "REDUCED_REDUNDANCY"];
const NEW_TIER = z.object({ Name: z.string(), Type: z.string(), S3: BACKEND.nullish(), MinIO: BACKEND.nullish() });

/** Adds a tier after writing, reading and deleting an object there. */
export async function addTier(call: AdminCall): Promise<AdminReply> {
  const given = NEW_TIER.safeParse(await call.openedJson()).data;
  if (given === undefined) throw new AdminError("XMinioAdminTierInvalidConfig", "The body is not a tier.");

  const { Name, Type } = given;
  if (Name === "") throw new AdminError("XMinioAdminTierNameEmpty", "A tier needs a name.");
  if (Name !== Name.toUpperCase() || !/^[!-~]{1,255}$/.test(Name)) {
    throw new AdminError("XMinioAdminTierNameNotUpperCase", "The name of a tier must be upper case ASCII.");
  }
  if (RESERVED.includes(Name)) throw new AdminError("XMinioAdminTierReserved", `${Name} is a storage class.`);

  const backend = blockOf(given);
  if (backend == null || backend.AccessKey === "") {
    throw new AdminError(
      "XMinioAdminTierTypeUnsupported",
      "Tiers must have the type s3 or minio, and an access key. Azure, Google Cloud and AWS roles are not supported.",
    );
  }
  call.requireDestination(originOf(backend));

  const blocks = { S3: Type === "s3" ? backend : null, Azure: null, GCS: null, MinIO: Type === "s3" ? null : backend };
  await change(call, async (tiers) => {
    if (tiers.has(Name)) throw new AdminError("XMinioAdminTierAlreadyExists", "Specified remote tier already exists");

    await requireRightsToFill(call, Name);
    await probe(call, backend);
    if (call.optional("force") !== "true" && !(await isEmpty(call, backend))) {
      throw new AdminError("XMinioAdminTierBackendInUse", "There are objects below the tier's prefix already.");
    }

    tiers.set(Name, { Version: "v1", Type: TIER_TYPES.indexOf(Type as "s3"), Name, ...blocks });
  });
  return emptyReply(204);
}

/** The block of settings that belongs to the tier's type, if that is supported. */
function blockOf({ Type, S3, MinIO }: z.infer<typeof NEW_TIER>): Backend | null | undefined {
  if (Type === "s3") return S3;
  return Type === "minio" ? MinIO : null;
}

/** Lists the tiers without their secrets. */
export async function listTiers(call: AdminCall): Promise<AdminReply<"GET tier">> {
  const shown = (block: unknown) => {
    const { Endpoint, AccessKey, Bucket, Prefix, Region, StorageClass } = BACKEND.parse(block ?? {});
    if (block == null) return {};
    return { Endpoint: redactUrls(Endpoint), AccessKey, SecretKey: "REDACTED", Bucket, Prefix, Region, StorageClass };
  };

  const tiers = await call.context.tiers.registry.all();
  return jsonReply(
    [...tiers.values()].map((tier) => ({
      Version: "v1",
      Type: TIER_TYPES[tier.Type],
      Name: tier.Name,
      S3: shown(tier.S3),
      Azure: shown(tier["Azure"]),
      GCS: shown(tier["GCS"]),
      MinIO: shown(tier.MinIO),
    })),
  );
}

/** Checks that the tier can be written, read and deleted from. */
export async function checkTier(call: AdminCall): Promise<AdminReply> {
  await probe(call, namedIn(call, await call.context.tiers.registry.all()));
  return emptyReply(204);
}

/** Replaces the keys of a tier. */
export async function editTier(call: AdminCall): Promise<AdminReply> {
  const keys = await call.openedJson();
  const AccessKey = textField(keys, "access");
  const SecretKey = textField(keys, "secret");
  if (AccessKey === "" || SecretKey === "") {
    throw new AdminError("XMinioAdminTierMissingCredentials", "An access key and a secret key are needed.");
  }

  await change(call, (tiers) => probe(call, Object.assign(namedIn(call, tiers), { AccessKey, SecretKey })));
  return emptyReply(204);
}

/** Removes a tier that no rule names. Without `force` it must be empty. */
export async function removeTier(call: AdminCall): Promise<AdminReply> {
  const name = call.names[0] ?? "";
  await change(call, async (tiers) => {
    if (!tiers.has(name)) return;
    await requireUnused(call, name, "");
    if (call.optional("force") !== "true" && !(await isEmpty(call, namedIn(call, tiers)))) {
      throw new AdminError("XMinioAdminTierBackendNotEmpty", "The tier is not empty: see `sherd tier recall`.");
    }
    tiers.delete(name);
  });
  return emptyReply(204);
}

/** Counts the versions of each tier and storage class in the key index. There are no daily figures. */
export async function tierStats(call: AdminCall): Promise<AdminReply<"GET tier-stats">> {
  const { objects, clock } = call.node;
  const { tiers } = call.context;
  const configs = await tiers.registry.all();
  if (configs.size === 0) return jsonReply(null);

  const usages = await usageByClass(objects, [...RESERVED, ...configs.keys()], call.request.signal);

  const Bins = Array.from({ length: 24 }, () => statsOf({ bytes: 0, versions: 0, objects: 0 }));
  const DailyStats = { Bins, UpdatedAt: new Date(clock.nowMs()).toISOString() };
  const typeOf = (name: string): string => TIER_TYPES[configs.get(name)?.Type ?? -1] ?? "internal";
  return jsonReply(
    [...usages].map(([Name, usage]) => ({ Name, Type: typeOf(Name), Stats: statsOf(usage), DailyStats })),
  );
}

function statsOf({ bytes, versions, objects }: ClassUsage) {
  return { totalSize: bytes, numVersions: versions, numObjects: objects };
}

/** Streams the progress and the problems of `sherd tier verify` or `recall`, as lines of JSON. */
export function surveyTier(verb: "verify" | "recall"): (call: AdminCall) => Promise<AdminReply> {
  return async (call) => {
    const { objects } = call.node;
    const { tiers } = call.context;

    const survey = {
      objects,
      tiers,
      tier: call.names[0] ?? "",
      bucket: call.optional("bucket"),
      signal: call.request.signal,
      shownKey: (bucket: string, key: string) => call.shownKey(bucket, key),
    };

    namedIn(call, await tiers.registry.all()); // throws unless the tier can be used
    if (survey.bucket !== "") await bucketOf(objects, survey.bucket);
    if (verb === "recall") await requireUnused(call, survey.tier, survey.bucket);

    async function* lines() {
      const readsContent = call.optional("content") === "true";
      for await (const line of verb === "verify" ? verifyTier(survey, readsContent) : recallTier(survey)) {
        call.confirm();
        yield line;
      }
    }
    return linesReply(lines(), "application/x-ndjson");
  };
}

function change(call: AdminCall, edit: (tiers: Map<string, TierConfig>) => Promise<void>): Promise<void> {
  return call.context.tiers.registry.change(edit, () => call.confirm());
}

function namedIn(call: AdminCall, tiers: ReadonlyMap<string, TierConfig>): Backend {
  const tier = tiers.get(call.names[0] ?? "");
  if (tier === undefined) throw new AdminError("XMinioAdminTierNotFound", "Specified remote tier was not found");

  const backend = backendOf(tier);
  if (backend === null) {
    throw new AdminError("XMinioAdminTierTypeUnsupported", "Only tiers of the types s3 and minio are supported.");
  }
  return backend;
}

/**
 * Checks that the caller may read the objects that existing rules would move to a new tier. Rules can name a tier
 * before it exists, for example after a takeover. The new tier would get their objects.
 */
async function requireRightsToFill(call: AdminCall, name: string): Promise<void> {
  if (call.rights.mayEverything) return;

  for await (const { settings } of call.node.objects.buckets.list()) {
    if (settings === null) continue;
    await requireRightsToSend(call.objects(), settings, tieredPrefixes(settings.lifecycle, name));
  }
}

async function requireUnused(call: AdminCall, name: string, only: string): Promise<void> {
  const bucket = await bucketFilling(call.node.objects.buckets, name, only);

  if (bucket === null) return;
  throw new AdminError(
    "XMinioAdminTierBackendInUse",
    `A lifecycle rule of ${bucket} moves objects to ${name}: remove it first.`,
  );
}

function isEmpty({ context }: AdminCall, backend: Backend): Promise<boolean> {
  return reaching(() => isTierEmpty(context.tiers.registry.connect(backend)));
}

function probe({ context, node }: AdminCall, backend: Backend): Promise<void> {
  return reaching(() => probeTier(context.tiers.registry.connect(backend), node.rng));
}

async function reaching<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (!(cause instanceof RemoteError)) throw cause;
    throw new AdminError("XMinioAdminTierInsufficientPermissions", `The tier cannot be used: ${cause.message}`);
  }
}
