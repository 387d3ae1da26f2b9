/** The table of all drives, with what the person at the rack needs to find one. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { DriveDetails, StatusSummary } from "#base/observe/status/status-summary.ts";
import { admin } from "../../api/admin.ts";
import { DRIVE_STATES, driveStateText, type TroubledDrive } from "../../charts/band.tsx";
import { Card, formatShare, Table } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { formatBytes, formatCount } from "../../ui/format.ts";
import { hrefWith } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";

const DRIVES_SHOWN = 16;
const TITLES = ["Drive", "State", "Device", "Model", "Serial number", ">Used", ">Inodes", ">Errors", ">Latency"];
const UNKNOWN = "–";
const TAGS = { gone: "tag red", sick: "tag red", mend: "tag gold" } as const;

/** Names a drive's place in the route. */
export function driveIdOf({ pool, set, position }: Pick<DriveDetails, "pool" | "set" | "position">): string {
  return `${pool}-${set}-${position}`;
}

/** Queries the drives every 30 seconds, and again whenever the state of the store changes. */
export function useDrives({ headline }: StatusSummary) {
  return useQuery({
    queryKey: ["drives", headline],
    queryFn: () => admin("GET", "sherd/drives"),
    placeholderData: (previous) => previous,
    refetchInterval: 30_000,
  });
}

export function Drives({ summary }: { summary: StatusSummary }) {
  const query = useDrives(summary);
  const [showsAll, setShowsAll] = useState(false);

  const count = query.data?.length ?? 0;
  const isCluster = summary.nodes.all > 1;
  const troubles = new Map(summary.drives.map((drive) => [driveIdOf(drive), drive]));

  const toggle = count > DRIVES_SHOWN && (
    <Button small onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? "Show fewer drives" : `Show all ${formatCount(count)} drives`}
    </Button>
  );

  const urgency = (drive: DriveDetails) => 2 * Number(troubles.has(driveIdOf(drive))) + Number(Boolean(drive.errors));

  return (
    <Card title="Drives" aside={toggle}>
      <Loaded query={query} needs="admin:ServerInfo">
        {(drives) => (
          <Table
            label="Drives"
            titles={TITLES}
            rows={drives
              .toSorted((a, b) => urgency(b) - urgency(a))
              .slice(0, showsAll ? undefined : DRIVES_SHOWN)
              .map((drive) => rowOf(drive, troubles.get(driveIdOf(drive)), isCluster))}
          />
        )}
      </Loaded>
    </Card>
  );
}

function rowOf(drive: DriveDetails, trouble: TroubledDrive | undefined, isCluster: boolean) {
  const { node, path, disk, space, errors, latencyMs } = drive;
  const tag = trouble === undefined ? "tag green" : TAGS[DRIVE_STATES[trouble.state].kind];

  return [
    driveIdOf(drive),
    <a key="name" href={hrefWith({ drive: driveIdOf(drive) })}>
      {isCluster ? `${node} ${path}` : path}
    </a>,
    <span key="state" className={tag}>
      {driveStateText(trouble)}
    </span>,
    disk?.device || UNKNOWN,
    disk?.model || UNKNOWN,
    disk?.serial ? <code key="serial">{disk.serial}</code> : UNKNOWN,
    space === null ? UNKNOWN : `${formatBytes(space.usedBytes)} of ${formatBytes(space.totalBytes)}`,
    // Some file systems have no fixed number of inodes, and report 0.
    space?.totalInodes ? formatShare(1 - space.freeInodes / space.totalInodes) : UNKNOWN,
    <span key="errors" className={errors ? "bad" : undefined}>
      {errors === null ? UNKNOWN : formatCount(errors)}
    </span>,
    latencyMs === null || space === null ? UNKNOWN : `${latencyMs.toFixed(1)} ms`,
  ] as const;
}
