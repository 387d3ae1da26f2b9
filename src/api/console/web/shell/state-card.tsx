/** The state of the data at the foot of the navigation, on every page. */
import type { StatusSummary, StoreState } from "#base/observe/status/status-summary.ts";
import { useFullSummary, useSummary } from "../api/status.ts";
import { Band, DRIVE_STATES, healedShare, type SetRow, shardsOf } from "../charts/band.tsx";
import { formatShare } from "../ui/card.tsx";
import { plural } from "../ui/format.ts";

const TITLES: Readonly<Record<StoreState, string>> = {
  safe: "All data is safe",
  degraded: "All data is readable",
  "at-risk": "No failure to spare",
  "data-lost": "Some data is lost",
  "no-write": "Writes fail",
  "no-read": "Reads fail",
};

/**
 * Returns the title for the store's state. Healthy drives make the data safe only if a disk may fail, which the state
 * alone does not tell.
 */
function titleOf(state: StoreState, summary: StatusSummary | undefined): string {
  if (state !== "safe") return TITLES[state];
  if (summary === undefined) return TITLES.degraded;

  const mayLoseDisk = summary.sets.every(({ readTolerance, diskTolerance = readTolerance }) => diskTolerance > 0);
  return mayLoseDisk ? TITLES.safe : "All drives are healthy";
}

/** Returns the class that colours a state, if it needs one. */
export function toneOf(state: StoreState): "bad" | undefined {
  return state === "safe" || state === "degraded" ? undefined : "bad";
}

/** Returns the sets with the one first that tolerates the fewest failures. */
export function weakestFirst(sets: readonly SetRow[]): SetRow[] {
  const missing = ({ drives, online, rebuilding }: SetRow) => drives - online + rebuilding;
  return sets.toSorted((a, b) => missing(b) - missing(a) || a.readTolerance - b.readTolerance);
}

export function StateCard() {
  const { data, error } = useSummary();
  const summary = useFullSummary();

  // An old "safe" must not stay on the screen while the server does not respond.
  if (error !== null)
    return (
      <a className="state quiet" href="#/health">
        The state of the data is not known
      </a>
    );

  if (data === undefined) return null;

  const title = <strong className={toneOf(data.state)}>{titleOf(data.state, summary)}</strong>;
  if (summary === undefined) return <p className="state">{title}</p>;

  const [weakest] = weakestFirst(summary.sets);
  return (
    <a className="state" href="#/health">
      {title}
      {weakest && <Band shards={shardsOf(summary, weakest)} seed={0} height={14} />}
      <Detail summary={summary} />
    </a>
  );
}

function Detail({ summary: { nodes, drives, driveCounts, problems, sets } }: { summary: StatusSummary }) {
  const broken = drives.filter(({ state }) => DRIVE_STATES[state].kind === "gone");
  const healing = drives.filter(({ state }) => DRIVE_STATES[state].kind === "mend");

  if (nodes.offline.length > 0) return <span className="bad">{plural(nodes.offline.length, "node")} offline</span>;
  if (broken.length > 0) return <span className="bad">{plural(broken.length, "drive")} offline</span>;

  if (healing.length > 0) {
    const share = Math.min(...healing.map((drive) => healedShare(drive) ?? 0));
    return (
      <span className="mending">
        Healing {plural(healing.length, "drive")}, {formatShare(share)}
      </span>
    );
  }

  if (problems.length > 0) return <span className="mending">{plural(problems.length, "problem")}</span>;
  const online = driveCounts?.online ?? sets.reduce((sum, set) => sum + set.online, 0);
  return <span className="quiet">{plural(online, "drive")} online</span>;
}
