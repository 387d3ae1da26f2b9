/** Goes through the versions that are in one tier, to count, verify or recall them. */

import { z } from "zod";
import type { Cancellation } from "#base/core/cancellation.ts";
import { OperatingError } from "#base/core/errors.ts";
import { counted } from "#base/core/formats/counted.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { type KeyName, type RemoteData, remoteDataOf } from "#domain/object/context/remote-data.ts";
import { listKeyPages } from "#domain/object/key-pages.ts";
import type { ListedVersion, StoredVersion } from "#store/erasure/store.ts";
import type { Tiers } from "./tiers.ts";

const VERSIONS_AT_ONCE = 8;
/** Memory for the name of a remote object. Orphans are searched for only if all names fit. */
const NAME_BYTES = 128;

/** One line of a response. `versions` counts those visited so far. The last line has `isDone`. */
export const SURVEY_LINE = z.object({
  versions: z.number(),
  problems: z.array(z.string()).default([]),
  notes: z.array(z.string()).default([]),
  isDone: z.boolean().default(false),
});
type Line = z.input<typeof SURVEY_LINE>;

export interface Survey {
  readonly objects: ObjectContext;
  readonly tiers: Tiers;
  readonly tier: string;
  /** "" for all buckets. */
  readonly bucket: string;
  readonly signal: Cancellation;
  /** Returns a key as the caller may see it in a problem. Default: as it is. */
  readonly shownKey?: (bucket: string, key: string) => Promise<string>;
}

type Listed = KeyName & { readonly version: ListedVersion; readonly isLatest: boolean };

/** Yields all versions with data, a page of keys at a time. The storage class of a tiered one is its tier. */
export async function* listVersions(survey: Omit<Survey, "tiers" | "tier">): AsyncGenerator<Listed[]> {
  const { store, clock } = survey.objects;
  const buckets = survey.bucket === "" ? await store.listBuckets() : [{ name: survey.bucket }];
  const request = { prefixes: [], after: "", signal: survey.signal, beforePage: () => clock.yieldNow() };

  for (const { name: bucket } of buckets) {
    for await (const { entries } of listKeyPages(store, { ...request, bucket })) {
      const all = entries.flatMap(({ key, versions }) =>
        versions.map((version, at) => ({ bucket, key, version, isLatest: at === 0 })),
      );
      yield all.filter(({ version }) => !version.isDeleteMarker && version.isPlaceholder !== true);
    }
  }
}

/**
 * Reports versions whose remote object is missing or has another size, and remote objects that no version names. With
 * `readsContent` it also downloads and verifies each object. Throws TierUnavailable if the tier is not configured.
 */
export async function* verifyTier(survey: Survey, readsContent: boolean): AsyncGenerator<Line> {
  const client = await survey.tiers.registry.clientOf(survey.tier);
  const names = new Set<string>();
  const namesMax = Math.floor(survey.tiers.surveyBytes / NAME_BYTES);
  const sink = { client: survey.signal.client, write: () => Promise.resolve(survey.signal.throwIfAborted()) };
  let unverified = 0;

  const versions = yield* visit(survey, async (place, version, remote) => {
    const { sizeBytes } = version;
    if (names.size < namesMax) names.add(remote.name);
    const found = await client.head(remote);
    if (found === null) return `${remote.name} is missing in the tier`;
    if (found.sizeBytes !== sizeBytes) return `${remote.name} has ${found.sizeBytes} bytes instead of ${sizeBytes}`;

    if (readsContent && !(await survey.tiers.reader.verify(place, version, remote, sink))) unverified++;
    return null;
  });
  if (unverified > 0) {
    yield {
      versions,
      notes: [`only the size of ${counted(unverified, "version")} was checked, for lack of a hash or a usable ETag`],
    };
  }

  if (survey.bucket !== "" || names.size === namesMax) yield { versions, notes: ["orphans were not searched for"] };
  else yield* findOrphans(client.list(), names, versions);
  yield { versions, isDone: true };
}

async function* findOrphans(
  listing: AsyncIterable<string>,
  names: Set<string>,
  versions: number,
): AsyncGenerator<Line> {
  let listed = 0;
  try {
    for await (const name of listing) {
      if (names.has(name)) {
        listed++;
        if (listed % 1000 === 0) yield { versions };
      } else {
        yield { versions, notes: [`no version names ${name}`] };
      }
    }
  } catch (error) {
    // The response has begun. An error would cut it off, and look like a failure of this server.
    if (!(error instanceof OperatingError)) throw error;
    yield { versions, notes: [`the search for orphans has failed: ${error.message}`] };
  }
}

/** Brings every version back to the drives. Throws QuorumError if the versions cannot be listed. */
export async function* recallTier(survey: Survey): AsyncGenerator<Line> {
  const versions = yield* visit(survey, async (place, version, remote) =>
    (await survey.tiers.work.recall(place, version, remote)) ? null : "it changed meanwhile: run the recall again",
  );
  yield { versions, isDone: true };
}

/** Runs `check` on each version in the tier, and yields the problems that it finds. Returns the number of versions. */
async function* visit(
  survey: Survey,
  check: (place: KeyName, version: StoredVersion, remote: RemoteData) => Promise<string | null>,
): AsyncGenerator<Line, number> {
  const problemsOf = async ({ bucket, key, version: { versionId } }: Listed): Promise<string[]> => {
    const named = async (problem: string | null): Promise<string[]> => {
      if (problem === null) return [];
      const shownKey = (await survey.shownKey?.(bucket, key)) ?? key;
      return [`${bucket}/${shownKey} (${versionId}): ${problem}`];
    };

    try {
      const version = await survey.objects.store.readVersion(bucket, key, versionId);
      const remote = version === null ? null : remoteDataOf(version);
      if (version === null || remote === null) return [];
      return await named(await check({ bucket, key }, version, remote));
    } catch (error) {
      if (error instanceof OperatingError) return await named(error.message);
      throw error;
    }
  };

  let versions = 0;
  for await (const page of listVersions(survey)) {
    const own = page.filter(({ version }) => version.storageClass === survey.tier);
    yield { versions };

    for (let at = 0; at < own.length; at += VERSIONS_AT_ONCE) {
      const problems = await mapLimit(own.slice(at, at + VERSIONS_AT_ONCE), VERSIONS_AT_ONCE, problemsOf);
      versions += problems.length;
      yield { versions, problems: problems.flat() };
    }
  }
  return versions;
}
