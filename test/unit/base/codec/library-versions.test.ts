/** The codec's library starts on the systems that people have: it requires no newer C library than theirs. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** What the packages ask for. RHEL 8 has 2.28; Ubuntu 20.04 and Debian 11 have 2.31. */
const OLDEST_GLIBC = 2.26;

test("the codec's library runs with the C library of RHEL 8", () => {
  // The versions that an ELF file needs are names among its dynamic strings.
  const library = readFileSync(join(import.meta.dir, "../../../../build/libsherd-codec.so")).toString("latin1");
  const needed = [...library.matchAll(/GLIBC_2\.(\d+)/g)].map((match) => Number(match[1]));
  expect(needed.length).toBeGreaterThan(0);
  expect(Math.max(...needed)).toBeLessThanOrEqual(Math.round((OLDEST_GLIBC - 2) * 100));
});
