/** Health: whether the data is safe, what needs an operator, and what is being healed. */
import { FileDown, Gauge, ScanSearch, Server, TriangleAlert } from "lucide-react";
import { useState } from "react";
import { indexingText } from "#base/observe/status/indexing-text.ts";
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import type { ServerInfo } from "#base/responses/servers.ts";
import { useRights } from "../../api/account.ts";
import { ApiError } from "../../api/errors.ts";
import { useFullSummary, useHistory, useServerInfo, useSummary } from "../../api/status.ts";
import { driveStateText, healedShare, type TroubledDrive } from "../../charts/band.tsx";
import { FIRST_BYTE, formatRate, REQUESTS, TRAFFIC } from "../../charts/charts.ts";
import { movedShare, timeLeft } from "../../charts/progress.ts";
import { TimeChart } from "../../charts/time-chart.tsx";
import { toneOf, weakestFirst } from "../../shell/state-card.tsx";
import { saveFile } from "../../ui/browser.ts";
import { Card, Facts, OnlineTag, Progress, Table } from "../../ui/card.tsx";
import { Button, CopyButton, Icon, Name, Time } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { formatBytes, formatCount, formatDuration, formatMoment, plural } from "../../ui/format.ts";
import { useTitle } from "../../ui/page.tsx";
import { href } from "../../ui/route.ts";
import { Empty, Failure, Loaded } from "../../ui/states.tsx";
import { ResizeCard } from "../pools/resize-card.tsx";
import { Capacity } from "./capacity.tsx";
import { Drives } from "./drives.tsx";
import { offlineSinceMs, RecentEvents, useEvents } from "./events.tsx";
import { HealDialog } from "./heal.tsx";
import { Sets, setTitle } from "./sets.tsx";
import { SpeedTestDialog } from "./speed-test.tsx";
import { Unreadable } from "./unreadable.tsx";

const PROBLEMS_SHOWN = 3;
/** More drives than this are listed in a table while they are healed. */
const HEALING_CARDS_MAX = 2;
const REBUILT_SHOWN_MS = 5 * 60_000;

export function HealthPage() {
  useTitle("Health");
  const query = useSummary();

  // Such a node refuses sessions and users, because it cannot learn that they have been revoked. Root's key works.
  if (query.error instanceof ApiError && query.error.code === "XMinioServerNotInitialized")
    return (
      <Empty
        icon={TriangleAlert}
        title="This node cannot check who you are"
        text="It is starting, or too many drives or nodes are offline. Root can still sign in and see which."
      >
        <Button kind="primary" onClick={() => location.reload()}>
          Sign in as root
        </Button>
      </Empty>
    );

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
  const events = useEvents().data;
  const mayReadLog = useRights().may("admin:ConsoleLog");

  const healing = summary.drives.filter(({ progress }) => progress !== null);
  const report = () => JSON.stringify({ summary, info: info.data, events, history: history.data }, null, 2);

  return (
    <div className="page">
      <Hero summary={summary} staleSinceMs={staleSinceMs} onReport={() => saveFile("sherd-report.json", report())} />
      {summary.problems.length > 0 && <Problems problems={summary.problems} />}
      <Unreadable lost={summary.lostVersions} isCluster={summary.nodes.all > 1} />
      <div className="cols">
        <Sets summary={summary} info={info.data} />
        <Capacity summary={summary} />
      </div>
      {healing.length > HEALING_CARDS_MAX ? (
        <HealingTable drives={healing} summary={summary} />
      ) : (
        healing.map((drive) => <Healing key={drive.endpoint} drive={drive} summary={summary} />)
      )}
      {summary.indexing.length > 0 && (
        <Card title="Indexing" aside="Listings are slower until this ends">
          <Progress label="Indexing" share={null} note={indexingText(summary.indexing)} />
        </Card>
      )}
      {summary.state === "safe" && <Rebuilt />}
      {summary.resize && <ResizeCard resize={summary.resize} aside={<a href="#/pools">Pools</a>} />}
      {summary.moves.map(({ pool, kind, bytes, bytesLeft, secondsLeft }) => (
        <Card key={pool} title={`The ${kind} of pool ${pool + 1}`} aside={<a href="#/pools">Pools</a>}>
          <Progress label="Moved" share={movedShare(bytes, bytesLeft)} note={timeLeft(secondsLeft)} />
        </Card>
      ))}
      <Drives summary={summary} />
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
        <section className="card limited" aria-label="Nodes">
          <Loaded query={info}>{(data) => <Nodes info={data} />}</Loaded>
        </section>
        {mayReadLog && <RecentEvents />}
      </div>
    </div>
  );
}

