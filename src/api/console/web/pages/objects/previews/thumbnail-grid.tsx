/**
 * A folder as a grid of thumbnails. Like the list, it renders only the tiles that are in view. Arrows, Home and End
 * move the focus, Enter opens a tile, and Space selects it.
 */

import { LayoutGrid } from "lucide-react";
import { type MouseEvent, memo, useEffect, useLayoutEffect, useRef, useState } from "react";
import { useRights } from "../../../api/account.ts";
import type { BucketFolder, Entry } from "../../../api/objects.ts";
import { prefer, preferences } from "../../../shell/preferences.ts";
import { Chip, Icon, Name } from "../../../ui/controls.tsx";
import { DataTable, type DataTableProps } from "../../../ui/data-table.tsx";
import { useGridControls } from "../../../ui/grid-controls.tsx";
import { href } from "../../../ui/route.ts";
import { useStore } from "../../../ui/use-store.ts";
import { EntryIcon } from "../entry-icon.tsx";
import { isPicture, useThumbnail } from "./thumbnails.ts";

const TILE_MIN_PX = 168;
/** The height of a row in the stylesheet. */
const ROW_PX = 176;
const OVERSCAN_ROWS = 1;
/** `onNearEnd` is called when fewer tiles than this are left below the view. */
const NEAR_END_TILES = 300;

type Props = DataTableProps<Entry> & BucketFolder;

/** The switch between the list and the grid. It appears where there are pictures, and the browser remembers it. */
export function ThumbnailSwitch({ rows }: { rows: readonly Entry[] | undefined }) {
  const { thumbnails } = useStore(preferences);
  if (!rows?.some(isPicture)) return null;

  return (
    <Chip isOn={thumbnails} onChange={(isOn) => prefer({ thumbnails: isOn })}>
      <Icon of={LayoutGrid} />
      Thumbnails
    </Chip>
  );
}

/** The entries of a folder, as the switch says. */
export function ListOrGrid(props: Props) {
  const { thumbnails } = useStore(preferences);
  return thumbnails && props.rows.some(isPicture) ? <ThumbnailGrid {...props} /> : <DataTable {...props} />;
}

