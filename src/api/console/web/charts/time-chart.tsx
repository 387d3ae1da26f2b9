/** A chart of the metric history. Its legend shows the values under the crosshair, or else the latest ones. */
import type { PointerEvent, ReactNode } from "react";
import type { History, SeriesValues } from "#base/observe/history/series.ts";
import { Card } from "../ui/card.tsx";
import { CLOCK, DAY, DAY_MS, formatTime } from "../ui/format.ts";
import type { Chart } from "./charts.ts";
import { areaBelow, lineThrough, roundUp, runsOf, useWidth } from "./geometry.ts";

const TOP = 18;
const MONTH = new Intl.DateTimeFormat("en-GB", { month: "short", year: "numeric" });

/** The step under the pointer, which the charts of a page share. */
export type Crosshair = readonly [step: number | null, set: (step: number | null) => void];

/** Leaves out the zeros of a red curve, except at the feet of its peaks. An idle store must not look failing. */
function withoutCalm(values: SeriesValues): SeriesValues {
  return values.map((value, i) => (value || values[i - 1] || values[i + 1] ? value : null));
}

function axisFormatOf(days: number): Intl.DateTimeFormat {
  if (days <= 1) return CLOCK;
  return days <= 100 ? DAY : MONTH;
}

export function TimeChart(props: {
  chart: Chart;
  history: History;
  crosshair: Crosshair;
  height?: number;
  aside?: ReactNode;
}) {
  const { chart, history, crosshair, height = 84 } = props;
  const [step, setStep] = crosshair;
  const [ref, width] = useWidth();

  const curves = chart.curves.map((curve) => ({ ...curve, values: curve.values(history.series) }));
  const last = history.series.requests.length - 1;
  const peak = Math.max(chart.scaleMin, ...curves.flatMap(({ values }) => values.map((value) => value ?? 0)));
  const scale = roundUp(peak, chart.isBytes ? 1024 : 1000);

  const x = (i: number) => (i / Math.max(1, last)) * width;
  const runs = curves.map(({ colour, values }) => {
    const drawn = colour === "c" ? withoutCalm(values) : values;
    return runsOf(drawn.map((value, i) => (value === null ? null : [x(i), TOP + height * (1 - value / scale)])));
  });

  const timeAt = (i: number) => history.fromMs + i * history.stepMs;
  const axis = axisFormatOf((last * history.stepMs) / DAY_MS);
  const latest = history.series.requests.findLastIndex((value) => value !== null);

  const point = ({ clientX, currentTarget }: PointerEvent) => {
    const share = (clientX - currentTarget.getBoundingClientRect().left) / width;
    setStep(Math.round(share * last));
  };

  return (
    <Card title={chart.title} aside={props.aside} className="plot">
      <p className="readout">
        {curves.map(({ name, colour, values }) => {
          const value = values[step ?? latest] ?? null;
          return (
            <span key={name}>
              {curves.length > 1 && <i className={colour} />}
              <b>{value === null ? "–" : chart.format(value)}</b> {name}
            </span>
          );
        })}
      </p>
      <div ref={ref} onPointerMove={point} onPointerLeave={() => setStep(null)}>
        <svg
          className="chart"
          viewBox={`0 0 ${width} ${height + 36}`}
          role="img"
          aria-label={`${chart.title} over time`}
        >
          <path className="grid" d={[0, 0.5, 1].map((share) => `M0 ${TOP + height * share}H${width}`).join("")} />
          <text y={13}>{chart.format(scale).replace(/\.0+ /, " ")}</text>
          <path className="a-fill" d={runs[0]?.map((run) => areaBelow(run, TOP + height)).join("")} />
          {curves.map(({ name, colour }, i) => (
            <path key={name} className={colour} d={runs[i]?.map(lineThrough).join("")} />
          ))}
          {step !== null && <path className="crosshair" d={`M${x(step)} ${TOP}v${height}`} />}
          <text x={width} y={13} textAnchor="end" className={step === null ? undefined : "strong"}>
            {step === null ? latest < 0 && "Nothing recorded yet" : formatTime(timeAt(step))}
          </text>
          <text y={height + 33}>{axis.format(timeAt(0))}</text>
          <text x={width / 2} y={height + 33} textAnchor="middle">
            {axis.format(timeAt(last / 2))}
          </text>
          <text x={width} y={height + 33} textAnchor="end">
            now
          </text>
        </svg>
      </div>
    </Card>
  );
}
