/** Metrics: charts of the server's own history, with one crosshair. */
import { Download, Table2 } from "lucide-react";
import { useState } from "react";
import { type History, SERIES_NAMES } from "../../../../observe/history/series.ts";
import { useRights } from "../../api/account.ts";
import { useHistory, useServerInfo } from "../../api/status.ts";
import { CHARTS, type Chart } from "../../charts/charts.ts";
import { TimeChart } from "../../charts/time-chart.tsx";
import { csvOf, saveFile } from "../../ui/browser.ts";
import { Table } from "../../ui/card.tsx";
import { Button, Chip, Snippet } from "../../ui/controls.tsx";
import { Dialog, useDialog } from "../../ui/dialog.tsx";
import { Select } from "../../ui/fields.tsx";
import { formatDuration, formatTime } from "../../ui/format.ts";
import { PageHead } from "../../ui/page.tsx";
import { useParam } from "../../ui/route.ts";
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

export function MetricsPage() {
  const [spanId, setSpan] = useParam("span");
  const [node, setNode] = useParam("node");
  const span = SPANS.find(([id]) => id === spanId) ?? SPANS[0];
  const query = useHistory(3600 * span[2], node);
  const nodes = useServerInfo(useRights().may("admin:ServerInfo")).data?.servers.map(({ endpoint }) => endpoint) ?? [];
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
          {SPANS.map(([id, text]) => (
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
        {data && <span className="push quiet">Each point is the mean of {formatDuration(data.stepMs)}</span>}
      </div>
      <Loaded query={query} needs="admin:Prometheus">
        {(history) => (
          <div className="page cards">
            {CHARTS.map((chart) => {
              const show = () => open((close) => <ValuesDialog chart={chart} history={history} onClose={close} />);
              const aside = (
                <Button kind="plain" small icon={Table2} label={`${chart.title} as a table`} onClick={show} />
              );
              return <TimeChart key={chart.title} {...{ chart, history, crosshair, aside }} height={96} />;
            })}
          </div>
        )}
      </Loaded>
      {dialog}
    </>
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
