/** The results of a comparison as a Markdown table and as an SVG chart. */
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
  const head = [
    [title, ...setups],
    ["---", ...setups.map(() => "---")],
  ];
  return [...head, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Distinguishable with the common colour vision deficiencies (Okabe and Ito). */
const COLOURS = ["#0072b2", "#56b4e9", "#d55e00", "#e69f00", "#009e73"];
/** In pixels. */
const CHART = { width: 760, left: 220, right: 40, top: 78, bar: 11, gap: 10, legend: 125 };

/** One group of bars for each workload, with a line at MinIO's CPU time. */
export function chartOf(results: Results, setups: readonly string[]): string {
  const { width, left, right, top, bar, gap, legend } = CHART;
  const all = [...results.values()].flatMap((cells) => [...cells.values()].map((ratios) => ratios?.cpu ?? 0));
  const xOf = (ratio: number): number => Math.round(left + (ratio / Math.max(1.1, ...all)) * (width - left - right));
  const text = (x: number, y: number, content: string, more = ""): string =>
    `<text x="${x}" y="${Math.round(y)}"${more}>${content}</text>`;
  const box = (x: number, y: number, length: number, setup: number): string =>
    `<rect x="${x}" y="${y}" width="${length}" height="${bar - 1}" fill="${COLOURS[setup]}"/>`;
  const marks = [
    text(16, 24, "sherd's CPU time per operation, as a share of MinIO's (shorter is better)", ' font-size="15"'),
  ];
  for (const [i, setup] of setups.entries())
    marks.push(box(16 + legend * i, 38, bar, i), text(32 + legend * i, 47, setup));
  let y = top;
  for (const [name, cells] of results) {
    const from = y;
    for (const [i, setup] of setups.entries()) {
      const cpu = cells.get(setup)?.cpu;
      if (cpu === undefined) continue;
      marks.push(box(left, y, xOf(cpu) - left, i), text(xOf(cpu) + 4, y + 9, cpu.toFixed(2), ' font-size="10"'));
      y += bar;
    }
    marks.push(text(left - 8, (from + y) / 2 + 4, name, ' text-anchor="end"'));
    y += gap;
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${y}" width="${width}" role="img" font-family="sans-serif" font-size="12" fill="#222">`,
    "<title>CPU time of sherd against MinIO</title>",
    `<rect width="${width}" height="${y}" fill="#fff"/>`,
    `<path d="M${xOf(1)} ${top - 6}V${y - 4}" stroke="#666" stroke-dasharray="4 3"/>`,
    text(xOf(1), top - 10, "MinIO", ' text-anchor="middle"'),
    ...marks,
    "</svg>\n",
  ].join("\n");
}
