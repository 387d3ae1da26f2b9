/**
 * Parses JSON in which no object has a name twice. `JSON.parse` keeps the last of two, and so would silently drop a
 * restriction that the author wrote first.
 */

export class RepeatedNameError extends SyntaxError {}

/**
 * Parses JSON, and refuses objects that repeat a name. Throws SyntaxError for invalid JSON. For a repeated name it
 * throws RepeatedNameError, which quotes only that name.
 */
export function parseStrictJson(text: string): unknown {
  const value: unknown = JSON.parse(text);

  // The text is valid, so a colon outside of a string follows a name of the innermost open object.
  const open: Set<string>[] = [];
  let from = 0;
  let to = 0;
  for (let at = 0; at < text.length; at++) {
    const sign = text[at];
    if (sign === '"') {
      from = at;
      at = closingQuote(text, at);
      to = at + 1;
    } else if (sign === "{") {
      open.push(new Set());
    } else if (sign === "}") {
      open.pop();
    } else if (sign === ":") {
      addName(open.at(-1) as Set<string>, JSON.parse(text.slice(from, to)));
    }
  }
  return value;
}

function closingQuote(text: string, opening: number): number {
  let at = opening + 1;
  while (text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at;
}

function addName(names: Set<string>, name: string): void {
  if (names.has(name)) throw new RepeatedNameError(`The name ${JSON.stringify(name.slice(0, 128))} is repeated.`);
  names.add(name);
}
