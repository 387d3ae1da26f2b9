/** The commands `admin replicate …`, for site replication. A site has the name of the alias with which it was added. */

import { UsageError } from "#app/config/usage-error.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import type { WholeResponse } from "#base/remote/client.ts";
import type { Site, SiteStatus } from "#base/responses/sites.ts";
import { AdminApi, parsed } from "../admin-api.ts";
import { type Call, ClientError, type Fields } from "../call.ts";
import { remotePlaceOf } from "../places.ts";

const VERSION = { "api-version": "1" };
/** The bit of `types` that asks for the progress of a resync. */
const RESYNC_METRICS = "16";
/** Longer than the server waits for the other sites, so that a retry does not start a second, concurrent join. */
const JOIN_TIMEOUT_MS = 10 * 60_000;

/** What is counted: its label, its name in the counts, and the field that lists those that differ. */
const KINDS = [
  ["buckets", "Buckets", "BucketStats"],
  ["users", "Users", "UserStats"],
  ["groups", "Groups", "GroupStats"],
  ["policies", "IAMPolicies", "PolicyStats"],
  ["expiry rules", "ILMExpiryRules", "ILMExpiryStats"],
] as const;

export async function add(call: Call): Promise<void> {
  const sites = call.operands.map((operand) => {
    const { name, alias } = remotePlaceOf(call, operand).server;
    return { name, endpoints: alias.url, accessKey: alias.accessKey, secretKey: alias.secretKey };
  });

  const query = { ...VERSION, replicateILMExpiry: String(call.has("replicate-ilm-expiry")) };
  const api = new AdminApi(call, call.operand(0), JOIN_TIMEOUT_MS);
  await report(call, await api.sendSealed("PUT", "site-replication/add", query, sites));
}

export async function update(call: Call): Promise<void> {
  const enables = call.has("enable-ilm-expiry-replication");
  const disables = call.has("disable-ilm-expiry-replication");
  const endpoint = call.text("endpoint");
  const limit = call.bytes("bucket-bandwidth");

  const changesSite = endpoint !== undefined || limit !== undefined;
  if (changesSite === (enables || disables)) {
    throw new UsageError("give --endpoint or --bucket-bandwidth, or else switch the replication of expiry rules");
  }

  const defaultbandwidth = { bandwidthLimitPerBucket: limit ?? 0, set: limit !== undefined };
  const site = { deploymentID: changesSite ? call.required("deployment-id") : "", endpoint, defaultbandwidth };
  const query = {
    ...VERSION,
    enableILMExpiryReplication: String(enables),
    disableILMExpiryReplication: String(disables),
  };
  await report(call, await new AdminApi(call).sendSealed("PUT", "site-replication/edit", query, site));
}

export async function remove(call: Call): Promise<void> {
  const sites = call.operands.slice(1);
  const all = call.has("all");
  if (!call.has("force") || all === sites.length > 0) throw new UsageError("give --force, and either sites or --all");

  const body = Buffer.from(JSON.stringify({ sites, all }));
  await report(call, await new AdminApi(call).send("PUT", "site-replication/remove", VERSION, body));
}

/**
 * Prints the result of a change, and any partial failure. The server responds with 200 also if the change has reached
 * only some sites.
 */
async function report(call: Call, response: WholeResponse): Promise<void> {
  const result = parsed<"PUT site-replication/add">(response);
  await call.say(result.status, result);

  const problem = result.errorDetail || result.initialSyncErrorMessage;
  if (problem) await call.fail("", problem);
}

function infoOf(call: Call) {
  return new AdminApi(call).get("site-replication/info", VERSION);
}

export async function info(call: Call): Promise<void> {
  const found = await infoOf(call);
  const lines = (found.sites ?? []).map(({ deploymentID, name, endpoint, defaultbandwidth }: Partial<Site>) => {
    const limit = defaultbandwidth?.bandwidthLimitPerBucket;
    return `${deploymentID}  ${name}  ${endpoint}${limit ? `  ${bytesText(limit)}/s for each bucket` : ""}`;
  });
  await call.say(found.enabled ? lines : "Site replication is not set up.", found);
}

export async function status(call: Call): Promise<void> {
  const wanted = ["buckets", "users", "groups", "policies", "ilm-expiry-rules", "metrics"].map((name) => [
    name,
    "true",
  ]);
  const query = { ...VERSION, ...Object.fromEntries(wanted) };
  const found = await new AdminApi(call).get("site-replication/status", query);
  await call.say(found.Enabled ? statusLines(found) : "Site replication is not set up.", found);
}

function statusLines(found: SiteStatus): string[] {
  const lines =
    found.InSync === undefined ? [] : [found.InSync ? "All sites are in sync." : "The sites are not in sync."];

  for (const [id, { name, endpoint }] of Object.entries(found.Sites ?? {})) {
    const error = found.Errors?.[name];
    lines.push("", `${name}  ${endpoint}${error === undefined ? "" : `  does not respond: ${error}`}`);

    const counts = found.StatsSummary?.[id] ?? {};
    for (const [label, counted, field] of KINDS) {
      const total = counts[`Total${counted}Count`] ?? 0;
      if (total > 0) lines.push(`  ${label}: ${counts[`Replicated${counted}`] ?? 0} of ${total} in sync`);

      for (const [subject, sites] of Object.entries(found[field] ?? {})) {
        const differences = differencesIn(sites[id] ?? {});
        if (differences.length > 0) lines.push(`    ${subject}: ${differences.join(", ")}`);
      }
    }
  }
  return lines;
}

/** Describes the differences in a status row. A row has fields such as `HasBucket` and `TagMismatch`. */
function differencesIn(row: Fields): string[] {
  const exists = ["HasBucket", "HasUser", "HasGroup", "HasPolicy", "HasILMExpiryRules"].every(
    (name) => row[name] !== false,
  );
  if (!exists) return ["missing"];

  const mismatches = Object.keys(row).filter((name) => name.endsWith("Mismatch") && row[name] === true);
  return mismatches.map((name) => `${name.replace(/(?:Cfg|Config)?Mismatch$/, "")} differs`);
}

export async function resync(call: Call, operation: "start" | "cancel"): Promise<void> {
  const body = Buffer.from(JSON.stringify(await peerOf(call)));
  const query = { ...VERSION, operation };
  await report(call, await new AdminApi(call).send("PUT", "site-replication/resync/op", query, body));
}

/** Shows the present state, and does not wait for the end. */
export async function resyncStatus(call: Call): Promise<void> {
  const query = { types: RESYNC_METRICS, n: "1", "by-depID": (await peerOf(call)).deploymentID };

  for await (const line of new AdminApi(call).lines("GET", "metrics", query)) {
    const progress = (line as { aggregated: { siteResync?: Fields } }).aggregated.siteResync;
    if (progress === undefined) throw new ClientError("there is no resync to this site");

    const { resyncStatus: state, replicationCount = 0, failedReplicationCount = 0 } = progress;
    await call.say(
      `${state}: ${counted(Number(replicationCount), "version")} sent, ${failedReplicationCount} failed`,
      progress,
    );
  }
}

/** Finds the site that the second operand names, by the site's name or by an alias. */
async function peerOf(call: Call): Promise<Site> {
  const { sites = [] } = await infoOf(call);
  const named = sites.find(({ name }) => name === call.operand(1));
  if (named !== undefined) return named;

  const { deploymentID } = await new AdminApi(call, call.operand(1)).get("info");
  const site = sites.find((one) => one.deploymentID === deploymentID);
  if (site === undefined) throw new ClientError(`${call.operand(1)} is not one of the sites`);
  return site;
}
