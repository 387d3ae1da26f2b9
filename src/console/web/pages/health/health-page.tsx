/** Health: whether the data is safe, what needs an operator, and what is being healed. */
import { FileDown, Server, TriangleAlert } from "lucide-react";
import { useState } from "react";
import type { StatusSummary } from "../../../../observe/status-summary.ts";
import { useRights } from "../../api/account.ts";
import { detailsOf, useServerLog } from "../../api/live.ts";
import { type ServerInfo, useFullSummary, useHistory, useServerInfo, useSummary } from "../../api/status.ts";
import { DRIVE_STATES, healedShare, type TroubledDrive } from "../../charts/band.tsx";
import { FIRST_BYTE, formatRate, REQUESTS, TRAFFIC } from "../../charts/charts.ts";
import { movedShare, timeLeft } from "../../charts/progress.ts";
import { TimeChart } from "../../charts/time-chart.tsx";
import { toneOf, weakestFirst } from "../../shell/state-card.tsx";
import { saveFile } from "../../ui/browser.ts";
import { Card, Facts, OnlineTag, Progress, Table } from "../../ui/card.tsx";
import { Button, Icon, Time } from "../../ui/controls.tsx";
import { formatBytes, formatCount, formatDuration, plural } from "../../ui/format.ts";
import { useTitle } from "../../ui/page.tsx";
import { href } from "../../ui/route.ts";
import { Failure, Loaded } from "../../ui/states.tsx";
import { Capacity } from "./capacity.tsx";
import { Sets, setTitle } from "./sets.tsx";

const EVENTS_SHOWN = 5;

export function HealthPage() {
  useTitle("Health");
  const query = useSummary();
  return (
    <Loaded query={query}>
      {(summary) =>
        "sets" in summary ? (
          <Health summary={summary} staleSinceMs={query.isError ? query.dataUpdatedAt : null} />
        ) : (
          <Failure error="You need the permission admin:ServerInfo." />
        )
      }
    </Loaded>
  );
}

function Health({ summary, staleSinceMs }: { summary: StatusSummary; staleSinceMs: number | null }) {
  const info = useServerInfo();
  const history = useHistory(3600);
  const crosshair = useState<number | null>(null);
  const mayReadLog = useRights().may("admin:ConsoleLog");
  const report = () => JSON.stringify({ summary, info: info.data, history: history.data }, null, 2);
  return (
    <div className="page">
      <header className="hero">
        <div>
          <h1 className={staleSinceMs === null ? toneOf(summary.state) : "quiet"} aria-live="polite">
            {summary.headline}
          </h1>
          <p>
            {staleSinceMs === null ? marginOf(summary) : "This may be out of date. Last response: "}
            {staleSinceMs !== null && <Time ms={staleSinceMs} />}
          </p>
        </div>
        <Button className="push optional" icon={FileDown} onClick={() => saveFile("sherd-report.json", report())}>
          Diagnostic report
        </Button>
      </header>
      {summary.problems.length > 0 && <Problems problems={summary.problems} />}
      <div className="cols">
        <Sets summary={summary} info={info.data} />
        <Capacity summary={summary} />
      </div>
      {summary.drives.map(
        (drive) => drive.progress && <Healing key={drive.endpoint} drive={drive} summary={summary} />,
      )}
      {summary.moves.map(({ pool, kind, bytes, bytesLeft, secondsLeft }) => (
        <Card key={pool} title={`The ${kind} of pool ${pool + 1}`} aside={<a href="#/pools">Pools</a>}>
          <Progress label="Moved" share={movedShare(bytes, bytesLeft)} note={timeLeft(secondsLeft)} />
        </Card>
      ))}
      <Loaded query={history}>
        {(data) => (
          <div className="thirds">
            {[TRAFFIC, REQUESTS, FIRST_BYTE].map((chart) => (
              <TimeChart key={chart.title} chart={chart} history={data} crosshair={crosshair} />
            ))}
          </div>
        )}
      </Loaded>
      <div className={mayReadLog ? "cols" : undefined}>
        <section className="card" aria-label="Nodes">
          <Loaded query={info}>{(data) => <Nodes info={data} />}</Loaded>
        </section>
        {mayReadLog && <RecentEvents />}
      </div>
    </div>
  );
}

