/** Finds the events of the log in the sources: each call of `log.info`, `log.warn` and `log.error`. */
import { maskSource, type SourceFile } from "../tidy/source-text.ts";

/** Returns each event with its level. Throws if the name of an event is not written out. */
export function logEventsOf(files: readonly SourceFile[]): Map<string, "info" | "warn" | "error"> {
  const found = new Map<string, "info" | "warn" | "error">();
  for (const { path, text } of files) {
    const code = maskSource(text);
    for (const { index, 0: call, 1: level } of code.matchAll(/\blog\??\.(info|warn|error)\(/g)) {
      const start = index + call.length;
      // The first argument is a text, or a choice between texts.
      const first = /^[^,()]*/.exec(code.slice(start))?.[0] ?? "";
      const names = [...first.matchAll(/"( *)"/g)].map(({ index: at, 0: quoted }) =>
        text.slice(start + at + 1, start + at + quoted.length - 1),
      );
      if (names.length === 0) throw new Error(`${path}: write out the event of ${text.slice(index, start + 60)}`);
      for (const name of names) found.set(name, level as "info" | "warn" | "error");
    }
  }
  return found;
}
