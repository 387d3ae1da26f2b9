/** Reads a streamed response of the admin API that has one JSON value on each line. */
import type { ByteSource } from "#base/core/streams/byte-stream.ts";

/** Yields the value of each complete line that is not blank. Throws if one does not match `shape`. */
export async function* jsonLines<T>(source: ByteSource, shape: { parse(value: unknown): T }): AsyncGenerator<T> {
  const decoder = new TextDecoder();
  let rest = "";
  for (let bytes = await source.next(); bytes !== null; bytes = await source.next()) {
    const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
    rest = lines.pop()?.trimStart() ?? ""; // an idle stream sends blanks
    for (const line of lines) if (line.trim() !== "") yield shape.parse(JSON.parse(line));
  }
}
