/**
 * Trims text in linear time. A regular expression such as `/x+$/` takes quadratic time on a long run of x in the middle
 * of the text, which a client could send.
 */

/** Removes every `character` from the end. */
export function trimEndOf(text: string, character: string): string {
  let end = text.length;
  while (end > 0 && text[end - 1] === character) end--;
  return end === text.length ? text : text.slice(0, end);
}

/** Removes spaces and tabs at both ends. Other whitespace is part of a header's value. */
export function trimBlanks(text: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && isBlank(text.charCodeAt(start))) start++;
  while (end > start && isBlank(text.charCodeAt(end - 1))) end--;
  return text.slice(start, end);
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09;
}
