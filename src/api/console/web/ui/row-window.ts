/** The rows of a long table that are in view. */
import { type RefObject, useLayoutEffect, useRef, useState } from "react";

const OVERSCAN_ROWS = 4;
/** The rendered rows change in steps of this many, so that most frames of a scroll need no layout. */
const STEP_ROWS = 8;
const HEADER_PX = 32;

/** Keeps the topmost row of a scrolled table in its place when rows above it come or go in the same `order`. */
export function useScrollAnchor<Row>(
  scroller: RefObject<HTMLElement | null>,
  rows: readonly Row[],
  keyOf: (row: Row) => string,
  rowPx: number,
  order: unknown,
): void {
  const shown = useRef({ rows, order });

  useLayoutEffect(() => {
    const before = shown.current;
    shown.current = { rows, order };

    const element = scroller.current;
    if (before.rows === rows || before.order !== order || element === null || element.scrollTop === 0) return;

    const oldIndex = Math.floor(element.scrollTop / rowPx);
    const topRow = before.rows[oldIndex];
    if (topRow === undefined) return;

    const key = keyOf(topRow);
    const newIndex = rows.findIndex((row) => keyOf(row) === key);
    if (newIndex >= 0 && newIndex !== oldIndex) element.scrollTop += (newIndex - oldIndex) * rowPx;
  });
}

/** Tracks which rows are in view, and moves the focus to rows that may not be rendered yet. */
export function useRowWindow(count: number) {
  const scroller = useRef<HTMLDivElement>(null);
  const [view, setView] = useState({ top: 0, shown: 30, rowPx: 36 });
  const [focused, setFocused] = useState(0);
  const wantsFocus = useRef(false);

  const [measure] = useState(() => () => {
    const element = scroller.current;
    if (element === null) return;

    const rowPx = Number.parseFloat(getComputedStyle(element).getPropertyValue("--row"));
    const top = Math.floor(element.scrollTop / rowPx / STEP_ROWS) * STEP_ROWS;
    const shown = Math.ceil(Math.min(element.clientHeight, innerHeight) / rowPx) + STEP_ROWS;
    setView((old) => (old.top === top && old.shown === shown && old.rowPx === rowPx ? old : { top, shown, rowPx }));
  });

  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    for (const element of [scroller.current, scroller.current?.firstElementChild])
      if (element) observer.observe(element);
    return () => observer.disconnect();
  }, [measure]);

  useLayoutEffect(() => {
    if (!wantsFocus.current) return;
    wantsFocus.current = false;
    scroller.current?.querySelector<HTMLElement>(`[aria-rowindex="${focused + 2}"]`)?.focus();
  });

  const focus = (wanted: number) => {
    const index = Math.max(0, Math.min(count - 1, wanted));
    const element = scroller.current as HTMLElement;
    const lowest = (index + 1) * view.rowPx + HEADER_PX - element.clientHeight;
    element.scrollTop = Math.min(Math.max(element.scrollTop, lowest), index * view.rowPx);

    wantsFocus.current = true;
    measure();
    setFocused(index);
    setView((old) => ({ ...old })); // renders even if nothing else changed, so that the focus moves
  };

  const end = Math.min(count, view.top + view.shown + OVERSCAN_ROWS);
  const first = Math.max(0, Math.min(view.top, end - view.shown) - OVERSCAN_ROWS);
  const pageRows = Math.max(1, end - first - 2 * OVERSCAN_ROWS - STEP_ROWS);
  return { scroller, first, end, pageRows, rowPx: view.rowPx, measure, focused, focus };
}