function ThumbnailGrid(props: Props) {
  const { bucket, prefix, label, rows, keyOf, current, onOpen, onNearEnd } = props;
  const { scroller, columns, pageRows, first, end, measure, focused, focus, reveal } = useTileWindow(rows.length);

  const steps = {
    ArrowRight: 1,
    ArrowLeft: -1,
    ArrowDown: columns,
    ArrowUp: -columns,
    PageDown: pageRows * columns,
    PageUp: -pageRows * columns,
  };

  const controls = useGridControls(props, steps, focus);

  useEffect(() => {
    if (rows.length - end * columns < NEAR_END_TILES) onNearEnd?.();
  }, [rows.length, end, columns, onNearEnd]);

  // The panel takes columns away when it opens, which moves its tile. Its arrows also go beyond the view.
  const currentIndex = current === undefined ? -1 : rows.findIndex((entry) => keyOf(entry) === current);
  useLayoutEffect(() => {
    if (currentIndex >= 0) reveal(Math.floor(currentIndex / columns));
  }, [currentIndex, columns, reveal]);

  const onClick = ({ target }: MouseEvent, index: number) => {
    focus(index);
    if (!(target as Element).closest("a, input")) onOpen?.(rows[index] as Entry);
  };

  const tabStop = focused >= first * columns && focused < end * columns ? focused : first * columns;

  const tile = (entry: Entry, index: number) => (
    <td
      key={keyOf(entry)}
      className="tile"
      // biome-ignore lint/a11y/noNoninteractiveElementToInteractiveRole: the cells of this grid take the focus
      role="gridcell"
      data-index={index}
      tabIndex={index === tabStop ? 0 : -1}
      aria-label={entry.key.slice(prefix.length) || "/"}
      onClick={(event) => onClick(event, index)}
      onKeyDown={(event) => controls.onKeyDown(event, index)}
      {...controls.attributesOf(entry)}
    >
      <Tile bucket={bucket} prefix={prefix} entry={entry} />
      {controls.checkboxOf(entry, index)}
    </td>
  );

  const rowCount = Math.ceil(rows.length / columns);
  const shownRows = Array.from({ length: end - first }, (_, offset) => first + offset);

  return (
    <>
      <label className="row all-tiles">
        <input type="checkbox" {...controls.selectAll} />
        Select all
      </label>
      <div className="scroll tiles" ref={scroller} onScroll={measure}>
        {/* biome-ignore lint/a11y/noNoninteractiveElementToInteractiveRole: its cells take the focus */}
        <table role="grid" aria-label={label} aria-multiselectable aria-rowcount={rowCount}>
          <tbody style={{ paddingTop: first * ROW_PX, height: rowCount * ROW_PX }}>
            {shownRows.map((row) => (
              <tr
                key={row}
                aria-rowindex={row + 1}
                style={{ gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))` }}
              >
                {rows.slice(row * columns, (row + 1) * columns).map((entry, i) => tile(entry, row * columns + i))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

const Tile = memo(({ bucket, prefix, entry }: { bucket: string; prefix: string; entry: Entry }) => {
  const mayRead = useRights().may("s3:GetObject", `${bucket}/${entry.key}`);
  const thumbnail = useThumbnail(bucket, entry, mayRead);

  return (
    <>
      <span className="picture">
        {thumbnail === undefined ? <EntryIcon entry={entry} /> : <img src={thumbnail} alt="" draggable={false} />}
      </span>
      <span className="name" title={entry.key.slice(prefix.length)}>
        <Name>{entry.key.slice(prefix.length) || "/"}</Name>
        {entry.kind === "marker" && <span className="tag red">Deleted</span>}
      </span>
      {/* Dragging finds a folder by its link. */}
      {entry.kind === "folder" && (
        <a href={href(`/buckets/${bucket}/${entry.key}`)} hidden>
          Open
        </a>
      )}
    </>
  );
});

/** Tracks the number of columns and the rows in view, and moves the focus to tiles that may not be rendered yet. */
function useTileWindow(count: number) {
  const scroller = useRef<HTMLDivElement>(null);
  const [view, setView] = useState({ columns: 1, top: 0, pageRows: 1 });
  const [focused, setFocused] = useState({ index: 0 });
  const hasFocus = useRef(false);

  const [measure] = useState(() => () => {
    const element = scroller.current;
    if (element === null) return;

    const columns = Math.max(2, Math.floor(element.clientWidth / TILE_MIN_PX));
    const top = Math.floor(element.scrollTop / ROW_PX);
    const pageRows = Math.ceil(Math.min(element.clientHeight, innerHeight) / ROW_PX);

    // With other columns, the focused tile is rendered anew in another row.
    hasFocus.current ||= element.contains(document.activeElement);
    setView((old) =>
      old.columns === columns && old.top === top && old.pageRows === pageRows ? old : { columns, top, pageRows },
    );
  });

  const [reveal] = useState(() => (row: number) => {
    const element = scroller.current as HTMLElement;
    const lowest = (row + 1) * ROW_PX - element.clientHeight;
    element.scrollTop = Math.min(Math.max(element.scrollTop, lowest), row * ROW_PX);
    measure();
  });

  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    observer.observe(scroller.current as HTMLElement);
    measure();
    return () => observer.disconnect();
  }, [measure]);

  const wanted = useRef(focused);
  useLayoutEffect(() => {
    const isLost = hasFocus.current && document.activeElement === document.body;
    const tile = scroller.current?.querySelector<HTMLElement>(`[data-index="${focused.index}"]`);
    if (wanted.current !== focused || isLost) tile?.focus({ preventScroll: true });
    wanted.current = focused;
    hasFocus.current = isLost && !tile;
  });

  const { columns, top, pageRows } = view;

  const focus = (to: number) => {
    const index = Math.max(0, Math.min(count - 1, to));
    reveal(Math.floor(index / columns));
    setFocused({ index });
  };

  const end = Math.min(Math.ceil(count / columns), top + pageRows + 1 + OVERSCAN_ROWS);
  const first = Math.max(0, Math.min(top, end - pageRows) - OVERSCAN_ROWS);
  return { scroller, columns, pageRows, first, end, measure, focused: focused.index, focus, reveal };
}
