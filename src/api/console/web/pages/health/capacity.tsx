/** What takes the space and, with a week of history, when it will reach 90 %. */
import { isShortOfInodes } from "#base/observe/status/inode-shortage.ts";
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import { ApiError } from "../../api/errors.ts";
import { useHistory } from "../../api/status.ts";
import { type Growth, growthOf } from "../../charts/forecast.ts";
import { areaBelow, lineThrough, useWidth, type XY } from "../../charts/geometry.ts";
import { Card } from "../../ui/card.tsx";
import { DAY_MS, formatBytes, formatChange } from "../../ui/format.ts";
import { Failure } from "../../ui/states.tsx";

const PAST_DAYS = 90;
const FUTURE_DAYS = 130;
const LIMIT = 0.9;
const HEIGHT = 112;
const MONTH = new Intl.DateTimeFormat("en-GB", { month: "long" });
const DATE = new Intl.DateTimeFormat("en-GB", { dateStyle: "long" });

/** The parts of the bar of used space, in its order, with their classes. */
const PARTS = [
  ["objectBytes", "Objects", "objects"],
  ["parityBytes", "Parity", "parity"],
  ["otherBytes", "Other files", "other"],
  ["freeBytes", "Free", "free"],
] as const;

export function Capacity({ summary }: { summary: StatusSummary }) {
  const { usedBytes, usableBytes, space } = summary;
  const { data, error, refetch } = useHistory(PAST_DAYS * 86_400);
  const points = (data?.series.usedBytes ?? []).flatMap((bytes, i): XY[] =>
    bytes === null || data === undefined ? [] : [[data.fromMs + i * data.stepMs, bytes]],
  );
  const growth = growthOf(points);
  const usable = Math.max(1, usableBytes);
  const room = formatBytes(usableBytes - usedBytes);

  return (
    <Card title="Capacity" aside={growth && `${formatChange(growth.perDay)} a day`}>
      {space === undefined ? (
        <p className="big">
          {room} <small>of {formatBytes(usableBytes)} are free</small>
        </p>
      ) : (
        <>
          <p className="big">
            {formatBytes(space.objectBytes)} <small>stored, room for {room} more</small>
          </p>
          {!isShortOfInodes(summary) && <SpaceBar space={space} />}
        </>
      )}
      {growth && (
        <>
          <ForecastChart points={points} used={usedBytes} usable={usable} growth={growth} />
          <p className="soft outlook">{outlookOf(usedBytes, usable, growth)}</p>
        </>
      )}
      {error instanceof ApiError && error.status === 503 ? (
        <p className="soft outlook">The history cannot be read until more drives are online.</p>
      ) : (
        error && <Failure error={error} retry={refetch} />
      )}
    </Card>
  );
}

/** What is on the drives. Each file system counts once. */
function SpaceBar({ space }: { space: NonNullable<StatusSummary["space"]> }) {
  const bytesBefore = (end: number) => PARTS.slice(0, end).reduce((sum, [field]) => sum + space[field], 0);
  const percent = (bytes: number) => `${(100 * bytes) / Math.max(1, bytesBefore(PARTS.length))}%`;

  return (
    <>
      <svg className="space-bar" aria-hidden="true">
        {PARTS.map(([field, , kind], i) => (
          <rect key={kind} className={kind} x={percent(bytesBefore(i))} width={percent(space[field])} height="100%" />
        ))}
      </svg>
      <div className="legend">
        {PARTS.map(([field, text, kind]) => (
          <span key={kind}>
            <i className={kind} />
            {text} {formatBytes(space[field])}
          </span>
        ))}
      </div>
    </>
  );
}

function outlookOf(used: number, usable: number, growth: Growth): string {
  const share = used < LIMIT * usable ? LIMIT : 1;
  const days = (share * usable - used) / growth.perDay;
  if (growth.perDay <= 0) return "Used space is not growing.";
  if (days > 3650) return "At this rate, the space lasts for more than ten years.";
  return `${share === 1 ? "Full" : "90 % full"} around ${DATE.format(Date.now() + days * DAY_MS)}.`;
}

function ForecastChart(props: { points: readonly XY[]; used: number; usable: number; growth: Growth }) {
  const { points, used, usable, growth } = props;
  const [ref, width] = useWidth();

  const nowMs = Date.now();

  const x = (day: number) => (Math.max(0, day + PAST_DAYS) / (PAST_DAYS + FUTURE_DAYS)) * width;
  const y = (bytes: number) => 8 + HEIGHT * (1 - Math.min(1, bytes / usable));

  const today: XY = [x(0), y(used)];
  const past = [...points.map(([timeMs, bytes]): XY => [x((timeMs - nowMs) / DAY_MS), y(bytes)]), today];

  /** Where a line from today leaves the chart. */
  const endOf = (perDay: number): XY => {
    const day = Math.min(FUTURE_DAYS, (perDay > 0 ? usable - used : used) / Math.max(1, Math.abs(perDay)));
    return [x(day), y(used + day * perDay)];
  };

  const limitDay = growth.perDay > 0 ? (LIMIT * usable - used) / growth.perDay : -1;
  const labelY = HEIGHT + 25;

  return (
    <div ref={ref} className="forecast">
      <svg className="chart" viewBox={`0 0 ${width} ${HEIGHT + 30}`} role="img" aria-label="Used space over time">
        <path className="grid" d={[0, 0.5, 1].map((share) => `M0 ${y(share * usable)}H${width}`).join("")} />
        <path className="limit" d={`M0 ${y(LIMIT * usable)}H${width}`} />
        <path className="a-fill" d={areaBelow(past, y(0))} />
        <path className="a" d={lineThrough(past)} />
        <path className="hint" d={lineThrough([today, ...[growth.low, growth.perDay, growth.high].map(endOf)])} />
        <path className="plan" d={lineThrough([today, endOf(growth.perDay)])} />
        <circle className="now" cx={today[0]} cy={today[1]} r={3} />
        {limitDay > 0 && limitDay < FUTURE_DAYS && (
          <circle className="due" cx={x(limitDay)} cy={y(LIMIT * usable)} r={3.5} />
        )}
        <text x={3} y={y(LIMIT * usable) + 13}>
          90 %
        </text>
        <text y={labelY}>{MONTH.format(nowMs - PAST_DAYS * DAY_MS)}</text>
        <text x={x(0)} y={labelY} textAnchor="middle">
          today
        </text>
        <text x={width} y={labelY} textAnchor="end">
          {MONTH.format(nowMs + FUTURE_DAYS * DAY_MS)}
        </text>
      </svg>
    </div>
  );
}
