/** Single-key shortcuts. They are off while one types, while a dialog or menu is open, and by preference. */
import { useEffect, useRef } from "react";
import { preferences } from "../shell/preferences.ts";

/** Calls the handler that `event.key` names, for as long as the component is mounted. */
export function useShortcuts(handlers: Readonly<Record<string, (() => void) | undefined>>): void {
  const latest = useRef(handlers);
  latest.current = handlers;
  useEffect(() => {
    const pressed = (event: KeyboardEvent): void => {
      const handler = latest.current[event.key];
      if (handler === undefined || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.key.length === 1 && !preferences.get().shortcuts) return;
      const target = event.composedPath()[0] as HTMLElement;
      if (target.isContentEditable || target.matches?.("input:not([type=checkbox]), textarea, select")) return;
      if (event.key.startsWith("Arrow") && target.matches?.("video, audio, .preview")) return; // they seek or scroll
      if (document.querySelector("[role=dialog], [role=menu]") !== null) return;
      event.preventDefault();
      handler();
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);
}
