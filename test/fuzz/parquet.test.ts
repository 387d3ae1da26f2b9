/** Damaged Parquet files for S3 Select: each gives a response or a SelectError, and frees its memory. */
import { expect } from "bun:test";
import { Semaphore } from "#base/core/semaphore.ts";
import { SelectError } from "#domain/select/values/errors.ts";
import { Disconnected, MIB, parquetFixture, runParquet } from "../unit/domain/select/run-parquet.ts";
import { type Chance, fuzz } from "./fuzz.ts";

const IS_TIMED = process.env["SECONDS_EACH"] !== undefined;
const COSTLY = ["types", "types-old", "nested", "rows-snappy", "rows-zstd", "rows-lz4"];
const SAMPLES = ["nested-v2", "rows-v2", ...(IS_TIMED ? COSTLY : [])].map(parquetFixture);
const ROWS = IS_TIMED ? 300 : 10;
const STATEMENTS = [
  `select * from s3object limit ${ROWS}`,
  "select count(*) from s3object",
  "select s.path[0].tags, s.attrs, _3 from s3object s where _1 > 2 or price < 5 or name = 'x' limit 20",
];
/** A few bytes can hold billions of rows. That is valid, and must only not be done without pauses. */
const PAUSES_MAX = IS_TIMED ? 200 : 60;

async function query(file: Uint8Array, chance: Chance): Promise<void> {
  const budget = new Semaphore(16 * MIB);
  try {
    await runParquet(chance.pick(STATEMENTS), file, { budget, pausesMax: PAUSES_MAX });
  } finally {
    expect(budget.inUse).toBe(0);
  }
}

fuzz("S3 Select Parquet", {
  samples: SAMPLES,
  words: ["PAR1", "\xff\xff\xff\xff\x07", "\xfe\xff\xff\xff\x0f", "\x19\xfc", "\x1c"],
  errors: [SelectError, Disconnected],
  run: query,
});

/** Most mutations move the footer, and end at the first check. These leave every offset as it is. */
fuzz("S3 Select Parquet, overwritten in place", {
  samples: [Buffer.of(0), Buffer.of(0xff), Buffer.of(0xfe, 0xff, 0xff, 0xff, 0x0f)].map((one) => new Uint8Array(one)),
  errors: [SelectError, Disconnected],
  run(input, chance) {
    const file = chance.pick(SAMPLES).slice();
    const patch = input.subarray(0, 8);
    for (let left = 1 + chance.below(3); left > 0; left--) file.set(patch, chance.below(file.length - 16));
    return query(file, chance);
  },
});
