/**
 * With optimize=availability, an object written while a drive is offline survives the loss of as many more drives as
 * one written before.
 */
import { expect, test } from "bun:test";
import { seededRng } from "../../support/seeded.ts";
import { clock, codec } from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { getBytes, mounts, putBytes, type StoreShape, simulatedStore } from "../simulated-store.ts";

const BODY = Buffer.alloc(400_000, "body");
const DRIVES = mounts(8);
/** So that no store gives the ids of another. */
let seed = 0;

test.each([
  [true, true],
  [false, false],
])(
  "with growing parity %p an object of a set without a drive is readable after two more losses: %p",
  async (parityGrows, isReadable) => {
    const disk = SimulatedDisk.create(codec, 1, DRIVES);
    const open = (shape: StoreShape) =>
      simulatedStore(codec, disk, { clock, rng: seededRng(++seed) }, { pools: [DRIVES], parity: 2, ...shape });
    await (await open({})).pools.makeBucket("bucket");
    const { pools, drives } = await open({ parityGrows, without: [5] });
    await putBytes(pools, "k", BODY);
    await pools.background.idle();
    for (const drive of drives) await drive?.flush();
    const left = await open({ without: [3, 4, 5] });
    const read = await getBytes(left.pools, "k").catch((error: { code: string }) => error.code);
    expect(Buffer.isBuffer(read) ? read.equals(BODY) : read).toBe(isReadable ? true : "ReadQuorum");
  },
);
