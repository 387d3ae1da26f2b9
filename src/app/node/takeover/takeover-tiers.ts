/** Finds the remote tiers whose objects could not be read after a takeover. */
import type { Codec } from "#base/codec/native.ts";
import { FormatError } from "#base/core/format-error.ts";
import type { Kms } from "#domain/kms/kms.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { backendOf, CONFIG_PLACE, decodeTiers, TIER_TYPES } from "#features/tiers/tier-config.ts";
import { peekDocument, peekObject } from "#store/erasure/read/peek-document.ts";

interface Drives {
  readonly codec: Codec;
  readonly kms: Kms | null;
  readonly files: Parameters<typeof peekDocument>[1];
  readonly sets: readonly (readonly string[])[];
}

/** Returns an obstacle for each unsupported tier, or one if the tiers cannot be read. */
export async function tierObstacles({ codec, kms, files, sets }: Drives): Promise<string[]> {
  const { bucket, key: path } = CONFIG_PLACE;
  try {
    for (const drives of sets) {
      const metaSys = peekObject(files, drives, { bucket, path })?.metaSys;
      const folders = drives.map((drive) => `${drive}/${bucket}/${path}`);
      const stored = peekDocument(codec, files, folders);
      if (metaSys === undefined || stored === null) continue;

      const tiers = await decodeTiers({ codec, kms }, stored, metaSys);
      const unsupported = [...tiers.values()].filter((tier) => !backendOf(tier)?.AccessKey);
      return unsupported.map(
        ({ Name, Type }) =>
          `objects in the tier ${Name} (${TIER_TYPES[Type]}) cannot be read: only s3 and minio with an access key are supported`,
      );
    }
    return [];
  } catch (error) {
    if (!(error instanceof FormatError || error instanceof ObjectError)) throw error;
    return [`the settings of the remote tiers cannot be read: ${error.message}`];
  }
}
