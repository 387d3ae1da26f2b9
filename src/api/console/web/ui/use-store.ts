/** Connects a Store to React. */
import { useSyncExternalStore } from "react";
import type { Store } from "../api/store.ts";

/** Returns the store's value, and renders again when it changes. */
export function useStore<T>(store: Store<T>): T {
  return useSyncExternalStore(store.subscribe, store.get);
}
