/** Finds cycles among the imports of TypeScript files, and among the includes of C files. Type-only imports count. */
import { posix } from "node:path";
import { importsOf, targetOf } from "./rules.ts";
import type { SourceFile } from "./source-text.ts";

/** Returns one line for each import that closes a cycle, such as "a.ts → b.ts → a.ts". */
export function importCycles(files: readonly SourceFile[]): string[] {
  const targetsOf = (file: SourceFile): string[] =>
    importsOf(file).flatMap(({ specifier }) => targetOf(file.path, specifier) ?? []);
  return cyclesOf(new Map(files.map((file) => [file.path, new Set(targetsOf(file))])));
}

/**
 * The same for C code below `root`: first between modules, each an x.c with its x.h, then between the folders in
 * `root`. The files directly in `root` are no folder together, because some are below all folders and some above.
 */
export function includeCycles(files: readonly SourceFile[], root: string): string[] {
  const moduleOf = (path: string): string => posix.relative(root, path).replace(/\.[ch]$/, "");
  const folderOf = (path: string): string => moduleOf(path).replace(/\/.*/, "/");
  return [...new Set([moduleOf, folderOf].flatMap((unitOf) => cyclesOf(includesBetween(files, unitOf))))];
}

function includesBetween(files: readonly SourceFile[], unitOf: (path: string) => string): Map<string, Set<string>> {
  const includes = new Map<string, Set<string>>();
  for (const { path, text } of files) {
    const unit = unitOf(path);
    const targets = includes.get(unit) ?? new Set<string>();
    includes.set(unit, targets);

    for (const [, name = ""] of text.matchAll(/^#include "(.*)"/gm)) {
      const target = unitOf(posix.join(posix.dirname(path), name));
      if (target !== unit) targets.add(target);
    }
  }
  return includes;
}

function cyclesOf(imports: ReadonlyMap<string, ReadonlySet<string>>): string[] {
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (path: string, importers: readonly string[]): void => {
    const start = importers.indexOf(path);
    if (start >= 0) cycles.push([...importers.slice(start), path].join(" → "));
    if (visited.has(path)) return;
    visited.add(path);
    for (const target of imports.get(path) ?? []) visit(target, [...importers, path]);
  };

  for (const path of imports.keys()) visit(path, []);
  return cycles;
}