/** The state in one sentence, and the page's actions. */
function Hero(props: { summary: StatusSummary; staleSinceMs: number | null; onReport: () => void }) {
  const { summary, staleSinceMs, onReport } = props;
  const rights = useRights();
  const [dialog, open] = useDialog();

  const heal = () => open((close) => <HealDialog onClose={close} />);
  const measure = () => open((close) => <SpeedTestDialog isCluster={summary.nodes.all > 1} onClose={close} />);

  return (
    <header className="hero">
      <div>
        <h1 className={staleSinceMs === null ? toneOf(summary.state) : "quiet"} aria-live="polite">
          {summary.headline}
        </h1>
        <p>
          {staleSinceMs === null
            ? [marginOf(summary), ...summary.notes].join(" ")
            : "This may be out of date. Last response: "}
          {staleSinceMs !== null && <Time ms={staleSinceMs} />}
        </p>
      </div>
      <span className="push row">
        <Button icon={ScanSearch} denied={rights.denied("admin:Heal")} onClick={heal}>
          Check and heal
        </Button>
        <Button icon={Gauge} denied={rights.denied("admin:OBDInfo")} onClick={measure}>
          Speed test
        </Button>
        <Button icon={FileDown} label="Diagnostic report" onClick={onReport} />
      </span>
      {dialog}
    </header>
  );
}

/** Says how many more failures the weakest set survives, unless the notes of the summary do. */
function marginOf(summary: StatusSummary): string {
  const [set] = weakestFirst(summary.sets);
  if (set === undefined) return "";

  const name = setTitle(summary, set);

  const needed = (tolerance: number, what: string) =>
    `${name} needs ${plural(-tolerance, "more drive")} online before it can be ${what} again.`;
  if (set.readTolerance < 0) return needed(set.readTolerance, "read");
  if (set.writeTolerance < 0) return needed(set.writeTolerance, "written");
  if (set.parity === 0) return "If a drive fails, its data is lost. Keep a copy elsewhere.";

  const healed = summary.secondsLeft ? `Healing ends in about ${formatDuration(1000 * summary.secondsLeft)}.` : "";
  if (summary.state === "at-risk" || summary.sets.some(({ diskTolerance }) => diskTolerance === 0)) return healed;

  if (summary.routineWork === "takeover") return "How many drives may fail is known once they have been compared.";

  if (summary.drives.length === 0) {
    const least = Math.min(...summary.sets.map(({ readTolerance }) => readTolerance));
    return `${summary.sets.length > 1 ? "Every" : "The"} set can lose ${plural(least, "drive")} without losing data.`;
  }

  return `${name} can lose ${plural(set.readTolerance, "more drive")} before data becomes unreadable. ${healed}`;
}

