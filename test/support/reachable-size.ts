/**
 * Counts what an object keeps: one for each object and one for each character or byte, through fields, arrays, maps
 * and sets. It does not see what closures hold.
 */
export function reachableSize(value: unknown, seen = new Set<unknown>()): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null || seen.has(value)) return 0;

  seen.add(value);
  if (ArrayBuffer.isView(value)) return value.byteLength;

  const members = value instanceof Map || value instanceof Set ? [...value] : Object.values(value);
  return members.reduce((sum: number, member) => sum + reachableSize(member, seen), 1);
}
