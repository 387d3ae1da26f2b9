/** Finds cycles among the imports of source files. Type-only imports count. */
import { posix } from "node:path";
import { importsOf } from "./rules.ts";
import type { SourceFile } from "./source-text.ts";

/** Returns one line for each import that closes a cycle, such as "a.ts → b.ts → a.ts". */
export function importCycles(files: readonly SourceFile[]): string[] {
  const targetsOf = (file: SourceFile): string[] =>
    importsOf(file).map(({ specifier }) => posix.join(posix.dirname(file.path), specifier));
  const imports = new Map(files.map((file) => [file.path, new Set(targetsOf(file))]));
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
