/** Data keys of a remote KMS are cached: a few of them, for a short time, by master key, ciphertext and context. */
import { expect, test } from "bun:test";
import { CachedKms } from "#domain/kms/cached-kms.ts";
import { type Kms, KmsError } from "#domain/kms/kms.ts";

function setUp() {
  const clock = { now: 0, elapsedMs: () => clock.now };
  const asked: string[] = [];
  const inner = {
    kind: "kes",
    defaultKeyId: "k",
    decryptKey(keyId: string, ciphertext: Uint8Array) {
      asked.push(`${keyId} ${ciphertext.join()}`);
      if (keyId === "gone") return Promise.reject(new KmsError("KeyNotFound", "gone"));
      return Promise.resolve(new Uint8Array(32).fill(ciphertext[0] as number));
    },
  } as unknown as Kms;
  return { clock, asked, kms: new CachedKms(inner, clock) };
}
const of = (value: string): ReadonlyMap<string, string> => new Map([["bucket", value]]);

test("a data key is requested once while it is fresh, and wiping one response wipes no other", async () => {
  const { clock, asked, kms } = setUp();
  const first = await kms.decryptKey("k", Uint8Array.of(7), of("a"));
  first.fill(0);
  const second = await kms.decryptKey("k", Uint8Array.of(7), of("a"));
  expect([second[0], asked.length]).toEqual([7, 1]);
  second.fill(0);
  clock.now = 9_999;
  expect((await kms.decryptKey("k", Uint8Array.of(7), of("a")))[0]).toBe(7);
  expect(asked).toHaveLength(1);
  clock.now = 10_000;
  expect((await kms.decryptKey("k", Uint8Array.of(7), of("a")))[0]).toBe(7);
  expect(asked).toHaveLength(2);
});

test("another key, ciphertext or context is another request, and refusals are not cached", async () => {
  const { asked, kms } = setUp();
  for (const [key, byte, context] of [
    ["k", 1, "a"],
    ["l", 1, "a"],
    ["k", 2, "a"],
    ["k", 1, "b"],
  ] as const)
    await kms.decryptKey(key, Uint8Array.of(byte), of(context));
  expect(asked).toHaveLength(4);
  for (let i = 0; i < 2; i++)
    expect(await kms.decryptKey("gone", Uint8Array.of(1), of("a")).catch((error: KmsError) => error.code)).toBe(
      "KeyNotFound",
    );
  expect(asked).toHaveLength(6);
});

test("the number of cached keys is bounded", async () => {
  const { asked, kms } = setUp();
  for (let i = 0; i <= 1024; i++) await kms.decryptKey("k", Uint8Array.of(1), of(String(i)));
  await kms.decryptKey("k", Uint8Array.of(1), of("1024"));
  expect(asked).toHaveLength(1025);
  await kms.decryptKey("k", Uint8Array.of(1), of("0"));
  expect(asked).toHaveLength(1026);
});

test("the KMS is asked for its state at most once in two seconds", async () => {
  const clock = { now: 0, elapsedMs: () => clock.now };
  let asked = 0;
  const inner = { status: () => Promise.resolve({ endpoints: [], asked: ++asked }) } as unknown as Kms;
  const kms = new CachedKms(inner, clock);
  await Promise.all(Array.from({ length: 50 }, () => kms.status()));
  clock.now = 1999;
  await kms.status();
  expect(asked).toBe(1);
  clock.now = 2000;
  await kms.status();
  expect(asked).toBe(2);
});
