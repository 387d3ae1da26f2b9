/** Bounds what a response or a log repeats of a client's input, which escaping makes several times as long. */

/** Enough for a message that names two keys. */
const CHARACTERS_MAX = 4096;

/** Returns the text, or its first `charactersMax` characters and "…". */
export function excerptOf(text: string, charactersMax = CHARACTERS_MAX): string {
  return text.length > charactersMax ? `${text.slice(0, charactersMax)}…` : text;
}
