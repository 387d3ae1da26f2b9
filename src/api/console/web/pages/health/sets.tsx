/** The erasure sets as bands of drives, and the details of one drive. */
import { type ReactNode, useState } from "react";
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import type { ServerInfo } from "#base/responses/servers.ts";
import { Band, driveStateText, type SetRow, type Shard, shardsOf } from "../../charts/band.tsx";
import { weakestFirst } from "../../shell/state-card.tsx";
import { Facts } from "../../ui/card.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { formatBytes, formatCount, plural } from "../../ui/format.ts";
import { hrefWith, useParam } from "../../ui/route.ts";
import { driveIdOf, useDrives } from "./drives.tsx";
import { EventList, useEvents } from "./events.tsx";

const SETS_SHOWN = 4;
const DRIVE_EVENTS_SHOWN = 8;
const LEGEND = { whole: "Healthy", mend: "Being healed", sick: "Failing or full", gone: "Offline" };

interface Props {
  summary: StatusSummary;
  /** Undefined while it is loading. It adds the names of healthy drives. */
  info: ServerInfo | undefined;
}

/** Returns a set's title: "Set 2", or "Pool 1, set 2" if there are several pools. */
export function setTitle({ sets }: StatusSummary, { pool, set }: Pick<SetRow, "pool" | "set">): string {
  return sets.some((one) => one.pool !== pool) ? `Pool ${pool + 1}, set ${set + 1}` : `Set ${set + 1}`;
}

/** Returns the drives by "pool-set-position". */
function drivesOf(info: ServerInfo | undefined) {
  const all = (info?.servers ?? []).flatMap((node) => node.drives.map((drive) => ({ ...drive, node: node.endpoint })));
  const drives = new Map(all.map((drive) => [`${drive.pool_index}-${drive.set_index}-${drive.disk_index}`, drive]));
  for (const drive of all) if (drive.also_at) drives.set(driveIdOf(drive.also_at), drive);
  return drives;
}

export function Sets({ summary, info }: Props) {
  const { shown, folded } = arrangeSets(summary);
  const labelled = shardLabeller(summary, info);

  const viewOf = (set: SetRow) => (
    <div className="set" key={`${set.pool}-${set.set}`}>
      <header>
        <h2>{setTitle(summary, set)}</h2>
        <span className="soft">
          {set.online - set.rebuilding} of {plural(set.drives, "drive")}
          {set.rebuilding > 0 && `, ${set.rebuilding} being rebuilt`}
        </span>
        <Tolerance set={set} />
      </header>
      <Band shards={labelled(set)} seed={set.pool * 31 + set.set} height={summary.sets.length <= 2 ? 42 : 32} />
    </div>
  );

  const byPool = [...Map.groupBy(folded, ({ pool }) => pool)].sort(([a], [b]) => a - b);
  const troubledAmong = (sets: readonly SetRow[]) => sets.filter((set) => isTroubled(summary, set)).length;

  return (
    <section className="card sets" aria-label="Erasure sets">
      {shown.map(viewOf)}
      {byPool.map(([pool, sets]) => (
        <FoldedSets key={pool} pool={pool} count={sets.length} troubled={troubledAmong(sets)}>
          {() => sets.map(viewOf)}
        </FoldedSets>
      ))}
      <div className="legend">
        {Object.entries(LEGEND).map(([kind, text]) => (
          <span key={kind}>
            <i className={kind} />
            {text}
          </span>
        ))}
      </div>
      <DriveDialog summary={summary} />
    </section>
  );
}

function isTroubled(summary: StatusSummary, set: SetRow): boolean {
  return shardsOf(summary, set).some(({ trouble }) => trouble !== undefined);
}

/**
 * Chooses which sets to show and which to fold away. Of many sets, the weakest are shown. While any drive is in
 * trouble, all healthy sets are folded away.
 */
function arrangeSets(summary: StatusSummary): { shown: readonly SetRow[]; folded: readonly SetRow[] } {
  if (summary.sets.length <= SETS_SHOWN) return { shown: summary.sets, folded: [] };

  const urgency = (set: SetRow) => Number(isTroubled(summary, set));
  const ordered = weakestFirst(summary.sets).sort((a, b) => urgency(b) - urgency(a));

  const shown = ordered.slice(0, SETS_SHOWN).filter((set) => summary.drives.length === 0 || isTroubled(summary, set));
  return { shown, folded: ordered.slice(shown.length) };
}

