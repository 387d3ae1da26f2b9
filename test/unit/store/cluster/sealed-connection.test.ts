/** Records between nodes: what arrives is what was written, or nothing. */
import { expect, test } from "bun:test";
import { createDecipheriv, randomBytes } from "node:crypto";
import { SealedConnection } from "#store/cluster/sealed-connection.ts";
import { MemoryConnection } from "./memory-connection.ts";
import { CIPHERS } from "./peer-options.ts";

const [THERE, BACK] = [randomBytes(32), randomBytes(32)];
const ignored = (): void => undefined;

function ends(isAes: boolean, cut: (waiting: number) => number) {
  const [local, far] = MemoryConnection.pair({ cut });
  const common = { ciphers: CIPHERS, isAes, recordsPerKey: 5, forged: ignored };
  const sender = new SealedConnection(local, { ...common, sendKey: THERE, receiveKey: BACK });
  const receiver = new SealedConnection(far, { ...common, sendKey: BACK, receiveKey: THERE });
  const pieces: Buffer[] = [];
  const [drained, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  sender.start({ received: ignored, drained: drained.resolve, closed: ignored });
  receiver.start({ received: (bytes) => pieces.push(Buffer.from(bytes)), drained: ignored, closed: closed.resolve });
  return { local, sender, pieces, drained: drained.promise, closed: closed.promise };
}

test.each([true, false])("writes of any size arrive in any pieces, over changes of keys (AES: %p)", async (isAes) => {
  const writes = [1, 15, 16, 255, 256, 4097, 131_071, 131_072, 131_073, 1_000_003].map((bytes) => randomBytes(bytes));
  for (const sizes of [[2 ** 30], [1, 2, 3, 40_000], [131_092]]) {
    let turn = 0;
    const { sender, pieces, drained } = ends(isAes, () => sizes[turn++ % sizes.length] as number);
    for (const bytes of writes) sender.write(bytes);
    await drained;
    expect(Buffer.concat(pieces).equals(Buffer.concat(writes))).toBe(true);
  }
});

test("a record is AES-256-GCM with its number as the nonce", () => {
  const cipher = CIPHERS.create(THERE, true);
  for (const [number, bytes] of [1, 255, 256, 257, 4096, 30_001].entries()) {
    const [plain, record] = [randomBytes(bytes), Buffer.alloc(bytes + 20)];
    cipher.seal(plain, 0, bytes, record, 0);
    const decipher = createDecipheriv("aes-256-gcm", THERE, Buffer.alloc(12).fill(number, 11));
    decipher.setAuthTag(record.subarray(-16));
    expect(Buffer.concat([decipher.update(record.subarray(4, -16)), decipher.final()]).equals(plain)).toBe(true);
    expect(record.readUint32BE()).toBe(bytes);
  }
});

test("nothing is passed on of a record that is changed, repeated, out of order, reflected or too long", async () => {
  const recordsBy = (key: Uint8Array): [Buffer, Buffer] => {
    const cipher = CIPHERS.create(key, true);
    const records = [Buffer.alloc(23), Buffer.alloc(23)] as [Buffer, Buffer];
    for (const [i, record] of records.entries()) cipher.seal(Buffer.from("onetwo"), 3 * i, 3, record, 0);
    return records;
  };
  const [one, two] = recordsBy(THERE);
  const flipped = (at: number): Buffer => Buffer.from(two.map((byte, i) => (i === at ? byte ^ 1 : byte)));
  const attacks: readonly (readonly [readonly Buffer[], string])[] = [
    ...[0, 3, 4, 22].map((at) => [[one, flipped(at)], "one"] as const),
    [[one, one, two], "one"],
    [[two, one], ""],
    [recordsBy(BACK), ""],
  ];
  for (const [records, arrives] of attacks) {
    const { local, pieces, closed } = ends(true, (waiting) => waiting);
    local.write(Buffer.concat(records));
    await closed;
    expect(Buffer.concat(pieces).toString()).toBe(arrives);
  }
});
