/** The list of buckets. Without any, the page is the form for the first one. */

import { Database, Download, Globe, Plug, Plus, SearchX, Trash2 } from "lucide-react";
import { useMemo } from "react";
import type { BucketInfo } from "#base/responses/buckets.ts";
import { quotaBytes, useAccount, useRights } from "../../api/account.ts";
import { parseTagging } from "../../api/tags.ts";
import { parseXml } from "../../api/xml.ts";
import { csvOf, saveFile } from "../../ui/browser.ts";
import { Button, Chip, Icon, SearchBox } from "../../ui/controls.tsx";
import { actionsColumn, type Column, DataTable } from "../../ui/data-table.tsx";
import { Dialog, type OpenDialog, useDialog } from "../../ui/dialog.tsx";
import { formatBytes, formatChange, formatCount, matchesFilter, plural } from "../../ui/format.ts";
import type { Action } from "../../ui/menu.tsx";
import { PageHead } from "../../ui/page.tsx";
import { href, navigate, useParam } from "../../ui/route.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { BucketLag, useLaggingBuckets } from "../replication/lag.tsx";
import { ConnectDialog } from "./connect.tsx";
import { CreateBucketForm } from "./create-bucket.tsx";
import { DeleteBucketDialog } from "./delete-bucket.tsx";
import { changeOf, Sparkline, useGrowth } from "./growth.tsx";
import { PermittedFolders, usePermittedFolders } from "./permitted-folders.tsx";
import { TakeoverNotice } from "./takeover-notice.tsx";

/** The lag of each replicated bucket costs a request. With more of them, only the rows in view show theirs. */
const LAGS_MAX = 100;

const quotaOf = ({ details }: BucketInfo): number => quotaBytes(details?.quota) ?? 0;
const isNearQuota = (bucket: BucketInfo): boolean => quotaOf(bucket) > 0 && bucket.size >= 0.9 * quotaOf(bucket);
const isCounted = ({ objectHistogram }: BucketInfo): boolean => objectHistogram !== null;

const FILTERS: Readonly<Record<string, (bucket: BucketInfo) => boolean>> = {
  Public: ({ details }) => details?.public === true,
  Replicated: ({ details }) => details?.replication === true,
  "Near quota": isNearQuota,
  "Lifecycle rules": ({ details }) => details?.lifecycle === true,
  "No versions": ({ details }) => details?.versioning === false,
};

function protectionOf({ details }: BucketInfo): string {
  const words = [details?.versioning && "versions", details?.locking && "locked"];
  const text = words.filter(Boolean).join(", ");
  return text.replace(/^./, (first) => first.toUpperCase());
}

const NOTHING = <span className="quiet">–</span>;

/** The name and the tags, as `name=value`. */
function searchTextOf({ name, details }: BucketInfo): string {
  const tags = details?.tagging ? parseTagging(parseXml(details.tagging)) : [];
  return [name, ...tags.map((tag) => tag.join("="))].join("\n");
}

function QuotaTag({ bucket }: { bucket: BucketInfo }) {
  const percent = Math.floor((100 * bucket.size) / quotaOf(bucket));
  return <span className={percent >= 100 ? "tag red" : "tag gold"}>{formatCount(percent)} % of quota</span>;
}

const SIZE_COLUMNS: readonly Column<BucketInfo>[] = [
  {
    title: "Name",
    sortBy: ({ name }) => name,
    cell: (bucket) => (
      <span className="name">
        <Icon of={Database} />
        <span className="bucket-name">
          <a href={href(`/buckets/${bucket.name}/`)} tabIndex={-1}>
            {bucket.name}
          </a>
          {isNearQuota(bucket) && <QuotaTag bucket={bucket} />}
        </span>
      </span>
    ),
  },
  {
    title: "Files",
    className: "num soft optional",
    width: 120,
    sortBy: ({ objects }) => objects,
    cell: (bucket) => isCounted(bucket) && formatCount(bucket.objects),
  },
  {
    title: "Size",
    className: "num",
    width: 104,
    sortBy: ({ size }) => size,
    cell: (bucket) => (isCounted(bucket) ? <b>{formatBytes(bucket.size)}</b> : <span className="quiet">counting</span>),
  },
];

const growthColumns = (growthOf: ReturnType<typeof useGrowth>): Column<BucketInfo>[] => [
  {
    title: "30 days",
    className: "spare",
    width: 96,
    cell: (bucket) => (growthOf(bucket).length > 0 ? <Sparkline points={growthOf(bucket)} /> : NOTHING),
  },
  {
    title: "Change",
    className: "num wide soft",
    width: 108,
    hint: "The change of the size in the last 30 days",
    sortBy: (bucket) => changeOf(growthOf(bucket)),
    cell: (bucket) => (changeOf(growthOf(bucket)) === 0 ? NOTHING : formatChange(changeOf(growthOf(bucket)))),
  },
];

const SETTING_COLUMNS: readonly Column<BucketInfo>[] = [
  {
    title: "Access",
    className: "optional",
    width: 100,
    cell: ({ details }) =>
      details?.public ? (
        <span className="tag">
          <Icon of={Globe} />
          Public
        </span>
      ) : (
        <span className="quiet">Private</span>
      ),
  },
  { title: "Protection", className: "spare soft", width: 188, cell: (bucket) => protectionOf(bucket) || NOTHING },
  {
    title: "Replication",
    className: "wide soft",
    width: 170,
    cell: ({ name, details }) => (details?.replication ? <BucketLag bucket={name} /> : NOTHING),
  },
];

