/** Replication: the backlog of every target, the buckets that replicate, and the sites. */
import { useQuery } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import type { Site } from "#base/responses/sites.ts";
import { useAccount, useRights } from "../../api/account.ts";
import { adminQuery } from "../../api/admin.ts";
import { useFullSummary, useSummary } from "../../api/status.ts";
import { Card, OnlineTag, Table, type TableRow } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { type OpenDialog, useDialog } from "../../ui/dialog.tsx";
import { formatBytes, formatCount, plural } from "../../ui/format.ts";
import { ActionMenu } from "../../ui/menu.tsx";
import { PageHead } from "../../ui/page.tsx";
import { href } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";
import { Lag, verdictText } from "./lag.tsx";
import { AddSite, EditSite, RemoveSite, ResyncSite, useSiteInfo } from "./site-forms.tsx";

const BUCKETS_SHOWN = 200;
const SITE_TITLES = [
  "Site",
  "Address",
  "Link",
  "Last comparison",
  ">Buckets in sync",
  ">Users in sync",
  ">Policies in sync",
  "",
];

export function ReplicationPage() {
  const rights = useRights();
  const targets = useFullSummary()?.replication ?? [];
  const buckets = (useAccount().data?.Buckets ?? []).filter(({ details }) => details?.replication);
  const rows = targets.map(targetRow);

  return (
    <>
      <PageHead title="Replication" />
      <div className="page">
        <Card title="Targets">
          <div className="stack">
            <Loaded query={useSummary()}>
              {() =>
                rows.length > 0 && (
                  <Table label="Targets" titles={["Server", "Link", "State", ">Buckets", ">Waiting"]} rows={rows} />
                )
              }
            </Loaded>
            <p className="soft">
              To copy one bucket to another server, open it in <a href="#/buckets">Buckets</a> and choose Replication.
            </p>
            {buckets.length > 0 && (
              <div className="chips">
                {buckets.slice(0, BUCKETS_SHOWN).map(({ name }) => (
                  <a key={name} className="chip" href={href(`/buckets/${name}/`, { tab: "replication" })}>
                    {name}
                  </a>
                ))}
                {buckets.length > BUCKETS_SHOWN && `and ${formatCount(buckets.length - BUCKETS_SHOWN)} more`}
              </div>
            )}
          </div>
        </Card>
        {rights.may("admin:SiteReplicationInfo") && <Sites />}
      </div>
    </>
  );
}

function targetRow(target: StatusSummary["replication"][number]): TableRow {
  const { host, isOnline, buckets, pending, pendingBytes, failed, lagSeconds, isBacklogComplete, comparison } = target;

  return [
    host,
    host,
    <OnlineTag key="state" isOnline={isOnline} />,
    <Lag
      key="lag"
      pending={pending}
      failed={failed}
      seconds={lagSeconds}
      isBacklogComplete={isBacklogComplete}
      comparison={comparison}
    />,
    formatCount(buckets),
    `${plural(pending, "version")}, ${formatBytes(pendingBytes)}`,
  ];
}

function Sites() {
  const rights = useRights();
  const [dialog, open] = useDialog();

  const query = useQuery({ ...adminQuery("site-replication/status"), refetchInterval: 10_000 });

  const { Enabled, InSync, Errors = {}, Comparisons = {}, Sites: byId = {}, StatsSummary = {} } = query.data ?? {};
  const sites = Object.values(byId);
  const ownName = useSiteInfo().data?.name;

  const rows = sites.map((site) => {
    const { name, endpoint, deploymentID } = site;
    const stats = StatsSummary[deploymentID] ?? {};
    const inSync = (kind: string) =>
      Errors[name] !== undefined ? "–" : `${stats[`Replicated${kind}`] ?? 0} of ${stats[`Total${kind}Count`] ?? 0}`;

    const link = (
      <span key="link" title={Errors[name]}>
        <OnlineTag isOnline={Errors[name] === undefined} />
      </span>
    );

    const menu = <SiteMenu key="menu" site={site} isOwn={name === ownName} open={open} />;
    const counts = [inSync("Buckets"), inSync("Users"), inSync("IAMPolicies")];
    return [name, name, endpoint, link, verdictText(Comparisons[deploymentID]), ...counts, menu] as const;
  });

  const add = () => open((close) => <AddSite sites={sites} onClose={close} />);

  return (
    <Card
      title="Sites"
      note={Enabled && <span className={InSync ? "tag green" : "tag gold"}>{InSync ? "In sync" : "Not in sync"}</span>}
      aside={
        <Button small icon={Plus} denied={rights.denied("admin:SiteReplicationAdd")} onClick={add}>
          Add site
        </Button>
      }
    >
      <Loaded query={query} needs="admin:SiteReplicationInfo">
        {() =>
          Enabled ? (
            <Table label="Sites" titles={SITE_TITLES} rows={rows} />
          ) : (
            <p className="soft">Sites share all buckets, files, users and policies, and each of them takes writes.</p>
          )
        }
      </Loaded>
      {dialog}
    </Card>
  );
}

function SiteMenu({ site, isOwn, open }: { site: Site; isOwn: boolean; open: OpenDialog }) {
  const rights = useRights();

  const actions = [
    {
      label: "Edit",
      denied: rights.denied("admin:SiteReplicationAdd"),
      run: () => open((close) => <EditSite site={site} onClose={close} />),
    },
    !isOwn && {
      label: "Resync",
      denied: rights.denied("admin:SiteReplicationResync"),
      run: () => open((close) => <ResyncSite site={site} onClose={close} />),
    },
    {
      label: "Remove",
      isDanger: true,
      denied: rights.denied("admin:SiteReplicationRemove"),
      run: () => open((close) => <RemoveSite site={site} onClose={close} />),
    },
  ];

  return <ActionMenu label={`Actions for ${site.name}`} actions={actions} />;
}
