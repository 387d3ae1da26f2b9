/** Serializes large JSON documents in time slices, so that other requests can run in between. */
import { Pace } from "#base/core/pace.ts";
import type { AdminCall, Shaped } from "./call.ts";

const ENTRIES_BETWEEN_PAUSES = 64;

/** Returns the JSON of an object, sorted by name. Entries for which `shown` returns undefined are left out. */
export async function jsonObjectOf<T, Shown>(
  call: AdminCall,
  entries: Iterable<readonly [name: string, value: T]>,
  shown: (value: T, name: string) => Shown | undefined,
): Promise<string & Shaped<Record<string, Shown>>> {
  const byName = new Map(entries);
  const members = await joined(call, [...byName.keys()].sort(), (name) => {
    const value = shown(byName.get(name) as T, name);
    return value === undefined ? null : `${JSON.stringify(name)}:${JSON.stringify(value)}`;
  });
  return `{${members}}`;
}

export async function jsonArrayOf<T>(
  call: AdminCall,
  items: readonly T[],
  shown: (item: T) => unknown,
): Promise<string> {
  return `[${await joined(call, items, (item) => JSON.stringify(shown(item)))}]`;
}

async function joined<T>(call: AdminCall, items: readonly T[], textOf: (item: T) => string | null): Promise<string> {
  const pace = new Pace(call.node.clock);
  const texts: string[] = [];
  for (const [i, item] of items.entries()) {
    if (i % ENTRIES_BETWEEN_PAUSES === 0) await pace.pause();
    const text = textOf(item);
    if (text !== null) texts.push(text);
  }

  // Start the next step, such as encryption or the next list, in a new event loop turn.
  if (items.length > ENTRIES_BETWEEN_PAUSES) await call.node.clock.yieldNow();
  return texts.join(",");
}
