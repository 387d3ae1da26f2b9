/** Finds the recordings of real MinIO servers (test/fixtures/README.md). */
import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";

const COMMITTED = join(import.meta.dir, "../fixtures");
const EXTRA = process.env["SHERD_FIXTURES"] ?? "";
const ROOTS = EXTRA === "" ? [COMMITTED] : [COMMITTED, resolve(EXTRA)];

/** The absolute path of a file or directory in test/fixtures, or else in the directory that SHERD_FIXTURES names. */
export function fixturePath(name: string): string {
  return ROOTS.map((root) => join(root, name)).find((path) => existsSync(path)) ?? join(COMMITTED, name);
}

export function hasFixture(name: string): boolean {
  return existsSync(fixturePath(name));
}

/** The names of all available drive sets, sorted. */
export function takeoverSets(): string[] {
  const directories = ROOTS.map((root) => join(root, "takeover")).filter((path) => existsSync(path));
  const archives = directories.flatMap((path) => readdirSync(path)).filter((name) => name.endsWith(".tar.gz"));
  return [...new Set(archives)].map((name) => name.slice(0, -".tar.gz".length)).sort();
}
