/** Shows the first rows of a CSV, TSV or Parquet file as a table. */
import { useQuery } from "@tanstack/react-query";
import { messageOf } from "../../../api/errors.ts";
import { firstParquetRecords } from "../../../api/select.ts";
import { classes, Name } from "../../../ui/controls.tsx";
import { formatCount, plural } from "../../../ui/format.ts";
import { type PreviewProps, readText, TEXT_BYTES_MAX } from "./content.ts";
import { Placeholder } from "./placeholder.tsx";

const ROWS_MAX = 100;
const COLUMNS_MAX = 50;
const CELL_CHARACTERS_MAX = 200;
const PARQUET_CHARACTERS_MAX = 1024 * 1024;
const NUMBER = /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i;

export type TableFormat = "csv" | "tsv" | "parquet";

interface Table {
  readonly names: readonly string[];
  readonly rows: readonly (readonly (string | null)[])[];
  /** Whether the file may have more rows than these. */
  readonly isCut: boolean;
}

export function TablePreview({ bucket, entry, format }: PreviewProps & { format: TableFormat }) {
  const { data, error } = useQuery({
    queryKey: ["table", bucket, entry.key, entry.etag],
    queryFn: ({ signal }) =>
      format === "parquet" ? parquetTable(bucket, entry.key, signal) : csvTable(bucket, entry, format, signal),
    staleTime: "static",
    gcTime: 0,
  });
  if (data === undefined) return <Placeholder kind="table">{error && messageOf(error)}</Placeholder>;
  if (data.names.length === 0) return <Placeholder kind="table">This file has no rows</Placeholder>;

  const rows = data.rows.slice(0, ROWS_MAX);
  const columns = data.names.slice(0, COLUMNS_MAX).map((name, index) => ({
    name,
    index,
    className: classes(rows.every((row) => !row[index] || NUMBER.test(row[index])) && "num"),
  }));

  return (
    <div className="preview-frame">
      <section className="preview tall" aria-label="First rows" tabIndex={0}>
        <table>
          <thead>
            <tr>
              {columns.map(({ name, index, className }) => (
                <th key={index} className={className}>
                  <Name>{shortened(name) || `Column ${index + 1}`}</Name>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {[...rows.entries()].map(([position, row]) => (
              <tr key={position}>
                {columns.map(({ index, className }) => (
                  <td key={index} className={className}>
                    {row[index] === null ? <i className="quiet">null</i> : shortened(row[index] ?? "")}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      <footer>{summaryOf(data)}</footer>
    </div>
  );
}

function summaryOf({ names, rows, isCut }: Table): string {
  const shown = plural(Math.min(rows.length, ROWS_MAX), "row");
  const columns = plural(names.length, "column");

  return [
    isCut || rows.length > ROWS_MAX ? `The first ${shown}` : shown,
    names.length > COLUMNS_MAX ? `${formatCount(COLUMNS_MAX)} of ${columns}` : columns,
  ].join(", ");
}

function shortened(text: string): string {
  return text.length > CELL_CHARACTERS_MAX ? `${text.slice(0, CELL_CHARACTERS_MAX)}…` : text;
}

/** Reads the beginning of a CSV or TSV file. The first row is taken for the names of the columns. */
async function csvTable(
  bucket: string,
  { key, size }: PreviewProps["entry"],
  format: TableFormat,
  signal: AbortSignal,
): Promise<Table> {
  const [papa, text] = await Promise.all([import("papaparse"), readText(bucket, key, signal)]);
  // The header, the rows that are shown, and one that tells whether there are more.
  const options = { delimiter: format === "tsv" ? "\t" : "", preview: ROWS_MAX + 2, skipEmptyLines: true };
  const { data, meta } = papa.default.parse(text, options);

  const [header = [], ...rows] = data;
  const isPartial = size > TEXT_BYTES_MAX;
  if (isPartial && !meta.truncated) rows.pop(); // it may end in the middle

  const width = Math.max(header.length, ...rows.map((row) => row.length));
  const names = Array.from({ length: width }, (_, index) => header[index] ?? "");
  return { names, rows, isCut: isPartial || meta.truncated };
}

async function parquetTable(bucket: string, key: string, signal: AbortSignal): Promise<Table> {
  const limits = { rows: ROWS_MAX + 1, charactersMax: PARQUET_CHARACTERS_MAX, signal };
  const { lines, isCut } = await firstParquetRecords(bucket, key, limits);
  const records: Record<string, unknown>[] = lines.map((line) => JSON.parse(line, keepDigits));

  // An object lists names such as "2026" first. The text has them in the order of the file.
  const positionOf = (name: string) => lines[0]?.indexOf(`${JSON.stringify(name)}:`) ?? 0;
  const found = Object.keys(records[0] ?? {});
  const names = found.some((name) => NUMBER.test(name)) ? found.sort((a, b) => positionOf(a) - positionOf(b)) : found;

  return { names, rows: records.map((record) => names.map((name) => cellOf(record[name]))), isCut };
}

/** Keeps the digits of long integers and of decimals, in browsers that can. */
function keepDigits(_: string, value: unknown, context?: { source?: string }): unknown {
  const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };
  return typeof value === "number" && rawJSON && context?.source ? rawJSON(context.source) : value;
}

function cellOf(value: unknown): string | null {
  if (value === null) return null;
  if (typeof value !== "string") return JSON.stringify(value);
  return value.replace(/^(\d{4}-\d\d-\d\d)T$/, "$1"); // S3 Select ends a date with T
}
