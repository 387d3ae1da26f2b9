/** Metrics: charts of the server's own history, with one crosshair. */
import { Download, Table2 } from "lucide-react";
import { useState } from "react";
import { type BucketHistory, type History, SERIES_NAMES } from "#base/observe/history/series.ts";
import { useRights } from "../../api/account.ts";
import { useBucketTraffic, useHistory, useServerInfo } from "../../api/status.ts";
import { CHARTS, type Chart } from "../../charts/charts.ts";
import { TimeChart } from "../../charts/time-chart.tsx";
import { csvOf, saveFile } from "../../ui/browser.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, Chip, IconButton, Snippet } from "../../ui/controls.tsx";
import { Dialog, useDialog } from "../../ui/dialog.tsx";
import { Select } from "../../ui/fields.tsx";
import { formatBytes, formatCount, formatDuration, formatTime } from "../../ui/format.ts";
import { PageHead } from "../../ui/page.tsx";
import { hrefWith, useParam } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";

/** Name in the route, text, hours. */
const SPANS = [
  ["", "1 hour", 1],
  ["6h", "6 hours", 6],
  ["1d", "1 day", 24],
  ["7d", "7 days", 7 * 24],
  ["30d", "30 days", 30 * 24],
  ["2y", "2 years", 730 * 24],
] as const;
/** The server keeps the traffic by bucket for a week. */
const BUCKET_HOURS_MAX = 7 * 24;

export function MetricsPage() {
  const [spanId, setSpan] = useParam("span");
  const [node, setNode] = useParam("node");
  const [bucket, setBucket] = useParam("bucket");
  const rights = useRights();
  const spans = SPANS.filter(([, , hours]) => bucket === "" || hours <= BUCKET_HOURS_MAX);
  const span = spans.find(([id]) => id === spanId) ?? (spanId === "" ? SPANS[0] : SPANS[3]);
  const bucketSpan = span[2] <= BUCKET_HOURS_MAX ? span : SPANS[3];
  const maySeeBuckets = rights.may("admin:Prometheus") || rights.may("admin:DataUsageInfo");
  const traffic = useBucketTraffic(3600 * bucketSpan[2], node, bucket, maySeeBuckets || bucket !== "");
  const all = useHistory(3600 * span[2], node);
  const query = bucket === "" ? all : traffic;
  const buckets = [...new Set([bucket, ...(traffic.data?.buckets ?? []).map(({ name }) => name)])]
    .filter(Boolean)
    .sort();
  const charts = CHARTS.flatMap((chart) =>
    bucket === "" ? chart : chart.bucketMetric ? { ...chart, metric: chart.bucketMetric } : [],
  );
  const nodes = useServerInfo(rights.may("admin:ServerInfo")).data?.servers.map(({ endpoint }) => endpoint) ?? [];
  const crosshair = useState<number | null>(null);
  const [dialog, open] = useDialog();
  const { data } = query;
  return (
    <>
      <PageHead title="Metrics">
        <Button icon={Download} disabled={!data} onClick={() => data && saveFile("metrics.csv", csvOfHistory(data))}>
          Export CSV
        </Button>
      </PageHead>
      <div className="tools inline-fields">
        <div className="chips">
          {spans.map(([id, text]) => (
            <Chip key={id} isOn={id === span[0]} onChange={() => setSpan(id)}>
              {text}
            </Chip>
          ))}
        </div>
        {nodes.length > 1 && (
          <Select
            label="Node"
            value={node}
            onChange={setNode}
            options={[["", "All nodes"], ...nodes.toSorted().map((name) => [name, name] as const)]}
          />
        )}
        {buckets.length > 0 && (
          <Select
            label="Bucket"
            value={bucket}
            onChange={setBucket}
            options={[["", "All buckets"], ...buckets.map((name) => [name, name] as const)]}
          />
        )}
        {data && <span className="push quiet">Each point is the mean of {formatDuration(data.stepMs)}</span>}
      </div>
      <Loaded<History> query={query} needs="admin:Prometheus">
        {(history) => (
          <div className="page cards">
            {charts.map((chart) => {
              const show = () => open((close) => <ValuesDialog chart={chart} history={history} onClose={close} />);
              const aside = <IconButton icon={Table2} label={`${chart.title} as a table`} onClick={show} />;
              return <TimeChart key={chart.title} {...{ chart, history, crosshair, aside }} height={96} />;
            })}
            {maySeeBuckets && (
              <Card
                title="Busiest buckets"
                className="limited whole-row"
                aside={`Last ${bucketSpan[1].replace(/^1 /, "")}`}
              >
                <Loaded query={traffic}>{({ buckets }) => <BusiestBuckets buckets={buckets} />}</Loaded>
              </Card>
            )}
          </div>
        )}
      </Loaded>
      {dialog}
    </>
  );
}

function BusiestBuckets({ buckets }: Pick<BucketHistory, "buckets">) {
  const rows = buckets.map(({ name, totals }) => {
    const { requests = 0, clientErrors = 0, serverErrors = 0, sentBytes = 0, receivedBytes = 0 } = totals;
    const link = (
      <a key="name" href={hrefWith({ bucket: name })}>
        {name}
      </a>
    );
    return [
      name,
      link,
      ...[requests, clientErrors, serverErrors].map(formatCount),
      ...[sentBytes, receivedBytes].map(formatBytes),
    ] as const;
  });
  return (
    <Table
      label="Buckets"
      titles={["Bucket", ">Requests", ">4xx", ">5xx", ">Out", ">In"]}
      rows={rows}
      empty="No bucket has had requests in this time."
    />
  );
}

function csvOfHistory({ fromMs, stepMs, series }: History): string {
  const rows = series.requests.map((_, i) => [
    new Date(fromMs + i * stepMs).toISOString(),
    ...SERIES_NAMES.map((name) => series[name][i] ?? ""),
  ]);
  return csvOf([["time", ...SERIES_NAMES], ...rows]);
}

function ValuesDialog({ chart, history, onClose }: { chart: Chart; history: History; onClose: () => void }) {
  const columns = chart.curves.map(({ values }) => values(history.series));
  const rows = history.series.requests.flatMap((recorded, i) => {
    const cells = columns.map((values) => (values[i] == null ? "–" : chart.format(values[i])));
    return recorded === null ? [] : [[String(i), formatTime(history.fromMs + i * history.stepMs), ...cells] as const];
  });
  return (
    <Dialog title={chart.title} onClose={onClose}>
      <p className="soft">In Prometheus, this is</p>
      <Snippet label="the metric's name" text={chart.metric} />
      <Table label="Values" titles={["Time", ...chart.curves.map(({ name }) => `>${name}`)]} rows={rows.reverse()} />
    </Dialog>
  );
}
