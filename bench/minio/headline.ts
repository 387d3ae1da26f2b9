/** Turns the results of the headline comparison into the tables of both READMEs and into bench/minio.svg. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { chartOf } from "./chart.ts";
import type { Measurement } from "./measure.ts";
import { PARTS, totalOf } from "./profile.ts";
import { markdownTable, rounded, writeSection } from "./report.ts";
import { ROWS, SETUPS, START } from "./rows.ts";

const MIB = 1024 * 1024;
/** The kernel counts CPU time in steps of this length. */
const TICK_SECONDS = 0.01;
const SETUP_NAMES = SETUPS.map(({ name }) => name);
const WARP_ROWS = ROWS.filter(({ client }) => client === "warp").map(({ name }) => name);
const CLIENT_ROWS = ROWS.filter(({ client }) => client !== "warp").map(({ name }) => name);
const SUMMARY_ROWS = ["PUT 4 KiB", "GET 4 KiB", "PUT 256 KiB", "PUT 10 MiB", "GET 10 MiB", "mixed"];

/** One row in one setup. */
export interface Result {
  readonly row: string;
  readonly setup: string;
  readonly isShaDisabled: boolean;
  readonly date: string;
  readonly machine: string;
  /** Of the servers and the client, for example "warp 1.3.1". */
  readonly versions: readonly string[];
  readonly sherd: Measurement;
  readonly minio: Measurement;
}

interface Figure {
  readonly title: string;
  readonly better: "higher" | "lower";
  of(measurement: Measurement): number;
}

const RATE: Figure = { title: "throughput", better: "higher", of: ({ operations, seconds }) => operations / seconds };
const P99: Figure = { title: "p99 latency", better: "lower", of: ({ p99Ms }) => p99Ms };
const CPU: Figure = {
  title: "CPU time",
  better: "lower",
  of: ({ cpu, operations }) => (1000 * Math.max(TICK_SECONDS, totalOf(cpu))) / operations,
};
const FIGURES = [RATE, P99, CPU];

function ratioOf(figure: Figure, { sherd, minio }: Result): number {
  return figure.of(sherd) / figure.of(minio);
}

/** Bold if sherd is behind. */
function ratioText(figure: Figure, result: Result): string {
  const text = ratioOf(figure, result).toFixed(2);
  const isBehind = figure.better === "higher" ? Number(text) < 1 : Number(text) > 1;
  return isBehind ? `**${text}**` : text;
}

function find(results: readonly Result[], row: string, setup: string): Result | undefined {
  return results.find((result) => result.row === row && result.setup === setup);
}

/** A measurement as a line of progress. */
export function lineOf(one: Measurement): string {
  return `${rounded(RATE.of(one))} op/s, p99 ${rounded(P99.of(one))} ms, ${rounded(CPU.of(one))} CPU-ms each`;
}

/** One table for each setup that has results. */
function tablesOf(results: readonly Result[], head: readonly string[], cellsOf: (result: Result) => string[]): string {
  const tables: string[] = [];
  for (const isShaDisabled of [false, true]) {
    const chosen = results.filter((result) => result.isShaDisabled === isShaDisabled);
    for (const setup of SETUP_NAMES) {
      const found = [...WARP_ROWS, ...CLIENT_ROWS, START].flatMap((row) => find(chosen, row, setup) ?? []);
      const rows = found.map((result) => [result.row, ...cellsOf(result)]);
      const title = isShaDisabled ? `${setup}, SHA instructions disabled` : setup;
      if (rows.length > 0) tables.push(markdownTable([title, ...head], rows));
    }
  }
  return tables.join("\n\n");
}

export function figureTables(results: readonly Result[]): string {
  const head = ["MiB/s", "operations/s", "ratio", "p99, ms", "ratio", "CPU ms each", "ratio"];
  const tables = tablesOf(results, head, (result) => {
    const both = (of: Figure["of"]): string => `${rounded(of(result.sherd))} / ${rounded(of(result.minio))}`;
    const bandwidth = result.sherd.bytes === 0 ? "–" : both(({ bytes, seconds }) => bytes / MIB / seconds);
    return [bandwidth, ...FIGURES.flatMap((figure) => [both(figure.of), ratioText(figure, result)])];
  });
  return `${tables}\n\n${conditionsOf(results)}`;
}

export function profileTables(results: readonly Result[]): string {
  const head = ["kernel", "JavaScript", "codec", "engine", "main thread", "MinIO: kernel", "MinIO: user"];
  return tablesOf(results, head, ({ sherd, minio }) => {
    const ours = [...PARTS.map((part) => sherd.cpu[part]), sherd.mainThreadSeconds];
    const theirs = [minio.cpu.kernel, totalOf(minio.cpu) - minio.cpu.kernel];
    return [...ours.map((seconds) => msEach(seconds, sherd)), ...theirs.map((seconds) => msEach(seconds, minio))];
  });
}

/** The kernel rounds the time of each thread, so a part of a profile can be slightly negative. */
function msEach(seconds: number, { operations }: Measurement): string {
  return rounded(seconds < TICK_SECONDS / 2 ? 0 : (1000 * seconds) / operations);
}

function summaryOf(results: readonly Result[]): string {
  const shown = results.filter(({ row }) => SUMMARY_ROWS.includes(row));
  const cellOf = (result: Result | undefined): string =>
    result === undefined ? "–" : FIGURES.map((figure) => ratioText(figure, result)).join(" · ");

  const rows = SUMMARY_ROWS.map((row) => [row, ...SETUP_NAMES.map((setup) => cellOf(find(shown, row, setup)))]);
  return `${markdownTable(["throughput · p99 · CPU time", ...SETUP_NAMES], rows)}\n\n${conditionsOf(shown)}`;
}

function distinct(texts: readonly string[]): string {
  return new Intl.ListFormat("en-GB").format(new Set(texts));
}

function conditionsOf(results: readonly Result[]): string {
  if (results.length === 0) return "No results are recorded.";

  const dates = distinct(results.map(({ date }) => date));
  const machines = distinct(results.map(({ machine }) => machine));
  const programs = distinct(results.flatMap(({ versions }) => versions));
  return `Measured on ${dates} with ${programs}.\nServers and clients shared ${machines}.`;
}

/** Rewrites the generated tables and the chart. */
export function render(results: readonly Result[]): void {
  writeSection("bench/README.md", "warp", figureTables(results));
  writeSection("bench/README.md", "warp profiles", profileTables(results));

  const defaults = results.filter(({ isShaDisabled }) => !isShaDisabled);
  writeSection("README.md", "warp", summaryOf(defaults));

  const panels = FIGURES.map((figure) => ({
    title: figure.title,
    hint: `${figure.better} is better`,
    ratioOf(row: string, setup: string): number | undefined {
      const result = find(defaults, row, setup);
      return result === undefined ? undefined : ratioOf(figure, result);
    },
  }));
  const caption = distinct(defaults.map(({ machine }) => machine));
  const chart = chartOf({ caption, rows: WARP_ROWS, setups: SETUP_NAMES, panels });
  writeFileSync(join(import.meta.dir, "../minio.svg"), chart);
}
