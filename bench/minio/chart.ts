/** Draws ratios as an SVG chart: panels side by side, in which bars grow to the left or right from MinIO's value. */

export interface Panel {
  readonly title: string;
  readonly hint: string;
  /** sherd's figure as a multiple of MinIO's; undefined = not measured. */
  ratioOf(row: string, setup: string): number | undefined;
}

export interface Chart {
  readonly caption: string;
  readonly rows: readonly string[];
  readonly setups: readonly string[];
  readonly panels: readonly Panel[];
}

/** Distinguishable with the common colour vision deficiencies (Okabe and Ito). */
const COLOURS = ["#0072b2", "#e69f00", "#009e73"];
/** In pixels. `label` is the room for the number at the end of a bar. */
const SIZE = { margin: 16, left: 170, top: 124, panel: 230, label: 38, bar: 12, gap: 10, legend: 110 };

export function chartOf(chart: Chart): string {
  const { margin, left, top, panel, bar, legend } = SIZE;
  const width = left + chart.panels.length * panel;
  const height = top + chart.rows.length * rowHeightOf(chart) + margin;

  const marks = [
    box(0, 0, width, height, "#fff"),
    text(margin, 24, "sherd under warp, as a multiple of MinIO (logarithmic scale)", 'font-size="15"'),
    text(margin, 43, chart.caption, 'fill="#555"'),
  ];
  for (const [i, setup] of chart.setups.entries()) {
    marks.push(box(margin + legend * i, 56, bar, bar, COLOURS[i]));
    marks.push(text(margin + legend * i + bar + 5, 66, setup));
  }
  for (const [i, row] of chart.rows.entries()) {
    const y = top + i * rowHeightOf(chart);
    if (i % 2 === 0) marks.push(box(0, y, width, rowHeightOf(chart), "#f4f4f4"));
    marks.push(text(margin, y + rowHeightOf(chart) / 2 + 4, row));
  }

  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" role="img"`,
    '  font-family="sans-serif" font-size="12" fill="#222">',
    "<title>Throughput, p99 latency and CPU time of sherd, as multiples of MinIO's</title>",
    ...marks,
    ...chart.panels.flatMap((one, i) => panelMarks(chart, one, left + i * panel)),
    "</svg>\n",
  ].join("\n");
}

function rowHeightOf({ setups }: Chart): number {
  return setups.length * SIZE.bar + SIZE.gap;
}

function panelMarks(chart: Chart, panel: Panel, left: number): string[] {
  const { top, label, bar, gap } = SIZE;
  const ratios = chart.rows.flatMap((row) => chart.setups.map((setup) => panel.ratioOf(row, setup) ?? 1));
  const lowest = Math.min(0.5, ...ratios);
  const highest = Math.max(2, ...ratios);
  const scale = (SIZE.panel - 2 * label) / Math.log(highest / lowest);
  const xOf = (ratio: number): number => Math.round(left + label + scale * Math.log(ratio / lowest));

  const axis = xOf(1);
  const marks = [
    text(axis, top - 26, panel.title, 'text-anchor="middle" font-weight="bold"'),
    text(axis, top - 10, panel.hint, 'text-anchor="middle" fill="#555"'),
  ];
  for (const [i, row] of chart.rows.entries()) {
    for (const [j, setup] of chart.setups.entries()) {
      const ratio = panel.ratioOf(row, setup);
      if (ratio === undefined) continue;

      const x = xOf(ratio);
      const y = top + i * rowHeightOf(chart) + gap / 2 + j * bar;
      const side = ratio < 1 ? 'dx="-4" text-anchor="end"' : 'dx="4"';
      marks.push(box(Math.min(x, axis), y, Math.abs(x - axis), bar - 1, COLOURS[j]));
      marks.push(text(x, y + 9, ratio.toFixed(2), `font-size="10" ${side}`));
    }
  }
  return [...marks, box(axis, top, 1, chart.rows.length * rowHeightOf(chart))];
}

function text(x: number, y: number, content: string, attributes = ""): string {
  return `<text x="${x}" y="${y}" ${attributes}>${Bun.escapeHTML(content)}</text>`;
}

function box(x: number, y: number, width: number, height: number, colour = "#222"): string {
  return `<rect x="${x}" y="${y}" width="${width}" height="${height}" fill="${colour}"/>`;
}
