/** The operations behind `mc admin replicate`, except `status`. Source: docs/reference/admin.md §3.4. */

import { z } from "zod";
import { validated } from "#base/core/formats/validated.ts";
import { isUnrestricted } from "#domain/iam/principal.ts";
import type { Membership, Site } from "#features/sites/membership.ts";
import { addSites, removeSites, setExpiryReplication, updateSite } from "#features/sites/site-changes.ts";
import { accessKeyOf } from "#features/sites/site-keys.ts";
import { cancelSiteResync, siteResyncStatus, startSiteResync } from "#features/sites/site-resync.ts";
import { type AdminCall, type AdminReply, jsonReply, linesReply } from "../call.ts";
import { AdminError } from "../errors.ts";

export const NEVER = "0001-01-01T00:00:00Z";
const RESYNC_POLL_MS = 1_000;

const Addresses = z.array(
  z.object({ name: z.string().min(1).max(128), endpoints: z.string(), accessKey: z.string(), secretKey: z.string() }),
);
const PeerInfo = z.object({
  deploymentID: z.string(),
  endpoint: z.string().default(""),
  sync: z.string().default(""),
  defaultbandwidth: z.object({ bandwidthLimitPerBucket: z.number().nonnegative(), set: z.boolean() }).optional(),
});
const Removal = z.object({ sites: z.array(z.string()).nullish(), all: z.boolean().default(false) });

/** A site in the form that mc expects. */
export function peerInfo({ endpoint, name, id, bytesPerSecond }: Site, { replicatesExpiry = false }: Membership) {
  const defaultbandwidth = { bandwidthLimitPerBucket: bytesPerSecond, set: bytesPerSecond > 0, updatedAt: NEVER };
  return { endpoint, name, deploymentID: id, sync: "", defaultbandwidth, "replicate-ilm-expiry": replicatesExpiry };
}

export async function addSiteReplication(call: AdminCall): Promise<AdminReply<"PUT site-replication/add">> {
  // The other sites get everything, including root's access keys.
  const requireRoot = (): void => {
    if (!isUnrestricted(call.principal)) throw new AdminError("AccessDenied", "Only root can add sites.");
  };
  requireRoot();
  const addresses = parsed(Addresses, await call.opened()).map((site) => ({ ...site, endpoint: site.endpoints }));
  requireRoot(); // the key may have been restricted while the body was held back

  const replicatesExpiry = call.optional("replicateILMExpiry") === "true";
  const { notes, failures } = await addSites(call.context.sites, addresses, { replicatesExpiry });
  if (failures.length > 0) {
    // The notes are included, because a second attempt no longer sees what the first attempt has changed.
    throw refused(
      [`Not all sites have joined. Run the same command again. ${failures.join("; ")}.`, ...notes].join(" "),
    );
  }
  return jsonReply({ success: true, status: ["The sites replicate to each other now.", ...notes].join(" ") });
}

export function siteReplicationInfo({ context }: AdminCall): Promise<AdminReply<"GET site-replication/info">> {
  const { group } = context.sites;
  if (group === null) return Promise.resolve(jsonReply({ enabled: false }));

  const { own, membership } = group;
  const sites = membership.sites.map((site) => peerInfo(site, membership));
  const info = { name: own.name, sites, serviceAccountAccessKey: accessKeyOf(own) };
  return Promise.resolve(jsonReply({ enabled: true, ...info }));
}

export async function editSiteReplication(call: AdminCall): Promise<AdminReply<"PUT site-replication/edit">> {
  const enables = call.optional("enableILMExpiryReplication") === "true";
  const disables = call.optional("disableILMExpiryReplication") === "true";
  if (enables && disables) throw refused("Either enable or disable the replication of expiry rules.");
  if (enables || disables) {
    const failures = await setExpiryReplication(call.context.sites, enables);
    return updated(`Expiry rules are ${enables ? "replicated" : "local to each site"} now.`, failures);
  }

  const { deploymentID: id, endpoint, sync, defaultbandwidth: limit } = parsed(PeerInfo, await call.opened());

  // The other sites would send all objects to the new address.
  const known = call.context.sites.requireGroup().membership.sites.find((site) => site.id === id);
  if (endpoint !== "" && endpoint !== known?.endpoint && !isUnrestricted(call.principal)) {
    throw new AdminError("AccessDenied", "Only root can change the address of a site.");
  }
  if (sync === "enable") throw new AdminError("NotImplemented", "Replication is always asynchronous.");

  const bytesPerSecond = limit?.set === true ? limit.bandwidthLimitPerBucket : undefined;
  const failures = await updateSite(call.context.sites, { id, endpoint: endpoint || undefined, bytesPerSecond });
  return updated("The site was updated.", failures);
}

function updated(status: string, failures: readonly string[]) {
  const late =
    failures.length === 0 ? "" : ` Other sites receive the change when they reconnect: ${failures.join("; ")}`;
  return jsonReply({ success: true, status: status + late });
}

