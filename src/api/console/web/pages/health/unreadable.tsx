/** Versions with too few shards: those that are lost, and those in quarantine. */
import { useQuery } from "@tanstack/react-query";
import type { LostVersion } from "#base/responses/servers.ts";
import { useRights } from "../../api/account.ts";
import { admin, adminQuery } from "../../api/admin.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, CopyButton, Name, Snippet, Time } from "../../ui/controls.tsx";
import { Dialog, useDialog } from "../../ui/dialog.tsx";
import { plural } from "../../ui/format.ts";
import { href } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";

const LOST_SHOWN = 250;

/** Shows the lost and quarantined versions, if there are any. */
export function Unreadable({ lost, isCluster }: { lost: number; isCluster: boolean }) {
  const denied = useRights().denied("admin:Heal");
  const [dialog, open] = useDialog();

  const { data } = useQuery({
    ...adminQuery("sherd/quarantine"),
    refetchInterval: 60_000,
    enabled: denied === undefined,
  });

  const quarantined = data?.count ?? 0;
  if (lost + quarantined === 0) return null;

  return (
    <Card title="Versions that cannot be read">
      <ul className="rules">
        {lost > 0 && (
          <li>
            <p>
              <b className="bad">{plural(lost, "version")} lost.</b> Too few shards are left.
            </p>
            <Button small denied={denied} onClick={() => open((close) => <LostDialog onClose={close} />)}>
              Show lost versions
            </Button>
          </li>
        )}
        {quarantined > 0 && (
          <li>
            <p>
              <b className="mending">{plural(quarantined, "version")} in quarantine.</b> Too few drives have them. They
              are kept until you decide.
            </p>
            <Button small onClick={() => open((close) => <QuarantineDialog isCluster={isCluster} onClose={close} />)}>
              Show quarantine
            </Button>
          </li>
        )}
      </ul>
      {dialog}
    </Card>
  );
}

async function readLost() {
  const versions: LostVersion[] = [];
  let marker = "";

  do {
    const page = await admin("GET", "lost-versions", { query: { marker } });
    versions.push(...page.versions);
    marker = page.nextMarker;
  } while (marker !== "" && versions.length < LOST_SHOWN);
  return { versions, isAll: marker === "" };
}

function LostDialog({ onClose }: { onClose: () => void }) {
  const query = useQuery({ queryKey: ["lost"], queryFn: readLost });

  return (
    <Dialog large title="Lost versions" onClose={onClose}>
      <p className="soft">Upload each again from a backup or a replica, or delete it. It then leaves this list.</p>
      <Loaded query={query} needs="admin:Heal">
        {({ versions, isAll }) => (
          <>
            <Table
              label="Lost versions"
              titles={["Object", "Version", "Found", "Reason"]}
              rows={versions.map(({ bucket, key, versionId, found, reason }) => [
                `${bucket}/${key} ${versionId}`,
                <a key="name" href={href(`/buckets/${bucket}/${key.slice(0, key.lastIndexOf("/") + 1)}`)}>
                  <Name>{`${bucket}/${key}`}</Name>
                </a>,
                <code key="version">{versionId}</code>,
                <Time key="found" ms={Date.parse(found)} />,
                reason,
              ])}
            />
            {!isAll && (
              <p className="quiet">
                There may be more: <code>sherd lost</code> lists all.
              </p>
            )}
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

function QuarantineDialog({ isCluster, onClose }: { isCluster: boolean; onClose: () => void }) {
  const query = useQuery(adminQuery("sherd/quarantine", { list: "true" }));

  return (
    <Dialog large title="Quarantine" onClose={onClose}>
      <Loaded query={query} needs="admin:Heal">
        {({ count, versions }) => (
          <>
            <Table
              label="Versions in quarantine"
              titles={["Object", "Since", ">Drives", "ID", ""]}
              rows={versions.map(({ id, bucket, key, movedMs, drives }) => [
                id,
                <Name key="name">{`${bucket}/${key}`}</Name>,
                <Time key="moved" ms={movedMs} />,
                <span key="drives" title={drives.join("\n")}>
                  {drives.length}
                </span>,
                <code key="id">{id}</code>,
                <CopyButton key="copy" kind="plain" small text={id} label={`Copy ${id}`} />,
              ])}
            />
            {count > versions.length && (
              <p className="quiet">
                {plural(count - versions.length, "more version")}: <code>sherd quarantine</code> lists all.
              </p>
            )}
          </>
        )}
      </Loaded>
      <p className="soft">
        If an old drive has the other shards, bring it back first. To restore or permanently delete a version, stop{" "}
        {isCluster ? "all nodes, mount all drives on one machine," : "the server"} and run one of these with the
        directories of the drives:
      </p>
      <Snippet
        label="the commands"
        text={"sherd quarantine --restore ID DRIVES…\nsherd quarantine --drop ID DRIVES…"}
      />
    </Dialog>
  );
}
