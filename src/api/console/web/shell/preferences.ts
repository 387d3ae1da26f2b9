/** Appearance and keyboard preferences of this browser. They are attributes of the root element, for the stylesheet. */
import { Store } from "../api/store.ts";

const STORAGE_KEY = "sherd-preferences";

export interface Preferences {
  readonly theme: "system" | "light" | "dark";
  readonly density: "compact" | "comfortable";
  /** Whether single letters are shortcuts. People who use speech input need to turn them off. */
  readonly shortcuts: boolean;
  /** Whether folders with pictures are shown as a grid. */
  readonly thumbnails: boolean;
}

export const preferences = new Store<Preferences>({
  theme: "system",
  density: "compact",
  shortcuts: true,
  thumbnails: false,
});

/** Loads the stored preferences. */
export function applyPreferences(): void {
  show(JSON.parse(localStorage.getItem(STORAGE_KEY) ?? "{}"));
}

/** Changes and stores preferences. */
export function prefer(change: Partial<Preferences>): void {
  show(change);
  localStorage.setItem(STORAGE_KEY, JSON.stringify(preferences.get()));
}

function show(change: Partial<Preferences>): void {
  const all = { ...preferences.get(), ...change };
  Object.assign(document.documentElement.dataset, { theme: all.theme, density: all.density });
  preferences.set(all);
}
