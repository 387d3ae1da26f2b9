/**
 * Malformed responses of servers that sherd calls, and damaged rows of a key index: each gives a value or the expected
 * error.
 */
import { expect } from "bun:test";
import type { HttpCall } from "#base/sys/net/http-client.ts";
import { realRng } from "#base/sys/rng.ts";
import { KesKms } from "#domain/kms/kes-kms.ts";
import { type Kms, KmsError } from "#domain/kms/kms.ts";
import { VaultKms } from "#domain/kms/vault-kms.ts";
import { isShown, olderVersions, parseIndexed } from "#store/storage/index/index-row.ts";
import { type Chance, fuzz, samplesOf } from "./fuzz.ts";

const KEY = Buffer.alloc(32, 7).toString("base64");
const STATUSES = [200, 200, 200, 200, 204, 302, 400, 401, 404, 409, 500];
const vault = { endpoint: "http://vault", token: "t", mount: "transit", defaultKeyId: "k" };

/** One request of every kind. Key material has the right size, whatever the server returns. */
async function ask(kms: Kms, chance: Chance): Promise<void> {
  const context = new Map([["bucket", "bucket/key"]]);
  const questions = [
    async () => expect((await kms.generateKey(null, context)).plaintext.length).toBe(32),
    async () => expect((await kms.decryptKey("k", Buffer.from("sealed"), context)).length).toBe(32),
    async () => expect((await kms.listKeys("")).every((name) => typeof name === "string")).toBe(true),
    async () => expect((await kms.status()).endpoints.length).toBe(1),
    async () => await kms.createKey("new"),
  ];
  await chance.pick(questions)();
}

for (const [name, open] of [
  ["KES", (call: HttpCall) => new KesKms(["http://kes"], "k", call)],
  ["Vault", (call: HttpCall) => new VaultKms(vault, call, realRng())],
] as const)
  fuzz(`answers of ${name}`, {
    samples: samplesOf(
      `{"plaintext":"${KEY}","ciphertext":"c2VhbGVk"}`,
      `{"data":{"plaintext":"${KEY}","ciphertext":"vault:v1:c2VhbGVk","keys":["a","b"]}}`,
      '{"names":["a","b"],"message":"no"}',
      '{"errors":["no"]}',
    ),
    errors: [KmsError],
    words: ["null", "[]", "{}", '"data":', '"errors":[', '"plaintext":1', '"__proto__":', "1e999", "[[[["],
    run: (bytes, chance) =>
      ask(
        open(() => Promise.resolve({ status: chance.pick(STATUSES), body: Buffer.from(bytes).toString() })),
        chance,
      ),
  });

const ROW = ["3f", "2", "2", "null", "1700000000000", "0", "5", "etag", "STANDARD", "CRC32C", "FULL_OBJECT"].join(
  "\x1f",
);
fuzz("rows of a key index", {
  samples: samplesOf(ROW, "unreadable 5\x1f0\x1f0\x1f?", "a\x1f2\x1f0\x1f"),
  errors: [],
  words: ["\x1f", "\x1e", "?", "-1", "1e999", "NaN"],
  run(bytes) {
    const value = Buffer.from(bytes).toString();
    const indexed = parseIndexed(value);
    expect(typeof isShown(value, true)).toBe("boolean");
    if (indexed === null) return;
    const older = olderVersions(indexed, value) ?? [];
    for (const version of [...older, ...(indexed.latest === null ? [] : [indexed.latest])])
      expect(typeof version.versionId).toBe("string");
  },
});
