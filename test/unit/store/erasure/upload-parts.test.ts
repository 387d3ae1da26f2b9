import { expect, test } from "bun:test";
import { agreedParts, type DriveParts, type UploadLocation } from "#store/erasure/repair/upload-parts.ts";
import { writeQuorum } from "#store/erasure/set/quorum.ts";
import { encodePartMeta } from "#store/storage/xl-meta/part-meta.ts";

const PART = { etag: "e", number: 1, sizeBytes: 1, actualBytes: 1, modTime: 1n, index: null, checksums: new Map() };
const HOLDER: DriveParts = new Map([[1, { inPlace: encodePartMeta(PART), aside: [] }]]);

/** What became of the drives that acknowledged a part. All others respond without it. */
interface Fates {
  readonly responding: number;
  readonly silent: number;
  readonly replaced: number;
}

/** All that leave the part readable. */
function* fatesOf(k: number, parity: number): Generator<Fates> {
  for (let acknowledged = writeQuorum(k, parity); acknowledged <= k + parity; acknowledged++) {
    for (let holders = k; holders <= acknowledged; holders++) {
      for (let silent = 0; silent <= holders; silent++) {
        yield { responding: holders - silent, silent, replaced: acknowledged - holders };
      }
    }
  }
}

const CODINGS = [2, 3, 4, 5, 6, 8, 12].flatMap((k) => [1, 2, 3, 4].map((parity) => ({ k, parity })));

test.each(CODINGS.filter(({ k, parity }) => parity <= k))(
  "%j: an acknowledged part is listed, or the list is uncertain because holders are silent",
  ({ k, parity }) => {
    for (const fates of fatesOf(k, parity)) {
      const set = { size: k + parity, rebuilding: new Set(Array(fates.replaced).keys()) };
      const length = set.size - fates.silent;
      const responses = Array.from({ length }, (_, i) => (i < fates.responding ? HOLDER : new Map()));

      const { parts, isCertain } = agreedParts({ set, k, parity } as unknown as UploadLocation, responses);

      const isRight = isCertain ? parts.length === 1 : fates.silent > 0;
      expect(isRight, JSON.stringify(fates)).toBeTrue();
    }
  },
);
