/**
 * DataTable renders only the rows that are in view, so its cost does not depend on their number. All rows have the
 * height `--row`. Arrows, Home and End move the focus, Enter opens a row, and Space selects it.
 */

import { ArrowDown, ArrowUp, type LucideIcon } from "lucide-react";
import { type MouseEvent, memo, type ReactNode, useEffect, useRef, useState } from "react";
import { classes, Icon, Name } from "./controls.tsx";
import { type GridProps, useGridControls } from "./grid-controls.tsx";
import { type Action, ActionMenu } from "./menu.tsx";
import { useRowWindow, useScrollAnchor } from "./row-window.ts";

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

export interface DataTableProps<Row> extends GridProps<Row> {
  columns: readonly Column<Row>[];
  /** Called when the person chooses an order. */
  onSort?: () => void;
}

interface Sort {
  readonly title: string;
  readonly direction: "ascending" | "descending";
}

export function DataTable<Row>(props: DataTableProps<Row>) {
  const { label, columns, keyOf, onOpen, selection, onNearEnd } = props;
  const [sort, setSort] = useState<Sort | null>(null);
  const rows = useSorted(props.rows, columns, sort);

  const { scroller, first, end, pageRows, rowPx, measure, focused, focus } = useRowWindow(rows.length);
  const steps = { ArrowDown: 1, ArrowUp: -1, PageDown: pageRows, PageUp: -pageRows };
  const controls = useGridControls({ ...props, rows }, steps, focus);
  useScrollAnchor(scroller, rows, keyOf, rowPx, sort);

  useEffect(() => {
    if (rows.length - end < NEAR_END_ROWS) onNearEnd?.();
  }, [rows.length, end, onNearEnd]);

  const sortBy = (chosen: Sort) => {
    setSort(chosen);
    props.onSort?.();
  };

  const tabStop = focused >= first && focused < end ? focused : first;

  const rowAt = (row: Row, index: number) => (
    <tr
      key={keyOf(row)}
      className={onOpen && "opens"}
      tabIndex={index === tabStop ? 0 : -1}
      aria-rowindex={index + 2}
      onClick={(event) => isOnRow(event) && onOpen?.(row)}
      onKeyDown={(event) => event.target === event.currentTarget && controls.onKeyDown(event, index)}
      {...controls.attributesOf(row)}
    >
      {selection && <td className="select">{controls.checkboxOf(row, index)}</td>}
      <Cells row={row} table={props} />
    </tr>
  );

  return (
    <div className="scroll" ref={scroller} onScroll={measure}>
      {/* biome-ignore lint/a11y/noNoninteractiveElementToInteractiveRole: its rows take the focus */}
      <table className="rows" role="grid" aria-label={label} aria-rowcount={rows.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            {selection && (
              <th className="select">
                <input type="checkbox" aria-label="Select all" {...controls.selectAll} />
              </th>
            )}
            {columns.map((column) => (
              <Header key={column.title} column={column} sort={sort} onSort={sortBy} />
            ))}
          </tr>
        </thead>
        <tbody>
          <Spacer px={first * rowPx} />
          {rows.slice(first, end).map((row, offset) => rowAt(row, first + offset))}
          <Spacer px={(rows.length - end) * rowPx} />
        </tbody>
      </table>
    </div>
  );
}

/**
 * Returns whether a click is on the row itself. Clicks in a row's menu arrive at the row too, although the menu is
 * elsewhere in the document.
 */
function isOnRow({ target, currentTarget }: MouseEvent): boolean {
  return currentTarget.contains(target as Node) && !(target as Element).closest("a, button, .select");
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

function Header<Row>(props: { column: Column<Row>; sort: Sort | null; onSort: (sort: Sort) => void }) {
  const { column, sort, onSort } = props;
  const { title, width, className, sortBy } = column;

  const shown: Sort | null = sort ?? (column.isInitialOrder ? { title, direction: "ascending" } : null);
  const direction = shown?.title === title && sortBy !== undefined ? shown.direction : undefined;
  // The first click on a column of numbers puts the largest on top.
  const descendsNext = direction === undefined ? className?.includes("num") : direction === "ascending";

  return (
    <th className={className} style={{ width }} title={column.hint} aria-sort={direction}>
      {sortBy === undefined ? (
        <span className={classes(className === "actions" && "visually-hidden")}>{title}</span>
      ) : (
        <button type="button" onClick={() => onSort({ title, direction: descendsNext ? "descending" : "ascending" })}>
          {title}
          {direction && <Icon of={direction === "ascending" ? ArrowUp : ArrowDown} />}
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
    const sign = sort.direction === "ascending" ? 1 : -1;
    const sorted = rows.toSorted((a, b) => sign * (Number(sortBy(a) > sortBy(b)) - Number(sortBy(a) < sortBy(b))));
    cache.current = { rows, sort, sorted };
  }
  return cache.current.sorted;
}

/** The last column of a list, with a menu in each row. */
export function actionsColumn<Row>(nameOf: (row: Row) => string, actionsOf: (row: Row) => Action[]): Column<Row> {
  return {
    title: "Actions",
    className: "actions",
    cell: (row) => <ActionMenu label={`Actions for ${nameOf(row)}`} actions={actionsOf(row)} />,
  };
}

/** The cell that names a row. Its link is no tab stop, because Enter opens the row. */
export function NameCell({ icon, href, name }: { icon: LucideIcon; href: string; name: string }) {
  return (
    <span className="name">
      <Icon of={icon} />
      <a href={href} tabIndex={-1}>
        <Name>{name}</Name>
      </a>
    </span>
  );
}
