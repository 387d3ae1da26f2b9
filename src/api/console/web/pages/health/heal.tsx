/** Heals a bucket, a folder or one object by hand, like `mc admin heal --recursive`. */

import { useState } from "react";
import type { HealProgress, HealResult, HealStart } from "#base/responses/servers.ts";
import { admin } from "../../api/admin.ts";
import { background, sleep } from "../../api/background.ts";
import { ApiError } from "../../api/errors.ts";
import { uriEncode } from "../../api/sign.ts";
import { Facts, Table, type TableRow } from "../../ui/card.tsx";
import { Name } from "../../ui/controls.tsx";
import { FormDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field, FieldError } from "../../ui/fields.tsx";
import { formatCount } from "../../ui/format.ts";
import { useUnmountSignal } from "../../ui/listeners.ts";

const POLL_MS = 250;
const FINDINGS_SHOWN = 100;
const DEEP_SCAN = 2;
const PATH_LABEL = "Bucket, folder or object";

interface Tally {
  readonly state: "Running" | "Finished" | "Stopped";
  readonly checked: number;
  readonly healed: number;
  readonly incomplete: number;
  readonly findings: readonly HealResult[];
}

const badIn = ({ drives }: HealResult["before"]): number => drives.filter(({ state }) => state !== "ok").length;
const isIncomplete = (item: HealResult): boolean => item.detail !== "" || badIn(item.after) > 0;

function withItems(tally: Tally, items: readonly HealResult[]): Tally {
  const objects = items.filter(({ type }) => type === "object");
  const damaged = items.filter((item) => item.detail !== "" || (item.type === "object" && badIn(item.before) > 0));
  // An offline drive concerns every object of its set, which would hide the damage of single ones.
  const findings = damaged.filter(
    ({ detail, before }) => detail !== "" || before.drives.some(({ state }) => state !== "ok" && state !== "offline"),
  );

  return {
    ...tally,
    checked: tally.checked + objects.length,
    healed: tally.healed + objects.filter(({ before, after }) => badIn(after) < badIn(before)).length,
    incomplete: tally.incomplete + damaged.filter(isIncomplete).length,
    findings: [...tally.findings, ...findings].slice(0, FINDINGS_SHOWN),
  };
}

/** Describes the result of a heal: "Healed", "1 corrupt, 2 offline", or the server's error. */
function outcomeOf(item: HealResult): string {
  const states = Map.groupBy(
    item.after.drives.filter(({ state }) => state !== "ok"),
    ({ state }) => state,
  );
  return item.detail || [...states].map(([state, { length }]) => `${length} ${state}`).join(", ") || "Healed";
}

/** Shows a refusal of the path beside its field. */
function atPathField(error: unknown): never {
  const isOfPath = error instanceof ApiError && /Bucket|ObjectName/.test(error.code);
  throw isOfPath ? new FieldError(PATH_LABEL, error.message) : error;
}

/** Starts the heal at `path` of the admin API, and reports its tally until it ends. `signal` stops it. */
async function heal(path: string, json: object, signal: AbortSignal, report: (tally: Tally) => void): Promise<void> {
  const { clientToken } = (await admin("POST", path, { json }).catch(atPathField)) as HealStart;
  let sum: Tally = { state: "Running", checked: 0, healed: 0, incomplete: 0, findings: [] };

  try {
    while (!signal.aborted) {
      report(sum);
      const { Summary, Detail, Items } = (await admin("POST", path, { query: { clientToken } })) as HealProgress;
      sum = withItems(sum, Items ?? []);

      if (Summary === "stopped") throw new Error(Detail || "Somebody has stopped this heal.");
      if (Summary === "finished") return report({ ...sum, state: "Finished" });
      if (Items === null) await sleep(POLL_MS);
    }
    background(admin("POST", path, { query: { forceStop: "true" } }));
  } catch (error) {
    report({ ...sum, state: "Stopped" });
    throw error;
  }
}

export function HealDialog({ onClose }: { onClose: () => void }) {
  const [typedPath, setTypedPath] = useState("");
  const [isDeep, setDeep] = useState(true);
  const [dryRun, setDryRun] = useState(false);
  const [tally, setTally] = useState<Tally | null>(null);
  const newSignal = useUnmountSignal();

  const run = async () => {
    const segments = typedPath.replace(/^(s3:\/)?\//, "").split("/");
    const path = `heal/${segments.map(uriEncode).join("/")}` as const;
    const json = { recursive: true, dryRun, scanMode: isDeep ? DEEP_SCAN : 1 };

    setTally(null);
    await heal(path, json, newSignal(), setTally);
  };

  const isDone = tally !== null && tally.state !== "Running";

  return (
    <FormDialog
      name="check-and-heal"
      large
      staysOpen
      title="Check and heal"
      action={isDone ? "Start again" : "Start"}
      isDone={isDone}
      needs="admin:Heal"
      onSubmit={run}
      onClose={onClose}
    >
      <p className="soft">
        The server heals by itself. Use this to verify some objects now. Closing this dialog stops the check.
      </p>
      <Field
        label={PATH_LABEL}
        placeholder="photos/2026/"
        hint="Empty: everything."
        mono
        autoFocus
        value={typedPath}
        onChange={setTypedPath}
      />
      <Checkbox
        label="Read and verify every shard"
        hint="This finds bit rot, and takes longer."
        checked={isDeep}
        onChange={setDeep}
      />
      <Checkbox label="Only report, and change nothing" checked={dryRun} onChange={setDryRun} />
      {tally && <TallyView tally={tally} />}
    </FormDialog>
  );
}

function TallyView({ tally }: { tally: Tally }) {
  const rowOf = (item: HealResult): TableRow => [
    String(item.resultId),
    <Name key="name">{`${item.bucket}/${item.object}`}</Name>,
    <span key="state" className={isIncomplete(item) ? "mending" : undefined}>
      {outcomeOf(item)}
    </span>,
  ];

  return (
    <>
      <div className="outcome">
        <b role="status">{tally.state}</b>
        <Facts
          of={{
            "Versions checked": formatCount(tally.checked),
            Healed: formatCount(tally.healed),
            "Incomplete, or on offline drives": formatCount(tally.incomplete),
          }}
        />
      </div>
      {tally.findings.length > 0 && (
        <Table label="Findings" titles={["Object", "Shards"]} rows={tally.findings.map(rowOf)} />
      )}
    </>
  );
}
