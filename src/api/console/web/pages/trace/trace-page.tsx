/** Trace and logs: the requests and log entries of all nodes, as they happen. */

import { Activity, Download, Pause, Play, ScrollText } from "lucide-react";
import { type ReactNode, type UIEvent, useState } from "react";
import type { HeaderLists, LogRecord, TraceRecord } from "#base/observe/live/records.ts";
import { useRights } from "../../api/account.ts";
import { decodeUtf8 } from "../../api/encoding.ts";
import { detailsOf, type Numbered, useLive, useServerLog } from "../../api/live.ts";
import { saveFile } from "../../ui/browser.ts";
import { Facts } from "../../ui/card.tsx";
import { Button, Chip, classes, Name, SearchBox, Snippet } from "../../ui/controls.tsx";
import { type Column, DataTable } from "../../ui/data-table.tsx";
import { Dialog, useDialog } from "../../ui/dialog.tsx";
import { Select } from "../../ui/fields.tsx";
import { CLOCK_WITH_SECONDS, formatBytes, formatCount, formatTime, matchesFilter, plural } from "../../ui/format.ts";
import { PageHead, Tabs } from "../../ui/page.tsx";
import { useParam, useRoute } from "../../ui/route.ts";
import { Empty, Failure } from "../../ui/states.tsx";
import { WhyDenied } from "./why-denied.tsx";

const REQUESTS_PER_SECOND_MAX = 200;
const ANONYMOUS = "anonymous";

type RequestRecord = TraceRecord & Required<Pick<TraceRecord, "http">>;

export function TracePage() {
  const rights = useRights();

  const tabs = [
    { id: "requests", text: "Requests", href: "#/trace/requests", needs: "admin:ServerTrace" },
    { id: "logs", text: "Logs", href: "#/trace/logs", needs: "admin:ConsoleLog" },
  ].filter(({ needs }) => rights.may(needs));

  const current = useRoute().segments[1] || tabs[0]?.id || "";

  return (
    <>
      <PageHead title="Trace and logs" />
      <Tabs label="Trace and logs" tabs={tabs} current={current} />
      {current === "logs" ? <Logs /> : <Requests />}
    </>
  );
}

function hasWords(text: string, filter: string): boolean {
  return filter.split(" ").every((word) => matchesFilter(text, word));
}

/** A live list, newest first, that can be filtered by words, paused and saved. Scrolling down pauses it too. */
function LiveTable<Row extends { readonly id: number }>(props: {
  name: string;
  rows: readonly Row[];
  columns: readonly Column<Row>[];
  textOf: (row: Row) => string;
  details: (row: Row, close: () => void) => ReactNode;
  placeholder: string;
  empty: ReactNode;
  failure: ReactNode;
  /** Appended to the footer. */
  note?: string | false;
  children: ReactNode;
}) {
  const [filter, setFilter] = useParam("filter");
  const [paused, setPaused] = useState<readonly Row[] | null>(null);
  const [dialog, open] = useDialog();
  const [scrolled, setScrolled] = useState<readonly Row[] | null>(null);

  const all = paused ?? scrolled ?? props.rows;
  const rows = all.filter((row) => filter === "" || hasWords(props.textOf(row), filter)).reverse();
  if (rows.length === 0 && scrolled !== null) setScrolled(null); // there is nothing to scroll back in
  const onScroll = ({ target }: UIEvent) => setScrolled((target as Element).scrollTop > 0 ? all : null);
  const save = () => saveFile(`${props.name}.jsonl`, rows.map((row) => `${JSON.stringify(row)}\n`).join(""));

  return (
    <>
      <div className="tools inline-fields">
        <SearchBox label={props.placeholder} value={filter} onChange={setFilter} />
        {props.children}
        <Button className="push" icon={paused ? Play : Pause} onClick={() => setPaused(paused ? null : props.rows)}>
          {paused ? "Resume" : "Pause"}
        </Button>
        <Button icon={Download} label="Save these records" onClick={save} />
      </div>
      {props.failure}
      {rows.length === 0 ? (
        !props.failure && props.empty
      ) : (
        <div className="contents" onScrollCapture={onScroll}>
          <DataTable
            label={props.name}
            rows={rows}
            columns={props.columns}
            keyOf={({ id }) => String(id)}
            onOpen={(row) => open((close) => props.details(row, close))}
          />
        </div>
      )}
      <footer className="foot">
        {formatCount(rows.length)} of the last {plural(all.length, "record")}, newest first
        {paused ? ". Paused" : scrolled && ". Paused until you scroll to the top"}
        {props.note && `. ${props.note}`}
      </footer>
      {dialog}
    </>
  );
}

