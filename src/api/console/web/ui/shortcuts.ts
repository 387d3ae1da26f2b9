/** Single-key shortcuts. They are off while one types, while a dialog or menu is open, and by preference. */

import { preferences } from "../shell/preferences.ts";
import { useListener } from "./listeners.ts";

/** Calls the handler that `event.key` names, for as long as the component is mounted. */
export function useShortcuts(handlers: Readonly<Record<string, (() => void) | undefined>>): void {
  useListener("keydown", (event) => {
    const handler = handlers[event.key];
    if (handler === undefined || !isShortcut(event)) return;

    event.preventDefault();
    handler();
  });
}

function isShortcut(event: KeyboardEvent): boolean {
  if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return false;
  if (event.key.length === 1 && !preferences.get().shortcuts) return false;

  const target = event.composedPath()[0] as HTMLElement;
  if (target.isContentEditable || target.matches?.("input:not([type=checkbox]), textarea, select")) return false;
  if (event.key.startsWith("Arrow") && target.matches?.("video, audio, .preview")) return false; // they seek or scroll

  return document.querySelector("[role=dialog], [role=menu]") === null;
}
