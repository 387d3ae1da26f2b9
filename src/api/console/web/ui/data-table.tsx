/**
 * DataTable renders only the rows that are in view, so its cost does not depend on their number. All rows have the
 * height `--row`. Arrows, Home and End move the focus, Enter opens a row, and Space selects it.
 */
import { ArrowDown, ArrowUp } from "lucide-react";
import {
  type KeyboardEvent,
  type MouseEvent,
  memo,
  type ReactNode,
  type RefObject,
  useEffect,
  useLayoutEffect,
  useRef,
  useState,
} from "react";
import { classes, Icon } from "./controls.tsx";

const OVERSCAN_ROWS = 4;
/** The rendered rows change in steps of this many, so that most frames of a scroll need no layout. */
const STEP_ROWS = 8;
const HEADER_PX = 32;
/** `onNearEnd` is called when fewer rows than this are left below the view. */
const NEAR_END_ROWS = 300;

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ReactNode;
  /** In pixels. Columns without a width share the rest. */
  readonly width?: number;
  /** "num" aligns right, "optional" is hidden on phones, "wide" on tablets, "spare" on small laptops. */
  readonly className?: string;
  /** Makes the column sortable. */
  readonly sortBy?: (row: Row) => string | number;
  /** Whether the rows arrive in the ascending order of this column. */
  readonly isInitialOrder?: boolean;
  /** A tooltip for the header. */
  readonly hint?: string;
}

export interface DataTableProps<Row> {
  label: string;
  rows: readonly Row[];
  columns: readonly Column<Row>[];
  keyOf: (row: Row) => string;
  onOpen?: (row: Row) => void;
  /** The key of the row whose details are shown. */
  current?: string;
  /** Adds a checkbox to each row. */
  selection?: { readonly keys: ReadonlySet<string>; readonly onChange: (keys: ReadonlySet<string>) => void };
  onNearEnd?: () => void;
  /** Called when the person chooses an order. */
  onSort?: () => void;
  /** Makes rows draggable. */
  onDrag?: (row: Row) => void;
}

interface Sort {
  readonly title: string;
  readonly direction: 1 | -1;
}

