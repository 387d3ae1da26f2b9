/**
 * The order of keys in a listing: by their UTF-8 bytes. JavaScript's `<` compares UTF-16 units and differs for
 * characters beyond U+FFFF.
 */

/** Returns a negative number if `a` comes before `b`, 0 if they are equal. */
export function compareKeys(a: string, b: string): number {
  if (a === b) return 0;

  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i);
    const y = b.charCodeAt(i);
    if (x !== y) return fixSurrogate(x) - fixSurrogate(y); // UTF-16 order to code point (= UTF-8) order
  }
  return a.length - b.length;
}

function fixSurrogate(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit >= 0xe000 ? unit - 0x800 : unit + 0x2000;
}

/** Returns the smallest string that is larger than every string with this prefix, or null if there is none. */
export function endOfPrefix(prefix: string): string | null {
  const unit = prefix.charCodeAt(prefix.length - 1);
  if (unit < 0xd7ff) return prefix.slice(0, -1) + String.fromCharCode(unit + 1);

  const points = [...prefix];
  for (let last = points.pop(); last !== undefined; last = points.pop()) {
    const point = last.codePointAt(0) as number;
    if (point === 0x10ffff) continue;
    return points.join("") + String.fromCodePoint(point === 0xd7ff ? 0xe000 : point + 1);
  }
  return null;
}
