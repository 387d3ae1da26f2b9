/**
 * The document types as the code declares them and as docs/internals/format.md §11 lists them, in one form for a
 * comparison.
 */
import type { SourceFile } from "./source-text.ts";

const DECLARATION = /= documentType\(\{(.*?)\}\);/gs;
const ROW = /^\| `([^`]+)` \| (\d+) \| (empty|error) \|.*\| `(src\/[^`]+)` \|$/gm;

/** One line for each type in a source file. A name is a literal, or a constant of the same file. */
export function declaredTypes({ path, text }: SourceFile): string[] {
  return [...text.matchAll(DECLARATION)].map(([, spec = ""]) => {
    const [, literal, constant] = /name: (?:"([^"]+)"|(\w+))/.exec(spec) ?? [];
    const name = literal ?? new RegExp(`const ${constant} = "([^"]+)"`).exec(text)?.[1];
    const version = /version: (\d+)/.exec(spec)?.[1];
    const ifDamaged = spec.includes('ifDamaged: "empty"') ? "empty" : "error";
    return [name, version, ifDamaged, path].join(" ");
  });
}

/** One line for each row of the page's table. */
export function listedTypes({ text }: SourceFile): string[] {
  return [...text.matchAll(ROW)].map((row) => row.slice(1).join(" "));
}
