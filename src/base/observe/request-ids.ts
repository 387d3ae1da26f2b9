/** Makes request ids for responses and log lines. */
import type { Rng } from "#base/sys/rng.ts";

const ID_DIGITS = 16;

/** Returns a function that makes random ids in upper-case hexadecimal. It fetches random bytes for many at once. */
export function requestIds(rng: Rng): () => string {
  const bytes = Buffer.alloc((ID_DIGITS / 2) * 128);
  let digits = "";
  let at = 0;

  return () => {
    if (at === digits.length) {
      rng.fill(bytes);
      digits = bytes.toString("hex").toUpperCase();
      at = 0;
    }

    at += ID_DIGITS;
    return digits.slice(at - ID_DIGITS, at);
  };
}
