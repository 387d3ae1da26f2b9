/** Admin API: `mc admin heal` of a path starts, polls and stops a sequence. Source: docs/reference/admin.md §3.6. */

import { formatRfc3339, GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import type { JsonObject } from "#domain/iam/documents.ts";
import type { Node } from "#features/node.ts";
import type { HealItem } from "#store/heal/heal-path.ts";
import type { SequenceFacts } from "#store/heal/heal-sequences.ts";
import { type AdminCall, type AdminReply, flagField, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";

const DEEP_SCAN = 2;
/** A bucket's name, a slash and a key. */
const PATH_BYTES_MAX = 63 + 1 + 1024;

interface Settings extends JsonObject {
  readonly recursive: boolean;
  readonly dryRun: boolean;
  readonly scanMode: number;
  readonly pool: number | undefined;
  readonly set: number | undefined;
}

export async function heal(call: AdminCall): Promise<AdminReply<"POST heal/**">> {
  const { clock } = call.node;
  const { heals } = call.context;

  const [bucket = "", ...rest] = (call.names[0] ?? "").split("/");
  const prefix = rest.join("/");
  if (bucket === "" && prefix !== "") throw new AdminError("XMinioHealMissingBucket", "A prefix needs a bucket.");
  const path = bucket === "" ? "" : `${bucket}/${prefix}`;
  if (Buffer.byteLength(path) > PATH_BYTES_MAX) throw new AdminError("InvalidRequest", "The path is too long.");

  const token = call.optional("clientToken");
  if (token !== "") return await poll(call, path, token); // mc repeats forceStart in its polls

  const isForced = call.all("forceStart").length > 0;
  if (call.all("forceStop").length === 0) return started(await start(call, { bucket, prefix, path }, isForced));

  const [stopped] = await heals.stopPath(path);
  return started(stopped ?? { token: "unknown", client: "", startedMs: clock.nowMs() });
}

async function start(
  call: AdminCall,
  { bucket, prefix, path }: Readonly<Record<"bucket" | "prefix" | "path", string>>,
  isForced: boolean,
): Promise<SequenceFacts> {
  const { pools } = call.node;
  const { heals } = call.context;
  const settings = settingsOf(await call.json());

  const sets = pools.activeSets.filter(
    ({ poolIndex, setIndex }) => poolIndex === (settings.pool ?? poolIndex) && setIndex === (settings.set ?? setIndex),
  );
  if (sets.length === 0) throw new AdminError("XMinioAdminInvalidArgument", "There is no such pool or set.");

  if (isForced) await heals.stopPath(path);
  const other = (await heals.running()).find((one) => one.path.startsWith(path) || path.startsWith(one.path));
  if (other?.path === path) {
    // `mc` expects to join. `sherd heal` must not, because its summary would lack the results delivered so far.
    if (Bun.deepEquals(other.settings, settings) && call.optional("exclusive") !== "true") return other;
    throw new AdminError(
      "XMinioHealAlreadyRunning",
      "A heal with other options is running on this path. --force-start replaces it.",
    );
  }
  if (other !== undefined) {
    throw new AdminError("XMinioHealOverlappingPaths", `A heal of /${other.path} runs, which overlaps this path.`);
  }

  const how = { isRecursive: settings.recursive, isDryRun: settings.dryRun, isDeep: settings.scanMode === DEEP_SCAN };
  call.confirm();
  const facts = heals.begin({ bucket, prefix, sets, ...how }, { path, settings, client: call.request.address });

  if (facts === null) throw new AdminError("TooManyRequests", "Too many heals run on this node.");
  return facts;
}

function settingsOf(body: JsonObject): Settings {
  const flag = (name: string): boolean => flagField(body, name);

  const number = (name: string): number | undefined => {
    const value = body[name] ?? undefined;
    if (value === undefined || Number.isSafeInteger(value)) return value as number | undefined;
    throw new AdminError("XMinioAdminConfigBadJSON", `${name} is not an integer.`);
  };

  return {
    recursive: flag("recursive"),
    dryRun: flag("dryRun"),
    remove: flag("remove"),
    recreate: flag("recreate"),
    scanMode: number("scanMode") ?? 0,
    updateParity: flag("updateParity"),
    nolock: flag("nolock"),
    pool: number("pool"),
    set: number("set"),
  };
}

function started({ token, client, startedMs }: Pick<SequenceFacts, "token" | "client" | "startedMs">) {
  return jsonReply({ clientToken: token, clientAddress: client, startTime: new Date(startedMs) });
}

async function poll(call: AdminCall, path: string, token: string) {
  const { context } = call;
  const status = await context.heals.poll(token);
  if (status === "silent") throw new AdminError("ServiceUnavailable", "The node that runs this heal is unreachable.");
  if (typeof status === "string") {
    const running = await context.heals.running();
    if (running.some((one) => one.path === path)) {
      throw new AdminError("XMinioHealInvalidClientToken", "The heal that runs on this path has another token.");
    }
    if (status === "forgotten") {
      throw new AdminError("XMinioHealNoSuchProcess", "This heal is no longer known, and may not have finished.");
    }

    return jsonReply({
      Summary: "finished",
      StartTime: formatRfc3339(GO_ZERO_TIME),
      Settings: settingsOf({}),
      Items: null,
    });
  }

  const { summary, startedMs, settings, delivered } = status;
  // The token alone selects the heal, so the bucket is not taken from the request's path.
  const [healedBucket = ""] = status.path.split("/");
  const detail = await call.shownText(healedBucket, status.detail);

  const items: HealItem[] = [];
  for (const item of await call.withShownKeys(status.items)) {
    items.push({ ...item, detail: await call.shownText(item.bucket, item.detail) });
  }

  return jsonReply({
    Summary: summary,
    ...(detail === "" ? {} : { Detail: detail }),
    StartTime: new Date(startedMs),
    Settings: settings,
    Items: items.length === 0 ? null : items.map((item, i) => resultOf(context.node, item, delivered + i + 1)),
  });
}

function resultOf({ pools }: Node, item: HealItem, resultId: number) {
  const { type, bucket, key, versionId, detail, dataShards, sizeBytes } = item;
  const drives = item.sets.flatMap((set) => pools.activeSets.find(({ id }) => id === set)?.drives ?? []);
  const shown = (states: readonly string[]) => ({
    drives: states.map((state, i) => ({ uuid: "", endpoint: drives[i]?.endpoint ?? "", state })),
  });

  const shape =
    type === "bucket"
      ? { diskCount: 0, setCount: -1 }
      : { parityBlocks: drives.length - dataShards, dataBlocks: dataShards, diskCount: drives.length, setCount: 0 };
  const before = shown(item.before);
  const after = shown(item.after);
  return { resultId, type, bucket, object: key, versionId, detail, ...shape, before, after, objectSize: sizeBytes };
}
