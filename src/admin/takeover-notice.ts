/**
 * Logs at the start which stored settings have no effect, for operators who did not run `sherd plan`. It runs beside
 * the first requests and reads one bucket at a time.
 */
import { decodeBucketMetadata } from "../bucket/metadata-format.ts";
import { messageOf } from "../core/message-of.ts";
import { QuorumError } from "../core/quorum-error.ts";
import type { Store } from "../erasure/read/store.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";
import type { ConfigStore } from "./config-store.ts";
import { IGNORED_DOCUMENTS, ignoredBucketSettings, mayHaveOldFiles, TIER_CONFIG_PATH } from "./ignored-settings.ts";

const SYSTEM_BUCKET = ".minio.sys";
/** `sherd plan` names all buckets. */
const BUCKET_LINES_MAX = 100;

export interface NoticeDeps {
  readonly store: Store;
  readonly config: ConfigStore;
  readonly clock: Clock;
  readonly log: Log;
}

/** Whether objects may be in a remote tier. True if too few drives answer to rule it out. */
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

/** Never throws: what cannot be read is logged, and the rest is still checked. */
export async function logIgnoredSettings({ store, config, clock, log }: NoticeDeps, stop: AbortSignal): Promise<void> {
  let lines = 0;
  const check = async (place: { readonly bucket?: string }, find: () => Promise<readonly string[]>): Promise<void> => {
    try {
      const settings = (await find()).join(", ");
      if (settings === "") return;
      log.warn("stored settings have no effect", { ...place, settings });
    } catch (error) {
      log.warn("stored settings not checked", { ...place, message: messageOf(error) });
    }
    lines++;
  };
  await check({}, () => config.ignored());
  await check({}, async () => {
    const found: string[] = [];
    for (const [path, words] of IGNORED_DOCUMENTS) if (await exists(store, path)) found.push(words);
    return found;
  });
  await check({}, async () => {
    for (const { name: bucket } of await store.listBuckets()) {
      if (stop.aborted) break;
      if (lines > BUCKET_LINES_MAX) return ["perhaps those of more buckets: see `sherd plan`"];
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