function exportList(buckets: readonly BucketInfo[]): void {
  const rows = buckets.map((one) => [
    one.name,
    one.objects,
    one.size,
    quotaOf(one),
    one.details?.public === true,
    protectionOf(one),
    one.created,
    one.details?.lifecycle === true,
  ]);

  const titles = ["name", "objects", "bytes", "quota", "public", "protection", "created", "lifecycle"];
  saveFile("buckets.csv", csvOf([titles, ...rows]));
}

export function BucketList() {
  const account = useAccount();
  const rights = useRights();
  const [isCreating, setCreating] = useParam("create");
  const buckets = account.data?.Buckets ?? [];
  const hasFolders = usePermittedFolders().length > 0;

  const mayCreate = rights.mayAnywhere("s3:CreateBucket");
  const isFirst = account.data !== undefined && buckets.length === 0 && mayCreate && !hasFolders;

  const content = () => {
    if (buckets.length > 0) return <BucketTable buckets={buckets} />;
    if (isFirst) return isCreating ? null : <FirstBucket />;
    if (hasFolders) return null;

    const advice = "Ask your administrator for a policy that names one.";
    return <Empty icon={Database} title="You have no access to any bucket" text={advice} />;
  };

  return (
    <>
      <TakeoverNotice />
      <PageHead title="Buckets">
        {buckets.length > 0 && (
          <Button icon={Download} className="optional" onClick={() => exportList(buckets)}>
            Export list
          </Button>
        )}
        {!isFirst && (
          <Button
            kind="primary"
            icon={Plus}
            denied={mayCreate ? undefined : "You need the permission s3:CreateBucket."}
            onClick={() => setCreating("1")}
          >
            Create bucket
          </Button>
        )}
      </PageHead>
      <PermittedFolders />
      <Loaded query={account}>{content}</Loaded>
      {isCreating && (
        <Dialog title="Create a bucket" onClose={() => setCreating("")}>
          <CreateBucketForm onCancel={() => setCreating("")} />
        </Dialog>
      )}
    </>
  );
}

function FirstBucket() {
  return (
    <div className="page">
      <section className="card first stack">
        <h2>Create your first bucket</h2>
        <p className="soft">A bucket holds files and folders. Each application or project usually gets its own.</p>
        <CreateBucketForm />
      </section>
    </div>
  );
}

/** Returns the buckets that match the text `filter` and the chip `only`, and the test of each chip by its name. */
function useMatching(buckets: readonly BucketInfo[], filter: string, only: string) {
  const replicated = buckets.filter(({ details }) => details?.replication).map(({ name }) => name);
  const lagging = useLaggingBuckets(replicated.length <= LAGS_MAX ? replicated : []);

  const filters = useMemo(
    () => new Map([...Object.entries(FILTERS), ["Copy is behind", ({ name }: BucketInfo) => lagging.includes(name)]]),
    [lagging],
  );

  const isSearching = filter !== "";
  const texts = useMemo(() => (isSearching ? buckets.map(searchTextOf) : []), [buckets, isSearching]);

  const rows = useMemo(
    () => buckets.filter((one, i) => matchesFilter(texts[i] ?? "", filter) && (filters.get(only)?.(one) ?? true)),
    [buckets, texts, filter, filters, only],
  );

  return { rows, filters };
}

function useColumns(buckets: readonly BucketInfo[], open: OpenDialog): Column<BucketInfo>[] {
  const rights = useRights();
  const growthOf = useGrowth();

  const hasGrowth = buckets.some((one) => growthOf(one).length > 0);

  const actionsOf = ({ name }: BucketInfo): Action[] => [
    {
      label: "Connect an application",
      icon: Plug,
      run: () => open((close) => <ConnectDialog bucket={name} onClose={close} />),
    },
    {
      label: "Delete",
      icon: Trash2,
      isDanger: true,
      denied: rights.denied("s3:DeleteBucket", name),
      run: () => open((close) => <DeleteBucketDialog bucket={name} onClose={close} />),
    },
  ];

  return [
    ...SIZE_COLUMNS,
    ...(hasGrowth ? growthColumns(growthOf) : []),
    ...SETTING_COLUMNS,
    actionsColumn(({ name }) => name, actionsOf),
  ];
}

function BucketTable({ buckets }: { buckets: readonly BucketInfo[] }) {
  const [dialog, open] = useDialog();
  const [filter, setFilter] = useParam("filter");
  const [only, setOnly] = useParam("only");
  const columns = useColumns(buckets, open);
  const { rows, filters } = useMatching(buckets, filter, only);

  const total = (field: "size" | "objects") => rows.reduce((sum, one) => sum + one[field], 0);
  const chips = [...filters].map(([name, test]) => {
    const count = buckets.filter(test).length;
    if (count === 0 && only !== name) return null;

    return (
      <Chip key={name} isOn={only === name} onChange={(isOn) => setOnly(isOn ? name : "")}>
        {name} <b>{formatCount(count)}</b>
      </Chip>
    );
  });

  return (
    <>
      <div className="tools">
        <SearchBox label="Filter by name or tag" value={filter} onChange={setFilter} />
        <span className="chips optional">{chips}</span>
        <span className="push soft optional">
          {plural(rows.length, "bucket")}, {formatBytes(total("size"))}
        </span>
      </div>
      {rows.length === 0 ? (
        <Empty icon={SearchX} title="No bucket matches">
          <a className="btn" href="#/buckets">
            Show all buckets
          </a>
        </Empty>
      ) : (
        <DataTable
          label="Buckets"
          rows={rows}
          keyOf={({ name }) => name}
          columns={columns}
          onOpen={({ name }) => navigate(href(`/buckets/${name}/`))}
        />
      )}
      <footer className="foot">
        <span>{plural(total("objects"), "file")}</span>
        <span className="optional">Sizes include old versions</span>
      </footer>
      {dialog}
    </>
  );
}