export function DataTable<Row>(props: DataTableProps<Row>) {
  const { label, columns, keyOf, onOpen, selection, onNearEnd } = props;
  const [sort, setSort] = useState<Sort | null>(null);
  const rows = useSorted(props.rows, columns, sort);
  const { scroller, first, end, rowPx, measure, focused, focus } = useWindow(rows.length);
  const select = useSelection(rows, keyOf, selection);
  useScrollAnchor(scroller, rows, keyOf, rowPx, sort);

  const sortBy = (chosen: Sort) => {
    setSort(chosen);
    props.onSort?.();
  };

  useEffect(() => {
    if (rows.length - end < NEAR_END_ROWS) onNearEnd?.();
  }, [rows.length, end, onNearEnd]);

  const pressed = (event: KeyboardEvent, index: number) => {
    if (event.target !== event.currentTarget) return;
    const page = Math.max(1, end - first - 2 * OVERSCAN_ROWS - STEP_ROWS);
    const steps: Record<string, number> = {
      ArrowDown: 1,
      ArrowUp: -1,
      PageDown: page,
      PageUp: -page,
      Home: -index,
      End: rows.length,
    };
    const step = steps[event.key];
    if (step !== undefined) focus(index + step);
    else if (event.key === "Enter") onOpen?.(rows[index] as Row);
    else if (event.key === " ") select.toggle(index, event.shiftKey);
    else if (event.key === "a" && (event.ctrlKey || event.metaKey)) select.all(true);
    else return;
    event.preventDefault();
  };
  const clicked = ({ target, currentTarget }: MouseEvent, row: Row) => {
    // Clicks in a row's menu arrive here too, although the menu is elsewhere in the document.
    const isOnRow = currentTarget.contains(target as Node) && !(target as Element).closest("a, button, .select");
    if (isOnRow) onOpen?.(row);
  };
  const tabStop = focused >= first && focused < end ? focused : first;

  return (
    <div className="scroll" ref={scroller} onScroll={measure}>
      {/* biome-ignore lint/a11y/noNoninteractiveElementToInteractiveRole: a grid is a table whose rows take the focus */}
      <table className="rows" role="grid" aria-label={label} aria-rowcount={rows.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            {selection && (
              <th className="select">
                <input
                  type="checkbox"
                  aria-label="Select all"
                  checked={rows.length > 0 && selection.keys.size >= rows.length}
                  onChange={(event) => select.all(event.target.checked)}
                />
              </th>
            )}
            {columns.map((column) => (
              <Header key={column.title} column={column} sort={sort} onSort={sortBy} />
            ))}
          </tr>
        </thead>
        <tbody>
          <Spacer px={first * rowPx} />
          {rows.slice(first, end).map((row, offset) => {
            const [index, key] = [first + offset, keyOf(row)];
            return (
              <tr
                key={key}
                className={onOpen && "opens"}
                tabIndex={index === tabStop ? 0 : -1}
                aria-rowindex={index + 2}
                aria-selected={selection?.keys.has(key)}
                aria-current={key === props.current || undefined}
                onClick={(event) => clicked(event, row)}
                draggable={props.onDrag && true}
                onDragStart={() => props.onDrag?.(row)}
                onKeyDown={(event) => pressed(event, index)}
              >
                {selection && (
                  <td className="select">
                    <input
                      type="checkbox"
                      tabIndex={-1}
                      aria-label={`Select ${key}`}
                      checked={selection.keys.has(key)}
                      onChange={(event) => select.toggle(index, (event.nativeEvent as PointerEvent).shiftKey)}
                    />
                  </td>
                )}
                <Cells row={row} table={props} />
              </tr>
            );
          })}
          <Spacer px={(rows.length - end) * rowPx} />
        </tbody>
      </table>
    </div>
  );
}

function CellsOf<Row>({ row, table }: { row: Row; table: DataTableProps<Row> }): ReactNode {
  return table.columns.map(({ title, className, cell }) => (
    <td key={title} className={className}>
      {cell(row)}
    </td>
  ));
}

/** `table` changes whenever the table's owner renders, but not on scrolling. That renders only the new rows. */
const Cells = memo(CellsOf) as typeof CellsOf;

function Spacer({ px }: { px: number }) {
  return px > 0 && <tr className="spacer" style={{ height: px }} aria-hidden />;
}

function Header<Row>({
  column,
  sort,
  onSort,
}: {
  column: Column<Row>;
  sort: Sort | null;
  onSort: (sort: Sort) => void;
}) {
  const { title, width, className, sortBy } = column;
  const shown = sort ?? (column.isInitialOrder ? { title, direction: 1 } : null);
  const direction = shown?.title === title && sortBy !== undefined ? shown.direction : 0;
  const firstDirection = className?.includes("num") ? -1 : 1;
  return (
    <th
      className={className}
      style={{ width }}
      title={column.hint}
      aria-sort={direction === 0 ? undefined : direction > 0 ? "ascending" : "descending"}
    >
      {sortBy === undefined ? (
        <span className={classes(className === "actions" && "visually-hidden")}>{title}</span>
      ) : (
        <button
          type="button"
          onClick={() => onSort({ title, direction: direction === 0 ? firstDirection : direction > 0 ? -1 : 1 })}
        >
          {title}
          {direction !== 0 && <Icon of={direction > 0 ? ArrowUp : ArrowDown} />}
        </button>
      )}
    </th>
  );
}

/** Sorts again only when the rows or the order change, not on each scroll. */
function useSorted<Row>(rows: readonly Row[], columns: readonly Column<Row>[], sort: Sort | null): readonly Row[] {
  const cache = useRef({ rows, sort: null as Sort | null, sorted: rows });
  const sortBy = columns.find(({ title }) => title === sort?.title)?.sortBy;
  if (sort === null || sortBy === undefined) return rows;
  if (cache.current.rows !== rows || cache.current.sort !== sort) {
    const sorted = rows.toSorted(
      (a, b) => sort.direction * (Number(sortBy(a) > sortBy(b)) - Number(sortBy(a) < sortBy(b))),
    );
    cache.current = { rows, sort, sorted };
  }
  return cache.current.sorted;
}

/** Keeps the topmost row of a scrolled table in its place when rows above it come or go. */
function useScrollAnchor<Row>(
  scroller: RefObject<HTMLElement | null>,
  rows: readonly Row[],
  keyOf: (row: Row) => string,
  rowPx: number,
  sort: Sort | null,
): void {
  const shown = useRef({ rows, sort });

  useLayoutEffect(() => {
    const before = shown.current;
    shown.current = { rows, sort };

    const element = scroller.current;
    if (before.rows === rows || before.sort !== sort || element === null || element.scrollTop === 0) return;

    const oldIndex = Math.floor(element.scrollTop / rowPx);
    const topRow = before.rows[oldIndex];
    if (topRow === undefined) return;

    const key = keyOf(topRow);
    const newIndex = rows.findIndex((row) => keyOf(row) === key);
    if (newIndex >= 0 && newIndex !== oldIndex) element.scrollTop += (newIndex - oldIndex) * rowPx;
  });
}

/** Tracks which rows are in view, and moves the focus to rows that may not be rendered yet. */
function useWindow(count: number) {
  const scroller = useRef<HTMLDivElement>(null);
  const [view, setView] = useState({ top: 0, shown: 30, rowPx: 36 });
  const [focused, setFocused] = useState(0);
  const wantsFocus = useRef(false);
  const [measure] = useState(() => () => {
    const element = scroller.current;
    if (element === null) return;
    const rowPx = Number.parseFloat(getComputedStyle(element).getPropertyValue("--row"));
    const [top, shown] = [
      Math.floor(element.scrollTop / rowPx / STEP_ROWS) * STEP_ROWS,
      Math.ceil(Math.min(element.clientHeight, innerHeight) / rowPx) + STEP_ROWS,
    ];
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
    const [index, element] = [Math.max(0, Math.min(count - 1, wanted)), scroller.current as HTMLElement];
    const lowest = (index + 1) * view.rowPx + HEADER_PX - element.clientHeight;
    element.scrollTop = Math.min(Math.max(element.scrollTop, lowest), index * view.rowPx);
    wantsFocus.current = true;
    measure();
    setFocused(index);
    setView((old) => ({ ...old })); // renders even if nothing else changed, so that the focus moves
  };
  const end = Math.min(count, view.top + view.shown + OVERSCAN_ROWS);
  const first = Math.max(0, Math.min(view.top, end - view.shown) - OVERSCAN_ROWS);
  return { scroller, first, end, rowPx: view.rowPx, measure, focused, focus };
}

export function useSelection<Row>(
  rows: readonly Row[],
  keyOf: (row: Row) => string,
  selection: DataTableProps<Row>["selection"],
) {
  const anchor = useRef(0);
  return {
    all: (isOn: boolean) => selection?.onChange(new Set(isOn ? rows.map(keyOf) : [])),
    /** With `extend`, all rows since the last toggled one follow. */
    toggle(index: number, extend: boolean) {
      const keys = new Set(selection?.keys);
      const isOn = !keys.has(keyOf(rows[index] as Row));
      const from = extend ? anchor.current : index;
      for (const row of rows.slice(Math.min(from, index), Math.max(from, index) + 1))
        keys[isOn ? "add" : "delete"](keyOf(row));
      anchor.current = index;
      selection?.onChange(keys);
    },
  };
}
