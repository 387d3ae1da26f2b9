/** The speed tests of objects, drives and the network. Closing the dialog cancels a test. */

import { useState } from "react";
import type { ObjectSpeed, SpeedLine } from "#base/responses/servers.ts";
import { adminLines } from "../../api/admin.ts";
import { formatRate } from "../../charts/charts.ts";
import { Table, type TableRow } from "../../ui/card.tsx";
import { FormDialog } from "../../ui/dialog.tsx";
import { Choice, Select } from "../../ui/fields.tsx";
import { formatBytes, formatCount } from "../../ui/format.ts";
import { useUnmountSignal } from "../../ui/listeners.ts";

const MIB = 2 ** 20;
const SIZES = [4096, MIB, 16 * MIB, 64 * MIB];
const DRIVE_FILE_BYTES = 256 * MIB;

type Kind = "object" | "drive" | "net";

const KINDS = [
  ["object", "Objects"],
  ["drive", "Drives"],
  ["net", "Network"],
] as const;
const DURATIONS = [
  ["1s", "1 second"],
  ["5s", "5 seconds"],
  ["30s", "30 seconds"],
] as const;

const TESTS = {
  object: {
    text: "Writes and then reads objects on all nodes, in a bucket that is removed afterwards.",
    titles: ["Operation", ">Throughput", ">Objects", ">Median", ">99 % within"],
    rowsOf: objectRows,
  },
  drive: {
    text: `Writes and reads a file of ${formatBytes(DRIVE_FILE_BYTES)} on every drive. The slowest drive comes first.`,
    titles: ["Drive", ">Write", ">Read"],
    rowsOf: driveRows,
  },
  net: { text: "Sends data between all nodes.", titles: ["Node", ">Sent", ">Received"], rowsOf: networkRows },
} as const;

const hostOf = (endpoint = ""): string => endpoint.replace(/^https?:\/\//, "");

function phaseRow(name: string, { throughputPerSec, objectsPerSec, responseTime }: ObjectSpeed): TableRow {
  const times = [responseTime.p50, responseTime.p99].map((ns) => `${(ns / 1e6).toFixed(1)} ms`);
  return [name, name, formatRate(throughputPerSec), `${formatCount(objectsPerSec)}/s`, ...times];
}

function objectRows(lines: readonly SpeedLine[]): TableRow[] {
  const phases = lines.flatMap(({ PUTStats, GETStats }) => Object.entries({ Write: PUTStats, Read: GETStats }));
  return phases.flatMap(([name, phase]) => (phase === undefined ? [] : [phaseRow(name, phase)]));
}

function driveRows(lines: readonly SpeedLine[]): TableRow[] {
  const drives = lines.flatMap(({ endpoint, drivePerf = [] }) => drivePerf.map((drive) => ({ ...drive, endpoint })));
  drives.sort((a, b) => a.writeThroughput - b.writeThroughput);

  return drives.map(({ endpoint, path, writeThroughput, readThroughput }) => {
    const name = lines.length > 1 ? `${hostOf(endpoint)} ${path}` : path;
    return [name, name, formatRate(writeThroughput), formatRate(readThroughput)];
  });
}

function networkRows(lines: readonly SpeedLine[]): TableRow[] {
  const nodes = lines.flatMap(({ nodeResults = [] }) => nodeResults);
  return nodes.map(({ endpoint, tx, rx }) => [endpoint, hostOf(endpoint), formatRate(tx), formatRate(rx)]);
}

/** Collects the errors of single nodes and drives, which do not fail the test as a whole. */
function errorsOf(lines: readonly SpeedLine[]): string[] {
  const all = lines.flatMap(({ endpoint, string, PUTStats, drivePerf = [], nodeResults = [] }) => [
    [hostOf(endpoint), string],
    ...drivePerf.map(({ path, error }) => [path, error]),
    ...nodeResults.map((node) => [hostOf(node.endpoint), node.error]),
    ...(PUTStats?.servers ?? []).map((node) => [hostOf(node.endpoint), node.err]),
  ]);
  return all.filter(([, error]) => error).map((pair) => pair.join(": "));
}

export function SpeedTestDialog({ isCluster, onClose }: { isCluster: boolean; onClose: () => void }) {
  const [kind, setKind] = useState<Kind>("object");
  const [size, setSize] = useState(String(MIB));
  const [duration, setDuration] = useState<string>("5s");
  const [result, setResult] = useState<{ kind: Kind; lines: SpeedLine[] } | "running" | null>(null);
  const newSignal = useUnmountSignal();

  const run = async () => {
    const signal = newSignal();
    setResult("running");
    const query = { size, duration, concurrent: "16", filesize: String(DRIVE_FILE_BYTES) };
    const lines: SpeedLine[] = [];

    try {
      for await (const line of adminLines("POST", `speedtest/${kind}`, { query, signal })) lines.push(line);
    } finally {
      setResult(lines.length === 0 ? null : { kind, lines });
    }
  };

  const isDone = result !== null && result !== "running";

  return (
    <FormDialog
      name="speed-test"
      large
      staysOpen
      title="Speed test"
      action={isDone ? "Start again" : "Start"}
      isDone={isDone}
      needs="admin:OBDInfo"
      onSubmit={run}
      onClose={onClose}
    >
      <Choice label="What to measure" value={kind} onChange={setKind} options={isCluster ? KINDS : KINDS.slice(0, 2)} />
      <p className="soft">{TESTS[kind].text} Clients are slower while it runs.</p>
      <div className="pair">
        {kind === "object" && (
          <Select
            label="Object size"
            value={size}
            onChange={setSize}
            options={SIZES.map((bytes) => [String(bytes), formatBytes(bytes)])}
          />
        )}
        {kind !== "drive" && <Select label="Duration" value={duration} onChange={setDuration} options={DURATIONS} />}
      </div>
      {result === "running" && (
        <p className="outcome" role="status">
          Measuring. Closing this dialog cancels the test.
        </p>
      )}
      {isDone && <Results kind={result.kind} lines={result.lines} />}
    </FormDialog>
  );
}

function Results({ kind, lines }: { kind: Kind; lines: readonly SpeedLine[] }) {
  return (
    <>
      <Table label="Results" titles={TESTS[kind].titles} rows={TESTS[kind].rowsOf(lines)} />
      {errorsOf(lines).map((text) => (
        <p key={text} className="bad">
          {text}
        </p>
      ))}
    </>
  );
}
