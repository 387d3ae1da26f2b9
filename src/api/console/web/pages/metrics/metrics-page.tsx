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

const WEEK = { id: "7d", text: "7 days", hours: 7 * 24 };
/** `id` is the name in the route. */
const SPANS = [
  { id: "", text: "1 hour", hours: 1 },
  { id: "6h", text: "6 hours", hours: 6 },
  { id: "1d", text: "1 day", hours: 24 },
  WEEK,
  { id: "30d", text: "30 days", hours: 30 * 24 },
  { id: "2y", text: "2 years", hours: 730 * 24 },
];
/** The server keeps the traffic by bucket for a week. */
const BUCKET_SPANS = SPANS.filter(({ hours }) => hours <= WEEK.hours);

const BUCKET_CHARTS = CHARTS.flatMap((chart) => (chart.bucketMetric ? { ...chart, metric: chart.bucketMetric } : []));

export function MetricsPage() {
  const [spanId, setSpan] = useParam("span");
  const [node, setNode] = useParam("node");
  const [bucket, setBucket] = useParam("bucket");
  const rights = useRights();

  const spans = bucket === "" ? SPANS : BUCKET_SPANS;
  const span = spans.find(({ id }) => id === spanId) ?? WEEK;
  const bucketSpan = BUCKET_SPANS.includes(span) ? span : WEEK;

  const maySeeBuckets = rights.may("admin:Prometheus") || rights.may("admin:DataUsageInfo");
  const traffic = useBucketTraffic(3600 * bucketSpan.hours, node, bucket, maySeeBuckets || bucket !== "");
  const all = useHistory(3600 * span.hours, node);
  const query = bucket === "" ? all : traffic;
  const { data } = query;

  const nodes = useServerInfo(rights.may("admin:ServerInfo")).data?.servers.map(({ endpoint }) => endpoint) ?? [];
  const busiest = traffic.data?.buckets.map(({ name }) => name) ?? [];
  const buckets = [...new Set([bucket, ...busiest])].filter(Boolean);

  return (
    <>
      <PageHead title="Metrics">
        <Button icon={Download} disabled={!data} onClick={() => data && saveFile("metrics.csv", csvOfHistory(data))}>
          Export CSV
        </Button>
      </PageHead>
      <div className="tools inline-fields">
        <div className="chips">
          {spans.map(({ id, text }) => (
            <Chip key={id} isOn={id === span.id} onChange={() => setSpan(id)}>
              {text}
            </Chip>
          ))}
        </div>
        {nodes.length > 1 && (
          <Select label="Node" value={node} onChange={setNode} options={optionsOf("All nodes", nodes)} />
        )}
        {buckets.length > 0 && (
          <Select label="Bucket" value={bucket} onChange={setBucket} options={optionsOf("All buckets", buckets)} />
        )}
        {data && <span className="push quiet">Each point is the mean of {formatDuration(data.stepMs)}</span>}
      </div>
      <Loaded<History> query={query} needs="admin:Prometheus">
        {(history) => (
          <div className="page cards">
            <Charts charts={bucket === "" ? CHARTS : BUCKET_CHARTS} history={history} />
            {maySeeBuckets && (
              <Card
                title="Busiest buckets"
                className="limited whole-row"
                aside={`Last ${bucketSpan.text.replace(/^1 /, "")}`}
              >
                <Loaded query={traffic}>{({ buckets }) => <BusiestBuckets buckets={buckets} />}</Loaded>
              </Card>
            )}
          </div>
        )}
      </Loaded>
    </>
  );
}

function optionsOf(allText: string, names: readonly string[]): [string, string][] {
  return [["", allText], ...names.toSorted().map((name): [string, string] => [name, name])];
}

function Charts({ charts, history }: { charts: readonly Chart[]; history: History }) {
  const crosshair = useState<number | null>(null);
  const [dialog, open] = useDialog();

  const viewOf = (chart: Chart) => {
    const show = () => open((close) => <ValuesDialog chart={chart} history={history} onClose={close} />);
    const aside = <IconButton icon={Table2} label={`${chart.title} as a table`} onClick={show} />;
    return (
      <TimeChart key={chart.title} chart={chart} history={history} crosshair={crosshair} aside={aside} height={96} />
    );
  };

  return (
    <>
      {charts.map(viewOf)}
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
