/**
 * Logs at startup which stored settings have no effect, for operators who did not run `sherd plan`. It runs
 * concurrently with the first requests and reads one bucket at a time. On MinIO's drives, takeover-warnings.ts follows.
 */

import { withStoredSettings } from "#app/config/stored-options.ts";
import { messageOf } from "#base/core/message-of.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { TakeoverReport } from "#base/responses/settings.ts";
import { decodeBucketMetadata } from "#domain/bucket/metadata-format.ts";
import { FORMAT_PATH } from "#domain/iam/iam-state.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { ignoredBucketSettings, mayHaveOldFiles } from "#features/settings/ignored-settings.ts";
import { MINIO_STATE_PATH, minioPeersIn } from "#features/sites/minio-state.ts";
import { isWrittenByMinio } from "#store/erasure/read/locate.ts";
import { clusterHealth } from "#store/erasure/set/health.ts";
import type { Store } from "#store/erasure/store.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { isFirstProcess } from "../runtime/runtime.ts";
import { logTakeoverWarnings } from "./takeover-warnings.ts";

/** `sherd plan` names all buckets. */
const BUCKET_LINES_MAX = 100;

/** Documents of MinIO's scanner, which sherd never writes. */
const MINIO_TRACES = ["buckets/.usage.json", "buckets/.bloomcycle.bin"];

const QUORUM_POLL_MS = 1000;

/**
 * Returns a report that fills as the check proceeds. `onQuorum` is awaited first, as soon as there are enough drives to
 * prove that a document is absent.
 */
export function startTakeoverNotice(
  node: BuiltNode,
  config: ConfigStore,
  onQuorum: () => Promise<void>,
): TakeoverReport {
  const stopping = new AbortController();
  const report: TakeoverReport = { isComplete: false, isFromMinio: false, ignored: [] };

  const done = awaitWriteQuorum(node, stopping.signal)
    .then(onQuorum)
    .then(() => fillReport(node, config, report, stopping.signal))
    .then(() => warnOnce(node, report, stopping.signal))
    .catch((error: unknown) => {
      if (!stopping.signal.aborted) node.log.warn("stored settings not checked", { message: messageOf(error) });
    })
    .finally(() => {
      report.isComplete = true;
    });

  node.stops.add("services", () => {
    stopping.abort();
    return done;
  });
  return report;
}

async function warnOnce(node: BuiltNode, { isFromMinio }: TakeoverReport, stop: AbortSignal): Promise<void> {
  if (!isFromMinio || stop.aborted || !isFirstProcess(node.facilities.runtime)) return;
  await withQuorum(node, stop, () => logTakeoverWarnings(node, stop));
}

function isWritable({ pools }: BuiltNode): boolean {
  return clusterHealth(pools.activeSets).writable;
}

async function awaitWriteQuorum(node: BuiltNode, stop: AbortSignal): Promise<void> {
  while (!isWritable(node)) await node.objects.clock.sleep(QUORUM_POLL_MS, stop);
}

/** Repeats a read that has failed because drives went offline, as those of a peer that starts, stops or stalls do. */
async function withQuorum<T>(node: BuiltNode, stop: AbortSignal, read: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof QuorumError) || isWritable(node)) throw error;
    }
    await awaitWriteQuorum(node, stop);
  }
}

async function fillReport(
  node: BuiltNode,
  config: ConfigStore,
  report: TakeoverReport,
  stop: AbortSignal,
): Promise<void> {
  await logIgnoredSettings(node, config, report, stop);

  // MinIO writes this document at its first start, and its scanner's only after a while.
  const format = await withQuorum(node, stop, () => node.pools.locate({ bucket: SYSTEM_BUCKET, path: FORMAT_PATH }));
  report.isFromMinio = isWrittenByMinio(format);

  for (const path of MINIO_TRACES) {
    if (stop.aborted || report.isFromMinio) return;
    report.isFromMinio = await withQuorum(node, stop, () => exists(node.pools, path));
  }
}

async function exists(store: Store, path: string): Promise<boolean> {
  return (await store.readVersion(SYSTEM_BUCKET, path)) !== null;
}

/** Logs the settings of MinIO that sherd does not apply. Read errors are logged, and the rest is still checked. */
async function logIgnoredSettings(
  node: BuiltNode,
  config: ConfigStore,
  report: TakeoverReport,
  stop: AbortSignal,
): Promise<void> {
  const { log, facilities } = node;
  const { store, clock } = node.objects;
  let lines = 0;
  const check = async (place: { readonly bucket?: string }, find: () => Promise<readonly string[]>): Promise<void> => {
    try {
      const settings = (await withQuorum(node, stop, find)).join(", ");
      if (settings === "") return;
      // Every process needs the report, but one line is enough for the node.
      if (isFirstProcess(facilities.runtime)) log.warn("stored settings have no effect", { ...place, settings });
      report.ignored.push({ ...place, settings });
    } catch (error) {
      if (stop.aborted) throw error;
      log.warn("stored settings not checked", { ...place, message: messageOf(error) });
    }
    lines++;
  };

  await check({}, async () => withStoredSettings(node.options, await config.stored()).ignored);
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
