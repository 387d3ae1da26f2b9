/** Dragging rows onto a folder: onto its row, or onto its link in the path. */

import { useRef } from "react";
import type { Entry } from "../../api/objects.ts";
import { useListener } from "../../ui/listeners.ts";
import { routeOf } from "../../ui/route.ts";

const HIGHLIGHT = "drop-here";

/** Returns the function that a row calls when it is dragged. `onDrop` gets the entries and the folder's prefix. */
export function useRowDragging(bucket: string, onDrop: (entries: readonly Entry[], prefix: string) => void) {
  const dragged = useRef<readonly Entry[]>([]);

  const targetOf = ({ target }: DragEvent) => {
    const element = target instanceof Element ? target.closest(".crumbs a, .rows tr, .tile") : null;
    const link = element?.matches("a") ? element : element?.querySelector("a");
    const { segments, params } = routeOf(link?.getAttribute("href") ?? "");
    const prefix = segments.slice(2).join("/");

    const isFolder = segments[0] === "buckets" && segments[1] === bucket && !params.has("open");
    const isTarget = isFolder && dragged.current.length > 0 && dragged.current.every(({ key }) => key !== prefix);
    return element && isTarget ? { element, prefix } : null;
  };

  const onOver = (event: DragEvent) => {
    const found = targetOf(event);
    highlight(found?.element);
    if (found !== null) event.preventDefault();
  };

  const onEnd = (event: DragEvent) => {
    const found = event.type === "drop" ? targetOf(event) : null;
    if (found !== null) {
      event.preventDefault();
      onDrop(dragged.current, found.prefix);
    }

    highlight(undefined);
    dragged.current = [];
  };

  useListener("dragenter", onOver);
  useListener("dragover", onOver);
  useListener("drop", onEnd);
  useListener("dragend", onEnd);

  return (entries: readonly Entry[]): void => {
    dragged.current = entries.filter(({ kind }) => kind !== "marker");
  };
}

function highlight(element: Element | undefined): void {
  document.querySelector(`.${HIGHLIGHT}`)?.classList.remove(HIGHLIGHT);
  element?.classList.add(HIGHLIGHT);
}