export async function removeSiteReplication(call: AdminCall): Promise<AdminReply<"PUT site-replication/remove">> {
  const { sites, all } = parsed(Removal, await call.body(64 * 1024));
  const failures = await removeSites(call.context.sites, all ? null : (sites ?? []));

  // mc prints the details unless it gets exactly this text.
  if (failures.length === 0) {
    return jsonReply({ status: "Requested site(s) were removed from cluster replication successfully." });
  }

  const advice = "A removed site that was not reached keeps its list of sites. Clear it there with --all --force.";
  return jsonReply({ status: "Partial", errorDetail: `${failures.join("; ")}. ${advice}` });
}

export async function resyncSite(call: AdminCall): Promise<AdminReply<"PUT site-replication/resync/op">> {
  const { rng } = call.node;
  const { sites } = call.context;
  const op = call.parameter("operation");
  if (op !== "start" && op !== "cancel") throw new AdminError("InvalidArgument", "The operation is start or cancel.");

  const peer = parsed(PeerInfo, await call.body(64 * 1024)).deploymentID;
  const [running] = op === "cancel" ? (await siteResyncStatus(sites, peer)).buckets.values() : [];
  if (op === "cancel" && running === undefined) throw refused("There is no resync to this site.");

  const id = running?.id ?? rng.uuid();
  const failures = await (op === "start" ? startSiteResync(sites, peer, id) : cancelSiteResync(sites, peer));

  const buckets = [...failures].map(([bucket, errorDetail]) => ({ bucket, status: "Failed", errorDetail }));
  const errorDetail = failures.size === 0 ? undefined : `It has failed for ${[...failures.keys()].join(", ")}.`;
  return jsonReply({ op, id, status: op === "start" ? "Ongoing" : "Canceled", buckets, errorDetail });
}

/** Streams the progress of a site's resync until it ends. */
export async function resyncMetrics(call: AdminCall): Promise<AdminReply> {
  const first = await resyncProgress(call);
  const { clock } = call.node;
  const { server } = call.context;
  const limit = Number(call.optional("n")) || Number.POSITIVE_INFINITY;

  async function* lines() {
    let siteResync = first;
    for (let count = 1; ; count++) {
      const final = siteResync.resyncStatus !== "Ongoing" || count >= limit;
      yield { hosts: [server.endpoint], aggregated: { siteResync }, final };
      if (final) return;

      await clock.sleep(RESYNC_POLL_MS + siteResync.numBuckets);
      call.request.signal.throwIfAborted();
      call.confirm();
      siteResync = await resyncProgress(call);
    }
  }

  return linesReply(lines());
}

async function resyncProgress(call: AdminCall) {
  const deplID = call.parameter("by-depID");
  const { buckets, failures } = await siteResyncStatus(call.context.sites, deplID);
  const all = [...buckets.values()];
  const [first] = all;
  if (first === undefined) throw refused("There is no resync to this site.");

  const sum = (of: (one: (typeof all)[number]) => number): number => all.reduce((total, one) => total + of(one), 0);
  const failedBuckets = [
    ...failures.keys(),
    ...[...buckets].flatMap(([name, one]) => (one.state === "Failed" ? [name] : [])),
  ];
  const [bucket, ongoing] = [...buckets].find(([, one]) => one.state === "Ongoing") ?? [];
  const endedAs = failedBuckets.length > 0 ? "Failed" : "Completed";
  const now = new Date(call.node.clock.nowMs()).toISOString();

  return {
    collected: now,
    resyncStatus: ongoing !== undefined ? "Ongoing" : endedAs,
    startTime: new Date(first.startedMs).toISOString(),
    lastUpdate: now,
    numBuckets: all.length,
    resyncID: first.id,
    deplID,
    completedReplicationSize: sum(({ sent }) => sent.bytes),
    replicationCount: sum(({ sent }) => sent.count),
    failedReplicationSize: sum(({ failed }) => failed.bytes),
    failedReplicationCount: sum(({ failed }) => failed.count),
    failedBuckets,
    bucket,
    object: ongoing && (await call.shownKey(bucket ?? "", ongoing.lastKey)),
  };
}

/** Handles the RPCs by which MinIO's sites join each other. MinIO shows the message to the administrator. */
export function refuseMinioPeer(): Promise<AdminReply> {
  throw new AdminError(
    "NotImplemented",
    "sherd cannot be a site of a MinIO deployment. Use mc replicate add for single buckets, or sherd import.",
  );
}

function refused(message: string): AdminError {
  return new AdminError("XMinioSiteReplicationInvalidRequest", message);
}

/** Parses and validates a JSON body. The error does not quote the body, which may have secrets. */
function parsed<T>(schema: z.ZodType<T>, body: Uint8Array): T {
  try {
    return validated(schema, JSON.parse(Buffer.from(body).toString()));
  } catch {
    throw new AdminError("XMinioAdminConfigBadJSON", "The body does not describe sites.");
  }
}