const milliseconds = (ns: number): string => `${(ns / 1e6).toFixed(ns < 1e8 ? 1 : 0)} ms`;

/**
 * Extracts the access key of a traced request. The server removes signatures from a trace, and leaves the access key.
 */
function accessKeyOf({ http: { request } }: RequestRecord): string {
  const signed = Object.entries(request.headers).find(([name]) => name.toLowerCase() === "authorization")?.[1][0];
  return /(?:Credential=|^AWS |AWSAccessKeyId=)([^/%:&]+)/.exec(signed ?? request.rawquery ?? "")?.[1] ?? ANONYMOUS;
}

/**
 * Returns the user of a traced request. A key that the server has not accepted belongs to nobody, so it is shown as it
 * was sent.
 */
function userOf(record: RequestRecord): string {
  return record.user ?? accessKeyOf(record);
}

/** Returns "Code: message" of an error response, or "". */
function errorOf({ http: { response } }: RequestRecord): string {
  return decodeUtf8(atob(response.body ?? ""));
}

function Status({ http: { response } }: RequestRecord) {
  const status = response.statuscode;
  const tone = status >= 500 ? "red" : status >= 400 && "gold";
  return <span className={classes("tag", tone)}>{status}</span>;
}

const REQUEST_COLUMNS: readonly Column<RequestRecord>[] = [
  { title: "Time", width: 104, className: "optional", cell: ({ time }) => CLOCK_WITH_SECONDS.format(Date.parse(time)) },
  { title: "Status", width: 72, cell: Status },
  { title: "Operation", width: 190, className: "optional", cell: ({ funcname }) => funcname.replace("s3.", "") },
  { title: "Path", cell: ({ path }) => <Name>{path}</Name> },
  { title: "User", width: 170, className: "wide", cell: (row) => <Name>{userOf(row)}</Name> },
  {
    title: "Size",
    width: 96,
    className: "num wide",
    cell: ({ http: { stats } }) => formatBytes(stats.inputbytes + stats.outputbytes),
  },
  { title: "Duration", width: 110, className: "num", cell: ({ dur }) => milliseconds(dur) },
];

function textOfRequest(row: RequestRecord): string {
  const { request, response } = row.http;
  const caller = `${userOf(row)} ${accessKeyOf(row)}`;
  return [row.path, row.funcname, caller, response.statuscode, errorOf(row), request.client].join(" ");
}

function Requests() {
  const [filter] = useParam("filter");
  const [err, setErr] = useParam("errors");
  const [threshold, setThreshold] = useParam("slower");

  const { records, skipped, error } = useLive<RequestRecord>(
    "trace",
    { s3: "true", err, threshold },
    {
      accepts: (record) => record.http !== undefined && (filter === "" || hasWords(textOfRequest(record), filter)),
      perSecondMax: REQUESTS_PER_SECOND_MAX,
    },
  );

  return (
    <LiveTable
      name="Requests"
      rows={records}
      note={skipped > 0 && `Sampled at ${REQUESTS_PER_SECOND_MAX} a second: ${formatCount(skipped)} left out`}
      columns={REQUEST_COLUMNS}
      placeholder="Path, user, key, status or client"
      textOf={textOfRequest}
      details={(row, close) => <RequestDialog record={row} onClose={close} />}
      failure={error !== null && <Failure error={error} needs="admin:ServerTrace" />}
      empty={
        <Empty icon={Activity} title="Waiting for requests" text="Requests to any node appear here as they end." />
      }
    >
      <Chip isOn={err !== ""} onChange={(isOn) => setErr(isOn ? "true" : "")}>
        Only errors
      </Chip>
      <Select
        label="Slower than"
        value={threshold}
        onChange={setThreshold}
        options={[["", "Any"], ...["10ms", "100ms", "1s", "5s"].map((time) => [time, time] as const)]}
      />
    </LiveTable>
  );
}