/** Returns a function that gives the shards of a set with their names and links, in the order of its band. */
function shardLabeller(summary: StatusSummary, info: ServerInfo | undefined): (set: SetRow) => Shard[] {
  const drives = drivesOf(info);
  const isCluster = summary.nodes.all > 1;

  const portOf = (node: string) => node.slice(node.lastIndexOf(":"));
  const hasOnePort = new Set(info?.servers.map(({ endpoint }) => portOf(endpoint))).size === 1;
  const hostOf = (node: string) => (hasOnePort ? node.slice(0, -portOf(node).length) : node);

  const withLabel = (set: SetRow, shard: Shard) => {
    const id = driveIdOf({ ...set, position: shard.position });
    const { node = "", path = `Drive ${shard.position + 1}` } = shard.trouble ?? drives.get(id) ?? {};

    const label = `${path}${isCluster ? ` on ${node}` : ""}: ${driveStateText(shard.trouble)}`;
    const caption = isCluster ? hostOf(node) : path.split("/").at(-1);
    return { ...shard, node, label, caption, href: hrefWith({ drive: id }) };
  };

  return (set) => {
    const shards = shardsOf(summary, set).map((shard) => withLabel(set, shard));
    // A set takes its drives from the nodes in turn. Grouped by node, the loss of a node is one gap.
    if (isCluster) shards.sort((a, b) => a.node.localeCompare(b.node, "en", { numeric: true }));

    return shards.map((shard, i) => (shard.caption === shards[i - 1]?.caption ? { ...shard, caption: "" } : shard));
  };
}

/** The other sets of a pool. Their bands are drawn only while it is open. */
function FoldedSets(props: { pool: number; count: number; troubled: number; children: () => ReactNode }) {
  const { pool, count, troubled } = props;
  const [isOpen, setOpen] = useState(false);

  return (
    <details className="folded" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <b>Pool {pool + 1}</b> {plural(count, "more set")},{" "}
        {troubled === 0 ? "all healthy" : <span className="mending">{troubled} not healthy</span>}
      </summary>
      {isOpen && props.children()}
    </details>
  );
}

function Tolerance({ set }: { set: SetRow }) {
  if (set.writeTolerance < 0)
    return <span className="push bad">cannot be {set.readTolerance < 0 ? "read" : "written"}</span>;

  const isWhole = set.online - set.rebuilding === set.drives;
  const tolerance = Math.min(set.readTolerance, set.writeTolerance);
  const weakenedTone = tolerance > 0 ? "mending" : "bad";
  const tone = isWhole ? "quiet" : weakenedTone;

  if (tolerance === 0)
    return (
      <span className={`push ${tone}`}>the next failure stops {set.readTolerance === 0 ? "reads" : "writes"}</span>
    );

  return (
    <span className={`push ${tone}`}>
      can lose {tolerance}
      {set.readTolerance > tolerance && ` and stay writable, ${set.readTolerance} and stay readable`}
      {set.diskTolerance === 0 && ", but not their disk"}
    </span>
  );
}

function DriveDialog({ summary }: Pick<Props, "summary">) {
  const [id, setId] = useParam("drive");
  const drive = useDrives(summary).data?.find((one) => [one, one.alsoAt].some((at) => at && driveIdOf(at) === id));
  const events = (useEvents().data ?? []).filter(({ subject }) => subject === drive?.endpoint);
  if (drive === undefined) return null;

  const trouble = summary.drives.find((one) => driveIdOf(one) === driveIdOf(drive));
  const { disk, space, errors } = drive;

  return (
    <Dialog title={drive.path} onClose={() => setId("")}>
      <Facts
        of={{
          State: driveStateText(trouble),
          Node: drive.node,
          Place: `${setTitle(summary, drive)}, drive ${drive.position + 1}`,
          Device: disk?.device || null,
          Model: disk?.model || null,
          "Serial number": disk?.serial || null,
          Used: space && `${formatBytes(space.usedBytes)} of ${formatBytes(space.totalBytes)}`,
          Errors: errors !== null && formatCount(errors),
          Reason: trouble?.reason || null,
        }}
      />
      {events.length > 0 && <EventList events={events.slice(0, DRIVE_EVENTS_SHOWN)} />}
    </Dialog>
  );
}
