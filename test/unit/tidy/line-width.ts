/**
 * Lines have at most 120 columns: in C all of them, in TypeScript those of comments. Biome breaks TypeScript code as
 * far as it can. What stays wider is a single literal, such as a message, which people search for as a whole.
 */
import type { Violation } from "./rules.ts";
import { commentsOf, type SourceFile } from "./source-text.ts";

export const LINE_COLUMNS_MAX = 120;

/** An address cannot be broken: a line with one may be as long as it is. */
const ADDRESS = /https?:\/\/\S+/;

export function checkWidth(file: SourceFile): Violation[] {
  const text = /\.tsx?$/.test(file.path) ? commentsOf(file) : file.text;
  return text.split("\n").flatMap((line, index) => {
    const columns = line.trimEnd().length;
    if (columns <= LINE_COLUMNS_MAX || ADDRESS.test(line)) return [];
    const message = `${columns} columns; ${LINE_COLUMNS_MAX} at most`;
    return [{ rule: "line width", path: file.path, line: index + 1, message }];
  });
}