function RequestDialog({ record, onClose }: { record: RequestRecord; onClose: () => void }) {
  const { request, response, stats } = record.http;
  const lines = (first: string, headers: HeaderLists) =>
    [first, ...Object.entries(headers).map(([name, values]) => `${name}: ${values.join(", ")}`)].join("\n");
  const target = [request.path, request.rawquery].filter(Boolean).join("?");

  return (
    <Dialog large title={record.funcname.replace("s3.", "")} onClose={onClose}>
      {response.body !== undefined && <p className="failure">{errorOf(record)}</p>}
      {record.denial !== undefined && (
        <WhyDenied
          accessKey={accessKeyOf(record) === ANONYMOUS ? "" : accessKeyOf(record)}
          denial={record.denial}
          rawQuery={request.rawquery ?? ""}
        />
      )}
      <Facts
        of={{
          User: record.user !== undefined && <Name>{record.user}</Name>,
          "Access key": <Name>{accessKeyOf(record)}</Name>,
          Client: request.client,
          Node: record.nodename,
          "First byte": milliseconds(stats.timetofirstbyte),
          Duration: milliseconds(record.dur),
          Received: formatBytes(stats.inputbytes),
          Sent: formatBytes(stats.outputbytes),
        }}
      />
      <Snippet label="the request" text={lines(`${request.method} ${target}`, request.headers)} />
      <Snippet label="the response" text={lines(String(response.statuscode), response.headers)} />
    </Dialog>
  );
}

type LogRow = Numbered<LogRecord> & { repeats: number };

const LEVELS = { INFO: ["Info", ""], WARNING: ["Warning", "gold"], ERROR: ["Error", "red"] } as const;
const LOG_COLUMNS: readonly Column<LogRow>[] = [
  { title: "Time", width: 150, className: "optional", cell: ({ time }) => formatTime(Date.parse(time)) },
  {
    title: "Level",
    width: 96,
    cell: ({ level }) => <span className={`tag ${LEVELS[level][1]}`}>{LEVELS[level][0]}</span>,
  },
  { title: "Node", width: 160, className: "wide", cell: ({ node }) => node },
  {
    title: "Event",
    cell: (row) => (
      <>
        {row.repeats > 1 && <span className="tag">{row.repeats} times</span>} {row.event}{" "}
        <span className="quiet">
          <Name>{detailsOf(row)}</Name>
        </span>
      </>
    ),
  },
];

function Logs() {
  const [level, setLevel] = useParam("level");
  const { records, error } = useServerLog();

  const rows: LogRow[] = [];
  for (const record of records.filter((one) => level === "" || one.level !== "INFO")) {
    const last = rows.at(-1);
    const isRepeat = last?.event === record.event && last.node === record.node && detailsOf(last) === detailsOf(record);
    if (isRepeat) last.repeats++;
    else rows.push({ ...record, repeats: 1 });
  }

  return (
    <LiveTable
      name="Log"
      rows={rows}
      columns={LOG_COLUMNS}
      placeholder="Text or node"
      textOf={(row) => `${row.node} ${row.event} ${detailsOf(row)}`}
      details={({ event, time, node, fields }, close) => (
        <Dialog large title={event} onClose={close}>
          <Snippet label="the entry" text={JSON.stringify({ time, node, ...fields }, null, 2)} />
        </Dialog>
      )}
      failure={error !== null && <Failure error={error} needs="admin:ConsoleLog" />}
      empty={
        <Empty icon={ScrollText} title="No entries" text="Each node keeps its last 1,000 entries since it started." />
      }
    >
      <Chip isOn={level !== ""} onChange={(isOn) => setLevel(isOn ? "warning" : "")}>
        Only warnings and errors
      </Chip>
    </LiveTable>
  );
}
