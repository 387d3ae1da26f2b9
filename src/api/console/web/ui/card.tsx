/** The building blocks of overview pages. */
import type { ReactNode } from "react";
import { classes } from "./controls.tsx";

/** A titled box. `note` follows the title, and `aside` is at the right. */
export function Card(props: {
  title: string;
  note?: ReactNode;
  aside?: ReactNode;
  className?: string;
  children?: ReactNode;
}) {
  return (
    <section className={classes("card", props.className)} aria-label={props.title}>
      <header>
        <h2>{props.title}</h2>
        {props.note}
        {props.aside && <span className="push row soft">{props.aside}</span>}
      </header>
      {props.children}
    </section>
  );
}

/** Labelled values, side by side. Those that are null or false are left out. */
export function Facts({ of }: { of: Readonly<Record<string, ReactNode>> }) {
  return (
    <dl className="facts">
      {Object.entries(of)
        .filter(([, value]) => value !== null && value !== false)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** The progress of long work. `share` is from 0 to 1, or null while the total is not known. */
export function Progress({ label, share, note }: { label: string; share: number | null; note: ReactNode }) {
  return (
    <div className="mend-row">
      <b className="mending">{share === null ? "Counting" : formatShare(share)}</b>
      <progress className="gold" aria-label={label} value={share ?? 0} />
      <span className="soft">{note}</span>
    </div>
  );
}

/** Formats a share as a percentage: 0.628 becomes "62 %". */
export function formatShare(share: number): string {
  return `${Math.floor(100 * Math.min(1, share))} %`;
}

export type TableRow = readonly [key: string, ...cells: ReactNode[]];

/** A short table. On phones, it scrolls sideways. */
export function Table(props: {
  label: string;
  /** A title that starts with ">" is aligned right. "" is a column of actions. */
  titles: readonly string[];
  rows: readonly TableRow[];
  /** A sentence that is shown instead of a table without rows. */
  empty?: string;
}) {
  if (props.rows.length === 0 && props.empty !== undefined) return <p className="soft">{props.empty}</p>;

  const classOf = (title: string) => (title === "" || title.startsWith(">") ? "num" : undefined);

  return (
    <div className="sideways" tabIndex={0}>
      <table className="inner" aria-label={props.label}>
        <thead>
          <tr>
            {props.titles.map((title) => (
              <th key={title} className={classOf(title)}>
                {title.replace(/^>/, "") || <span className="visually-hidden">Actions</span>}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {props.rows.map(([key, ...cells]) => (
            <tr key={key}>
              {props.titles.map((title, i) => (
                <td key={title} className={classOf(title)}>
                  {cells[i]}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Shows "Online" or "Offline". */
export function OnlineTag({ isOnline }: { isOnline: boolean }) {
  return <span className={classes("tag", isOnline ? "green" : "red")}>{isOnline ? "Online" : "Offline"}</span>;
}