function Problems({ problems }: Pick<StatusSummary, "problems">) {
  const [showsAll, setShowsAll] = useState(false);

  const toggle = problems.length > PROBLEMS_SHOWN && (
    <Button small onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? "Show fewer" : `Show all ${formatCount(problems.length)}`}
    </Button>
  );

  return (
    <Card title="What to do" className="problems" aside={toggle}>
      <ul>
        {problems.slice(0, showsAll ? undefined : PROBLEMS_SHOWN).map(({ text, action }) => (
          <li key={text}>
            <Icon of={TriangleAlert} />
            <p>
              <b>{text}</b> <Advice text={action} />
            </p>
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** Shows the command of a piece of advice, which stands in backticks, ready to copy. */
function Advice({ text }: { text: string }) {
  const [, before, command, after] = /^(.*?)`(.+)`(.*)$/.exec(text) ?? [];
  if (command === undefined) return text;

  return (
    <>
      {before}
      <code>{command}</code>
      <CopyButton kind="plain" small text={command} label="Copy the command" />
      {after}
    </>
  );
}

/**
 * Shows a recently finished rebuild. A small drive is rebuilt between two looks at it, so the end of a rebuild stays on
 * the page for a while.
 */
function Rebuilt() {
  const finished = useEvents().data?.find(({ kind }) => kind === "rebuild finished");
  if (finished === undefined || Date.now() - finished.timeMs > REBUILT_SHOWN_MS) return null;

  return (
    <Card title="Rebuild finished" aside={<Time ms={finished.timeMs} />}>
      <div className="mend-row">
        <b>100 %</b>
        <progress aria-label="Finished rebuild" value={1} />
        <span className="soft">The drive has its shards again</span>
      </div>
    </Card>
  );
}

function Healing({ drive, summary }: { drive: TroubledDrive; summary: StatusSummary }) {
  const { done = 0, total = null, failed = 0, bytesPerSecond = 0, secondsLeft = null } = drive.progress ?? {};
  const below = summary.belowFullRedundancy;
  const cause = useEvents().data?.find(
    ({ kind, subject, text }) => kind.startsWith("drive") && subject === drive.endpoint && !text.endsWith("online"),
  );

  return (
    <Card
      title={`${summary.nodes.all > 1 ? drive.node : setTitle(summary, drive)}, drive ${drive.position + 1}`}
      note={<code className="quiet">{drive.path}</code>}
      aside={driveStateText(drive)}
    >
      <Progress label={`Healing of ${drive.path}`} share={healedShare(drive)} note={timeLeft(secondsLeft)} />
      <Facts
        of={{
          "Objects healed": `${formatCount(done)}${total === null ? "" : ` of ${formatCount(total)}`}`,
          Speed: formatRate(bytesPerSecond),
          "Objects below full redundancy": below === null ? null : formatCount(below),
          "Could not be healed yet": formatCount(failed),
          Why: cause !== undefined && <Name>{`${cause.text}, ${formatMoment(cause.timeMs)}`}</Name>,
        }}
      />
    </Card>
  );
}

function HealingTable({ drives, summary }: { drives: readonly TroubledDrive[]; summary: StatusSummary }) {
  const below = summary.belowFullRedundancy;
  const rows = drives.map((drive) => {
    const { bytesPerSecond = 0, secondsLeft = null } = drive.progress ?? {};
    const name = summary.nodes.all > 1 ? `${drive.node} ${drive.path}` : drive.path;
    const progress = <Progress key="progress" label={`Healing of ${name}`} share={healedShare(drive)} note="" />;

    return [
      drive.endpoint,
      name,
      setTitle(summary, drive),
      driveStateText(drive),
      progress,
      formatRate(bytesPerSecond),
      timeLeft(secondsLeft),
    ] as const;
  });

  return (
    <Card
      title={`Healing ${plural(drives.length, "drive")}`}
      className="limited"
      aside={below !== null && `${plural(below, "object")} below full redundancy`}
    >
      <Table
        label="Drives being healed"
        titles={["Drive", "Set", "State", "Progress", ">Speed", ">Time"]}
        rows={rows}
      />
    </Card>
  );
}

function Nodes({ info }: { info: ServerInfo }) {
  const latest = useHistory(3600).data?.latest ?? {};
  // The summary is more recent than `info`.
  const { nodes, drives: troubled = [] } = useFullSummary() ?? {};
  const events = useEvents().data ?? [];

  const isTroubled = (endpoint: string) => Number(troubled.some(({ node }) => node === endpoint));
  const ordered = info.servers.toSorted(
    (a, b) =>
      isTroubled(b.endpoint) - isTroubled(a.endpoint) || a.endpoint.localeCompare(b.endpoint, "en", { numeric: true }),
  );

  const rows = ordered.map(({ endpoint, drives, uptime }) => {
    const isOnline = !nodes?.offline.includes(endpoint);
    const sinceMs = offlineSinceMs(events, endpoint);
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
      isOnline ? (
        formatDuration(1000 * uptime)
      ) : (
        <span key="state">
          <OnlineTag isOnline={false} />
          {sinceMs !== undefined && ` since ${formatMoment(sinceMs)}`}
        </span>
      ),
    ] as const;
  });

  return (
    <Table label="Nodes" titles={["Node", "Drives", ">Processor", ">Memory", ">Traffic", ">Uptime"]} rows={rows} />
  );
}
