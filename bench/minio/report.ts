/** The results of a comparison as Markdown tables, and the generated sections of pages. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PARTS, type Profile } from "./profile.ts";

/** sherd's figures as multiples of MinIO's. */
export interface Ratios {
  /** CPU time per operation. */
  readonly cpu: number;
  /** Operations per second. */
  readonly rate: number;
  /** The parts of `cpu`. */
  readonly profile: Profile;
  /** User and system time of the JavaScript thread, from 0 to 1: a share of sherd's own CPU time, not of MinIO's. */
  readonly javaScriptShare: number;
}

/** By workload, then by setup. Null: a request failed. */
export type Results = ReadonlyMap<string, ReadonlyMap<string, Ratios | null>>;

/** Figures in which sherd is behind are bold. */
export function tableOf(results: Results, setups: readonly string[]): string {
  const figure = (ratio: number, isBehind: boolean): string =>
    isBehind ? `**${ratio.toFixed(2)}**` : ratio.toFixed(2);
  return markdown("CPU time (rate), MinIO = 1", results, setups, ({ cpu, rate }) => {
    return `${figure(cpu, cpu > 1)} (${figure(rate, rate < 1)})`;
  });
}

/** The CPU time of `tableOf` as the sum of its parts, and the JavaScript thread's share. */
export function profileTableOf(results: Results, setups: readonly string[]): string {
  return markdown("kernel + JavaScript + codec + engine", results, setups, ({ profile, javaScriptShare }) => {
    const sum = PARTS.map((part) => profile[part].toFixed(2)).join(" + ");
    return `${sum} ${shareText(javaScriptShare)}`;
  });
}

export function shareText(javaScriptShare: number): string {
  return `(JS ${(javaScriptShare * 100).toFixed(0)} %)`;
}

function markdown(title: string, results: Results, setups: readonly string[], show: (found: Ratios) => string): string {
  const cellOf = (found: Ratios | null | undefined): string => {
    if (found == null) return found === null ? "failed" : "–";
    return show(found);
  };
  const rows = [...results].map(([name, cells]) => [name, ...setups.map((setup) => cellOf(cells.get(setup)))]);
  return markdownTable([title, ...setups], rows);
}

export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Rounds to three significant digits, for example "12,300" or "0.456". */
export function rounded(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}

/**
 * Replaces the text between `<!-- generated: NAME -->` and `<!-- end -->`. `page` is a path from the repository's root.
 * Throws if the page lacks the markers.
 */
export function writeSection(page: string, name: string, content: string): void {
  const path = join(import.meta.dir, "../..", page);
  const text = readFileSync(path, "utf8");
  const marker = `<!-- generated: ${name} -->`;
  const start = text.indexOf(marker);
  const end = text.indexOf("<!-- end -->", start);
  if (start < 0 || end < 0) throw new Error(`${page} has no section ${marker}`);

  writeFileSync(path, `${text.slice(0, start)}${marker}\n\n${content.trim()}\n\n${text.slice(end)}`);
}
