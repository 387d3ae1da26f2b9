/**
 * Logs at startup which stored settings have no effect, for operators who did not run `sherd plan`. It runs
 * concurrently with the first requests and reads one bucket at a time.
 */
import { decodeBucketMetadata } from "../../bucket/metadata-format.ts";
import { messageOf } from "../../core/message-of.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import type { ErasureSet } from "../../erasure/set/erasure-set.ts";
import { clusterHealth } from "../../erasure/set/health.ts";
import type { Store } from "../../erasure/store.ts";
import type { ObjectContext } from "../../object/context/context.ts";
import type { Log } from "../../observe/log.ts";
import type { ConfigStore } from "../../settings/config-store.ts";
import { ignoredBucketSettings, mayHaveOldFiles, TIER_CONFIG_PATH } from "../../settings/ignored-settings.ts";
import type { TakeoverReport } from "../../settings/takeover-report.ts";
import { MINIO_STATE_PATH, minioPeersIn } from "../../sites/minio-state.ts";

const SYSTEM_BUCKET = ".minio.sys";
/** `sherd plan` names all buckets. */
const BUCKET_LINES_MAX = 100;

/** Documents of MinIO's scanner, which sherd never writes. */
const MINIO_TRACES = ["buckets/.usage.json", "buckets/.bloomcycle.bin"];

const QUORUM_POLL_MS = 1000;

export interface NoticeDeps {
  readonly objects: ObjectContext;
  readonly config: ConfigStore;
  readonly sets: readonly ErasureSet[];
  readonly log: Log;
  /** The index of this worker, if the node has several. Each needs the report, but only the first logs it. */
  readonly worker: number | undefined;
}

export function startTakeoverNotice(deps: NoticeDeps): { readonly report: TakeoverReport; stop(): Promise<void> } {
  const stopping = new AbortController();
  const report: TakeoverReport = { isComplete: false, isFromMinio: false, ignored: [] };
  const done = run(deps, report, stopping.signal)
    .catch((error: unknown) => {
      if (!stopping.signal.aborted) deps.log.warn("stored settings not checked", { message: messageOf(error) });
    })
    .finally(() => {
      report.isComplete = true;
    });
  return {
    report,
    stop() {
      stopping.abort();
      return done;
    },
  };
}

async function run(deps: NoticeDeps, report: TakeoverReport, stop: AbortSignal): Promise<void> {
  const { objects, sets } = deps;
  // Half of the drives cannot prove that a document is absent.
  while (!clusterHealth(sets).writable) await objects.clock.sleep(QUORUM_POLL_MS, stop);
  if (objects.hasTiers) objects.hasTiers = await hasTiers(objects.store);
  await logIgnoredSettings(deps, report, stop);
  for (const path of MINIO_TRACES) report.isFromMinio ||= !stop.aborted && (await exists(objects.store, path));
}

/** Whether objects may be in a remote tier. True if too few drives respond to rule it out. */
export async function hasTiers(store: Store): Promise<boolean> {
  try {
    return await exists(store, TIER_CONFIG_PATH);
  } catch (error) {
    if (error instanceof QuorumError) return true;
    throw error;
  }
}

async function exists(store: Store, path: string): Promise<boolean> {
  return (await store.readVersion(SYSTEM_BUCKET, path)) !== null;
}

/** Read errors are logged, and the rest is still checked. */
async function logIgnoredSettings(
  { objects, config, log, worker = 0 }: NoticeDeps,
  report: TakeoverReport,
  stop: AbortSignal,
): Promise<void> {
  const { store, clock } = objects;
  let lines = 0;
  const check = async (place: { readonly bucket?: string }, find: () => Promise<readonly string[]>): Promise<void> => {
    try {
      const settings = (await find()).join(", ");
      if (settings === "") return;
      if (worker === 0) log.warn("stored settings have no effect", { ...place, settings });
      report.ignored.push({ ...place, settings });
    } catch (error) {
      log.warn("stored settings not checked", { ...place, message: messageOf(error) });
    }
    lines++;
  };
  await check({}, () => config.ignored());
  await check({}, async () => {
    const peers = minioPeersIn(await store.readDocument(MINIO_STATE_PATH));
    return peers.length === 0 ? [] : ["site replication of identities and buckets, until the sites are joined again"];
  });
  await check({}, async () => {
    for (const { name: bucket } of await store.listBuckets()) {
      if (stop.aborted) break;
      if (lines > BUCKET_LINES_MAX) return ["more buckets may be affected: see `sherd plan`"];
      await check({ bucket }, () => ignoredIn(store, bucket));
      await clock.yieldNow();
    }
    return [];
  });
}

async function ignoredIn(store: Store, bucket: string): Promise<readonly string[]> {
  const folder = `buckets/${bucket}/`;
  const bytes = await store.readDocument(`${folder}.metadata.bin`);
  const metadata = bytes === null ? null : decodeBucketMetadata(bytes);
  const paths = mayHaveOldFiles(metadata) ? await store.listDocuments(folder) : [];
  return ignoredBucketSettings(
    metadata,
    paths.map((path) => path.slice(folder.length)),
  );
}
