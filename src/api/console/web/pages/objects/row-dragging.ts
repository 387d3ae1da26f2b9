/** Dragging rows onto a folder: onto its row, or onto its link in the path. */
import { useEffect, useRef } from "react";
import type { Entry } from "../../api/objects.ts";
import { routeOf } from "../../ui/route.ts";

const MARK = "drop-here";

/** Returns the function that a row calls when it is dragged. `onDrop` gets the entries and the folder's prefix. */
export function useRowDragging(bucket: string, onDrop: (entries: readonly Entry[], prefix: string) => void) {
  const dragged = useRef<readonly Entry[]>([]);
  const latest = useRef(onDrop);
  latest.current = onDrop;
  useEffect(() => {
    const listening = new AbortController();
    const { signal } = listening;
    const targetOf = ({ target }: DragEvent) => {
      const element = target instanceof Element ? target.closest(".crumbs a, .rows tr, .tile") : null;
      const link = element?.matches("a") ? element : element?.querySelector("a");
      const { segments, params } = routeOf(link?.getAttribute("href") ?? "");
      const prefix = segments.slice(2).join("/");
      const isFolder = segments[0] === "buckets" && segments[1] === bucket && !params.has("open");
      const isTarget = isFolder && dragged.current.length > 0 && dragged.current.every(({ key }) => key !== prefix);
      return element && isTarget ? { element, prefix } : null;
    };
    const mark = (element?: Element) => {
      document.querySelector(`.${MARK}`)?.classList.remove(MARK);
      element?.classList.add(MARK);
    };
    const over = (event: DragEvent) => {
      const found = targetOf(event);
      mark(found?.element);
      if (found !== null) event.preventDefault();
    };
    const ended = (event: DragEvent) => {
      const found = event.type === "drop" ? targetOf(event) : null;
      if (found !== null) {
        event.preventDefault();
        latest.current(dragged.current, found.prefix);
      }
      mark();
      dragged.current = [];
    };
    for (const type of ["dragenter", "dragover"] as const) document.addEventListener(type, over, { signal });
    for (const type of ["drop", "dragend"] as const) document.addEventListener(type, ended, { signal });
    return () => listening.abort();
  }, [bucket]);
  return (entries: readonly Entry[]): void => {
    dragged.current = entries.filter(({ kind }) => kind !== "marker");
  };
}
