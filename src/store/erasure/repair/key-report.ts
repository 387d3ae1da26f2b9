/**
 * Reports what each drive holds of one key, for `sherd inspect`. It changes nothing, queues no heal, and works without
 * a quorum. User metadata and content are left out. Source: docs/reference/admin.md §3.11.
 */
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { nullIfUnavailable } from "#base/core/quorum-error.ts";
import type { DriveCopy, KeyReport, SetReport, VersionReport } from "#base/observe/status/key-report-shape.ts";
import { type DriveOutcome, isInDoubt, type KeyState, type ObjectPath } from "#store/storage/drive/drive.ts";
import { storedAs } from "#store/storage/drive/key-path.ts";
import { hasLocalData } from "#store/storage/xl-meta/version-state.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { type FoundMeta, readMeta } from "#store/storage/xl-meta/xl-meta.ts";
import type { XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { versionName } from "../protocol/merge-versions.ts";
import { readKeyUnreported } from "../protocol/read-version.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import { placeOf, type SetsOfKeys } from "../read/locate.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { ReadPin } from "../set/read-pin.ts";
import type { HealOptions } from "./heal-version.ts";
import { inspectData } from "./inspect-data.ts";

/** The newest versions that are reported in detail. */
const VERSIONS_MAX = 100;

interface Found {
  readonly set: ErasureSet;
  readonly key: ObjectPath;
  readonly outcomes: readonly DriveOutcome<KeyState>[];
  readonly metas: readonly (FoundMeta | "offline")[];
  /** Null without a read quorum. */
  readonly verdict: KeyReading | null;
  readonly how: HealOptions;
}

/** Reports the state of a key on each drive of its sets. An empty `versionId` selects the newest versions. */
export async function reportKey(
  pools: SetsOfKeys,
  { bucket, key, versionId }: { readonly bucket: string; readonly key: string; readonly versionId: string },
  how: HealOptions,
): Promise<KeyReport> {
  const place = await placeOf(pools, bucket, key);
  const sets = await Promise.all(pools.setsOf(place).map((set) => reportSet(set, place, versionId, how)));
  const stored = storedAs(place);
  return { bucket, key, path: `${stored.bucket}/${stored.path}`, sets };
}

async function reportSet(set: ErasureSet, key: ObjectPath, versionId: string, how: HealOptions): Promise<SetReport> {
  using _pin = new ReadPin([set], key);
  const [outcomes, verdict] = await Promise.all([
    set.each((drive) => drive.read(key)),
    readKeyUnreported(set, key).catch(nullIfUnavailable),
  ]);

  const metas = outcomes.map((outcome) => (outcome.ok ? readMeta(outcome.value.meta) : "offline"));
  const found: Found = { set, key, outcomes, metas, verdict, how };
  const all = metas.flatMap((meta) => (typeof meta === "string" ? [] : meta.versions));
  const versions = [...new Map(all.map((version) => [versionName(version.header), version])).values()]
    .filter(({ header }) => versionId === "" || header.versionId === versionId)
    .sort((a, b) => Number(b.header.modTime - a.header.modTime));

  return {
    pool: set.poolIndex,
    set: set.setIndex,
    hasQuorum: verdict !== null,
    drives: outcomes.map((outcome, i) => ({
      endpoint: set.drives[i]?.endpoint ?? "",
      meta: typeof metas[i] === "string" ? metas[i] : "ok",
      error: outcome.ok ? "" : outcome.error.message,
      isInDoubt: outcome.ok && isInDoubt(outcome.value),
    })),
    versionCount: versions.length,
    versions: await mapLimit(versions.slice(0, VERSIONS_MAX), 1, (version) => reportVersion(found, version)),
  };
}

async function reportVersion(found: Found, version: XlVersion): Promise<VersionReport> {
  const { header } = version;
  const name = versionName(header);
  const agreed = found.verdict?.merged.versions.find((one) => versionName(one.header) === name);
  const isUndecided = found.verdict?.merged.undecided.some((one) => versionName(one) === name) ?? true;

  const body = decodeVersion(version.body);
  const object = body.type === VERSION_TYPE.object ? body : null;
  const isInline = found.metas.some(
    (meta) => typeof meta !== "string" && meta.inlineData(header.versionId) !== undefined,
  );
  const stored = isInline ? "inline" : "files";
  const place = object === null || !hasLocalData(header, body) ? "none" : stored;
  const unagreed = isUndecided ? "undecided" : "uncommitted";

  return {
    versionId: header.versionId,
    modTime: formatRfc3339(header.modTime),
    kind: header.type === VERSION_TYPE.deleteMarker ? "delete-marker" : "object",
    verdict: agreed === undefined ? unagreed : "committed",
    sizeBytes: object?.sizeBytes ?? 0,
    dataShards: object?.dataShards ?? 0,
    parityShards: object?.parityShards ?? 0,
    parts: object?.partNumbers.length ?? 0,
    data: place,
    dataDir: place === "files" ? (object?.dataDir ?? "") : "",
    copies: await mapLimit([...found.metas.keys()], 4, (position) =>
      copyOn(found, position, name, agreed?.header ?? header),
    ),
  };
}

async function copyOn(found: Found, position: number, name: string, header: XlVersion["header"]): Promise<DriveCopy> {
  const { set, key, how } = found;
  const meta = found.metas[position] ?? "offline";
  if (meta === "offline") return { state: "offline", shard: null };
  const own = typeof meta === "string" ? undefined : meta.find(header.versionId);
  if (own === undefined || versionName(own.header) !== name) return { state: "no-metadata", shard: null };

  const body = decodeVersion(own.body);
  const metas = found.metas.map((one) => (typeof one === "string" ? null : one));
  const data = await inspectData(set, { key, metas }, own, { position, how });
  const shard = body.type === VERSION_TYPE.object ? body.erasureIndex : null;
  if (data !== "ok") return { state: `${data}-shard`, shard };
  return { state: own.header.signature === header.signature ? "ok" : "outdated", shard };
}
