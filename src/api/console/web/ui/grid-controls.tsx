/** The keyboard, the selection and the dragging that a table of rows and a grid of tiles have in common. */
import { type ChangeEvent, type KeyboardEvent, useRef } from "react";

export interface GridProps<Row> {
  label: string;
  rows: readonly Row[];
  keyOf: (row: Row) => string;
  onOpen?: (row: Row) => void;
  /** The key of the row whose details are shown. */
  current?: string;
  /** Adds a checkbox to each row. */
  selection?: { readonly keys: ReadonlySet<string>; readonly onChange: (keys: ReadonlySet<string>) => void };
  onNearEnd?: () => void;
  /** Makes rows draggable. */
  onDrag?: (row: Row) => void;
}

/**
 * Returns the handlers for selecting, opening and moving between the rows of a grid. `steps` says for the arrows and
 * the page keys by how many rows they move the focus.
 */
export function useGridControls<Row>(
  { rows, keyOf, onOpen, current, selection, onDrag }: GridProps<Row>,
  steps: Readonly<Record<string, number>>,
  focus: (index: number) => void,
) {
  const lastToggled = useRef(0);
  const selectAll = (isOn: boolean) => selection?.onChange(new Set(isOn ? rows.map(keyOf) : []));

  /** Selects or deselects a row. With `isRange`, all rows since the last toggled one follow. */
  const toggle = (index: number, isRange: boolean) => {
    const keys = new Set(selection?.keys);
    const isOn = !keys.has(keyOf(rows[index] as Row));

    const from = isRange ? lastToggled.current : index;
    for (const row of rows.slice(Math.min(from, index), Math.max(from, index) + 1)) {
      if (isOn) keys.add(keyOf(row));
      else keys.delete(keyOf(row));
    }

    lastToggled.current = index;
    selection?.onChange(keys);
  };

  const onKeyDown = (event: KeyboardEvent, index: number) => {
    const step = steps[event.key];
    if (step !== undefined) focus(index + step);
    else if (event.key === "Home") focus(0);
    else if (event.key === "End") focus(rows.length - 1);
    else if (event.key === "Enter") onOpen?.(rows[index] as Row);
    else if (event.key === " ") toggle(index, event.shiftKey);
    else if (event.key === "a" && (event.ctrlKey || event.metaKey)) selectAll(true);
    else return;

    event.preventDefault();
  };

  const attributesOf = (row: Row) => ({
    "aria-selected": selection?.keys.has(keyOf(row)),
    "aria-current": keyOf(row) === current || undefined,
    draggable: onDrag && true,
    onDragStart: () => onDrag?.(row),
  });

  const checkboxOf = (row: Row, index: number) => (
    <input
      type="checkbox"
      tabIndex={-1}
      aria-label={`Select ${keyOf(row)}`}
      checked={selection?.keys.has(keyOf(row)) ?? false}
      onChange={(event) => toggle(index, (event.nativeEvent as PointerEvent).shiftKey)}
    />
  );

  return {
    onKeyDown,
    attributesOf,
    checkboxOf,
    /** The attributes of the checkbox "Select all". */
    selectAll: {
      checked: rows.length > 0 && (selection?.keys.size ?? 0) >= rows.length,
      onChange: (event: ChangeEvent<HTMLInputElement>) => selectAll(event.target.checked),
    },
  };
}
