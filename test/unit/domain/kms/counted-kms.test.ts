/** Requests to a KMS are counted by their outcome. */
import { expect, test } from "bun:test";
import { CountedKms } from "#domain/kms/counted-kms.ts";
import { type Kms, KmsError, type KmsErrorCode } from "#domain/kms/kms.ts";

test("refusals by the KMS are counted separately from missing responses", async () => {
  let code: KmsErrorCode | null = null;
  const answer = (): Promise<void> => (code === null ? Promise.resolve() : Promise.reject(new KmsError(code, "no")));
  const kms = new CountedKms({ createKey: answer } as unknown as Kms);
  await kms.createKey("a");
  for (code of ["KeyExists", "Unavailable", "AccessDenied"] as const)
    expect(
      await kms.createKey("a").then(
        () => null,
        (error: KmsError) => error.code,
      ),
    ).toBe(code);
  expect([kms.succeeded, kms.refused, kms.failed]).toEqual([1, 2, 1]);
});