/** Says how many more failures the weakest set survives. */
function marginOf(summary: StatusSummary): string {
  const [set] = weakestFirst(summary.sets);
  if (set === undefined) return "";
  const name = setTitle(summary, set);
  const needed = (tolerance: number, what: string) =>
    `${name} needs ${plural(-tolerance, "more drive")} online before it can be ${what} again.`;
  if (set.readTolerance < 0) return needed(set.readTolerance, "read");
  if (set.writeTolerance < 0) return needed(set.writeTolerance, "written");
  if (set.parity === 0) return "A drive that fails takes its data with it. Keep a copy elsewhere.";
  if (summary.drives.length === 0) {
    const least = Math.min(...summary.sets.map(({ readTolerance }) => readTolerance));
    return `${summary.sets.length > 1 ? "Every" : "The"} set can lose ${plural(least, "drive")} without losing data.`;
  }
  const healed = summary.secondsLeft ? ` Healing ends in about ${formatDuration(1000 * summary.secondsLeft)}.` : "";
  return `${name} can lose ${plural(set.readTolerance, "more drive")} before data becomes unreadable.${healed}`;
}

function Problems({ problems }: Pick<StatusSummary, "problems">) {
  return (
    <Card title="What to do" className="problems">
      <ul>
        {problems.map(({ text, action }) => (
          <li key={text}>
            <Icon of={TriangleAlert} />
            <p>
              <b>{text}</b> {action}
            </p>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function Healing({ drive, summary }: { drive: TroubledDrive; summary: StatusSummary }) {
  const { done = 0, total = null, failed = 0, bytesPerSecond = 0, secondsLeft = null } = drive.progress ?? {};
  const below = summary.belowFullRedundancy;
  return (
    <Card
      title={`${summary.nodes.all > 1 ? drive.node : setTitle(summary, drive)}, drive ${drive.position + 1}`}
      note={<code className="quiet">{drive.path}</code>}
      aside={DRIVE_STATES[drive.state][1]}
    >
      <Progress label={`Healing of ${drive.path}`} share={healedShare(drive)} note={timeLeft(secondsLeft)} />
      <Facts
        of={{
          "Objects healed": `${formatCount(done)}${total === null ? "" : ` of ${formatCount(total)}`}`,
          Speed: formatRate(bytesPerSecond),
          "Objects below full redundancy": below === null ? null : formatCount(below),
          "Could not be healed yet": formatCount(failed),
        }}
      />
    </Card>
  );
}

function Nodes({ info }: { info: ServerInfo }) {
  const latest = useHistory(3600).data?.latest ?? {};
  // The summary is more recent than `info`.
  const { nodes, drives: troubled = [] } = useFullSummary() ?? {};
  const rows = info.servers
    .toSorted((a, b) => a.endpoint.localeCompare(b.endpoint, "en", { numeric: true }))
    .map(({ endpoint, drives, uptime }) => {
      const isOnline = !nodes?.offline.includes(endpoint);
      const healthy = drives.filter((drive) => !troubled.some((one) => one.endpoint === drive.endpoint)).length;
      const { cpuCores, memoryBytes, sentBytes = 0, receivedBytes = 0 } = (isOnline && latest[endpoint]) || {};
      return [
        endpoint,
        <span key="name" className="name">
          <Icon of={Server} />
          <a href={href("/metrics", { node: endpoint })}>{endpoint}</a>
        </span>,
        <span key="drives" className={healthy < drives.length ? "mending" : undefined}>
          {healthy} of {drives.length}
        </span>,
        cpuCores === undefined ? "–" : `${cpuCores.toFixed(2)} cores`,
        memoryBytes === undefined ? "–" : formatBytes(memoryBytes),
        cpuCores === undefined ? "–" : formatRate(sentBytes + receivedBytes),
        isOnline ? formatDuration(1000 * uptime) : <OnlineTag key="state" isOnline={false} />,
      ] as const;
    });
  return (
    <Table label="Nodes" titles={["Node", "Drives", ">Processor", ">Memory", ">Traffic", ">Uptime"]} rows={rows} />
  );
}

function RecentEvents() {
  const { records, error } = useServerLog();
  // The latest entry of each kind, because every node reports the same event, and some repeat it.
  const latest = [...Map.groupBy(records.toReversed(), ({ event }) => event).values()].flatMap((all) =>
    all.slice(0, 1),
  );
  return (
    <Card title="Recent events" aside={<a href="#/trace/logs">All events</a>}>
      {error !== null && <Failure error={error} needs="admin:ConsoleLog" />}
      {error === null && latest.length === 0 && <p className="soft">Nothing has been logged since the start.</p>}
      <ul className="log">
        {latest.slice(0, EVENTS_SHOWN).map((record) => (
          <li key={record.id}>
            <Time ms={Date.parse(record.time)} />
            <span title={detailsOf(record)}>
              <span className={record.level === "INFO" ? undefined : "mending"}>{record.event}</span>{" "}
              <span className="quiet">{detailsOf(record)}</span>
            </span>
          </li>
        ))}
      </ul>
    </Card>
  );
}
