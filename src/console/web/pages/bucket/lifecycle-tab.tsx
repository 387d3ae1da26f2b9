/** A bucket's lifecycle rules as sentences, and a form that previews what a rule would remove. */
import { useQuery } from "@tanstack/react-query";
import { CalendarClock, Plus } from "lucide-react";
import { useEffect, useState } from "react";
import { isTurnedOff, useRights } from "../../api/account.ts";
import { admin, adminLines } from "../../api/admin.ts";
import { background } from "../../api/background.ts";
import { childrenOf, element, parseXml, textOf } from "../../api/xml.ts";
import { Card, Facts } from "../../ui/card.tsx";
import { Button, Name, Time } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Field, Select } from "../../ui/fields.tsx";
import { formatBytes, formatCount, formatDuration, plural } from "../../ui/format.ts";
import { Empty, Failure, Loaded } from "../../ui/states.tsx";
import { useTiers } from "../settings/tiers.tsx";
import { changeRule, useSetting, xmlOf } from "./documents.ts";
import { RuleList, RuleScope } from "./rule-list.tsx";
import { changed, prefixOf, setPrefix, setText } from "./rule-xml.ts";

const PREVIEW_DELAY_MS = 400;
const EXAMPLES_SHOWN = 3;

interface Counts {
  readonly versions: number;
  readonly bytes: number;
  readonly markersAdded: number;
  readonly uploads: number;
  readonly transitions: number;
  readonly held: number;
}
type Pass = Counts & { keys: number; startedMs: number; failed: number; failure: string; isDryRun: boolean };
interface Status {
  readonly hasStarted: boolean;
  readonly nextMs: number | null;
  readonly isOverdue: boolean;
  readonly running: Pass | null;
  readonly last: Pass | null;
  readonly failingTransitions: { readonly keys: number; readonly ageMs: number; readonly failure: string } | null;
}

export function LifecycleTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const denied = rights.denied("s3:PutLifecycleConfiguration", bucket);
  const [dialog, open] = useDialog();
  const add = (
    <Button
      kind="primary"
      icon={Plus}
      denied={denied}
      onClick={() => open((close) => <NewRule bucket={bucket} onClose={close} />)}
    >
      Add rule
    </Button>
  );
  return (
    <>
      <Loaded query={useSetting(bucket, "lifecycle")} needs={`s3:GetLifecycleConfiguration on ${bucket}`}>
        {(root) =>
          root === null ? (
            <Empty
              icon={CalendarClock}
              title="Objects stay until they are deleted"
              text="A rule deletes old objects or versions, or moves them to a tier."
            >
              {add}
            </Empty>
          ) : (
            <div className="page tab">
              <Card title="Rules" aside={add}>
                <RuleList
                  {...{ bucket, denied, describe }}
                  setting="lifecycle"
                  rules={childrenOf(root, "Rule")}
                  edit={(rule, close) => <EditRule {...{ bucket, rule }} onClose={close} />}
                  preview={(rule) => <Preview key={rule} {...{ bucket, rule }} />}
                />
              </Card>
              {rights.may("admin:DataUsageInfo") && <Passes bucket={bucket} />}
            </div>
          )
        }
      </Loaded>
      {dialog}
    </>
  );
}

function describe(rule: Element) {
  const when = (action: Element) => {
    const days = ["Days", "NoncurrentDays", "DaysAfterInitiation"].map((name) => textOf(action, name)).join("");
    return days === "" ? `on ${textOf(action, "Date").slice(0, 10)}` : `after ${plural(Number(days), "day")}`;
  };
  const clauseOf = (action: Element): string | undefined => {
    const kept = textOf(action, "NewerNoncurrentVersions") || textOf(action, "MaxNoncurrentVersions");
    const old = kept === "" ? "old versions" : `old versions except the newest ${kept}`;
    const hasTime = /Da(ys|te)/.test([...action.children].map(({ localName }) => localName).join());
    const time = hasTime ? ` ${when(action)}` : "";
    const what = textOf(action, "ExpiredObjectAllVersions") === "true" ? "deleted with all versions" : "deleted";
    return {
      Expiration: hasTime ? `${what}${time}` : "delete markers without versions are removed",
      Transition: `moved to ${textOf(action, "StorageClass")}${time}`,
      NoncurrentVersionExpiration: `${old} are deleted${time}`,
      NoncurrentVersionTransition: `${old} are moved to ${textOf(action, "StorageClass")}${time}`,
      AbortIncompleteMultipartUpload: `unfinished uploads are aborted${time}`,
      DelMarkerExpiration: `all versions of deleted objects are removed${time}`,
    }[action.localName];
  };
  return (
    <>
      <RuleScope rule={rule} />
      <Name>{`: ${[...rule.children].flatMap((one) => clauseOf(one) ?? []).join("; ")}.`}</Name>
    </>
  );
}

/** "delete 1,204 versions (9.80 GiB), abort 2 uploads", or "". */
function effectsOf({ versions, bytes, markersAdded, uploads, transitions, held }: Counts): string {
  const effects = [
    versions > 0 && `permanently delete ${plural(versions, "object")} (${formatBytes(bytes)})`,
    markersAdded > 0 && `mark ${plural(markersAdded, "object")} as deleted`,
    transitions > 0 && `move ${plural(transitions, "object")}`,
    uploads > 0 && `abort ${plural(uploads, "upload")}`,
    held > 0 && `skip ${plural(held, "locked or unreplicated version")}`,
  ];
  return effects.filter(Boolean).join(", ");
}

function PassTag({ status: { running, last, isOverdue, failingTransitions } }: { status: Status }) {
  if (failingTransitions || running?.failed || last?.failed) return <span className="tag red">Failing</span>;
  if (isOverdue) return <span className="tag gold">Overdue</span>;
  return (running ?? last)?.isDryRun ? <span className="tag">Dry run</span> : null;
}

function Passes({ bucket }: { bucket: string }) {
  const query = useQuery({
    queryKey: ["lifecycle", bucket],
    queryFn: () => admin<Status[]>("GET", "lifecycle/status", { query: { bucket } }),
    refetchInterval: 5_000,
  });
  const { hasStarted = true, nextMs = null, running = null, last = null } = query.data?.[0] ?? {};
  const pass = running ?? last;
  const failing = query.data?.[0]?.failingTransitions;
  return (
    <Card title={running ? "Running now" : "Last run"} note={query.data?.[0] && <PassTag status={query.data[0]} />}>
      {query.error && <Failure error={query.error} retry={query.refetch} />}
      {!hasStarted && (
        <p className="mending">These rules were found on the drives. They remove nothing until they start.</p>
      )}
      <Facts
        of={{
          Started: pass ? <Time ms={pass.startedMs} /> : "Not yet",
          "Keys checked": pass && formatCount(pass.keys),
          Deleted: pass && `${plural(pass.versions, "version")}, ${formatBytes(pass.bytes)}`,
          "Marked as deleted": pass && formatCount(pass.markersAdded),
          Failed: pass?.failed ? `${formatCount(pass.failed)}: ${pass.failure}` : null,
          "Not moved": failing
            ? `At least ${plural(failing.keys, "object")}, due for up to ${formatDuration(failing.ageMs)}. ${failing.failure}`
            : null,
          [hasStarted ? "Next run" : "Rules start"]: nextMs !== null && <Time ms={nextMs} />,
        }}
      />
    </Card>
  );
}

/** What a rule does → the names of its action and of its number of days. */
const ACTIONS = {
  "Delete objects": ["Expiration", "Days"],
  "Delete old versions": ["NoncurrentVersionExpiration", "NoncurrentDays"],
  "Abort unfinished uploads": ["AbortIncompleteMultipartUpload", "DaysAfterInitiation"],
} as Record<string, readonly [string, string]>;
const MOVE = "Move objects to ";

function NewRule({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [prefix, setFolder] = useState("");
  const [days, setDays] = useState("");
  const [action, setAction] = useState("Delete objects");
  const tiers = useTiers().data ?? [];
  const [name, daysName] = ACTIONS[action] ?? ["Transition", "Days"];
  const tier = name === "Transition" ? element("StorageClass", action.slice(MOVE.length)) : "";
  const filter = element("Filter", [element("Prefix", prefix)]);
  const rule = element("Rule", [element("Status", "Enabled"), filter, element(name, [element(daysName, days), tier])]);
  const isValid = /^[1-9]\d{0,4}$/.test(days);
  return (
    <FormDialog
      title="Add a lifecycle rule"
      action="Save rule"
      onSubmit={() => changeRule(bucket, "lifecycle", { to: rule })}
      onClose={onClose}
    >
      <PrefixField value={prefix} onChange={setFolder} />
      <div className="pair">
        <Select
          label="Action"
          value={action}
          onChange={setAction}
          options={[...Object.keys(ACTIONS), ...tiers.map((one) => MOVE + one.Name)].map((text) => [text, text])}
        />
        <Field
          label="After days"
          inputMode="numeric"
          required
          value={days}
          onChange={setDays}
          problem={isValid ? null : "Enter a whole number from 1."}
        />
      </div>
      {isValid && <Preview key={rule} bucket={bucket} rule={rule} />}
    </FormDialog>
  );
}

function PrefixField(props: { value: string; onChange: (prefix: string) => void }) {
  return (
    <Field label="Folder or prefix" placeholder="tmp/" hint="Empty: the whole bucket." mono autoFocus {...props} />
  );
}

/** "Action/Number" → the label of its field, and its least value. */
const NUMBERS: Readonly<Record<string, readonly [label: string, min: number]>> = {
  "Expiration/Days": ["Delete objects after days", 1],
  "Transition/Days": ["Move objects after days", 0],
  "NoncurrentVersionExpiration/NoncurrentDays": ["Delete old versions after days", 1],
  "NoncurrentVersionExpiration/NewerNoncurrentVersions": ["Old versions to keep", 1],
  "NoncurrentVersionTransition/NoncurrentDays": ["Move old versions after days", 0],
  "AbortIncompleteMultipartUpload/DaysAfterInitiation": ["Abort uploads after days", 1],
  "DelMarkerExpiration/Days": ["Remove deleted objects after days", 1],
};

/** Returns the numbers of a rule's actions that the form can change, in the order of the document. */
function numbersOf(rule: Element) {
  return [...rule.children].flatMap((action) =>
    [...action.children].flatMap((node) => {
      const [label, min] = NUMBERS[`${action.localName}/${node.localName}`] ?? [];
      const tier = textOf(action, "StorageClass");
      return label === undefined ? [] : [{ node, label: tier ? `${label} (${tier})` : label, min: min ?? 1 }];
    }),
  );
}

function EditRule({ bucket, rule, onClose }: { bucket: string; rule: Element; onClose: () => void }) {
  const [prefix, setFolder] = useState(prefixOf(rule));
  const numbers = numbersOf(rule);
  const [values, setValues] = useState(numbers.map(({ node }) => node.textContent ?? ""));
  const problems = numbers.map(({ node, min }, i) => {
    const value = values[i] ?? "";
    const isValid = value === node.textContent || (/^\d{1,5}$/.test(value) && Number(value) >= min);
    return isValid ? null : `Enter a whole number from ${min}.`;
  });
  const to = changed(rule, (copy) => {
    setPrefix(copy, prefix);
    for (const [i, { node }] of numbersOf(copy).entries()) setText(node, [], values[i] ?? "");
  });
  const submit = () => changeRule(bucket, "lifecycle", { from: xmlOf(rule), to });
  return (
    <FormDialog title="Edit a lifecycle rule" action="Save rule" onSubmit={submit} onClose={onClose}>
      <PrefixField value={prefix} onChange={setFolder} />
      <div className="pair">
        {numbers.map(({ label }, i) => (
          <Field
            key={label}
            label={label}
            inputMode="numeric"
            value={values[i] ?? ""}
            problem={problems[i]}
            onChange={(value) => setValues(values.with(i, value))}
          />
        ))}
      </div>
      {problems.every((problem) => problem === null) && (
        <>
          <p className="soft">{describe(parseXml(to))}</p>
          {!isTurnedOff("admin:DataUsageInfo") && <Preview key={to} bucket={bucket} rule={to} />}
        </>
      )}
    </FormDialog>
  );
}

/** Lets the server run the rule without committing. Closing the dialog or typing on cancels the search. */
function Preview({ bucket, rule }: { bucket: string; rule: string }) {
  type Line = { keys: number; rules?: (Counts & { examples: string[] })[] };
  const [line, setLine] = useState<Line>({ keys: 0 });
  const [error, setError] = useState<unknown>(null);
  useEffect(() => {
    const abort = new AbortController();
    const options = { query: { bucket }, body: element("LifecycleConfiguration", [rule]), signal: abort.signal };
    const run = async () => {
      for await (const next of adminLines<Line>("POST", "lifecycle/preview", options)) setLine(next);
    };
    const timer = setTimeout(() => background(run().catch(setError)), PREVIEW_DELAY_MS);
    return () => {
      clearTimeout(timer);
      abort.abort();
    };
  }, [bucket, rule]);
  if (error !== null) return <Failure error={error} needs="admin:DataUsageInfo for a preview" />;
  const result = line.rules?.[0];
  return (
    <div className="outcome" role="status">
      {result === undefined
        ? `Checking what this would do today: ${plural(line.keys, "key")} so far`
        : `Today this would ${effectsOf(result) || "change nothing"}.`}
      {result?.examples.slice(0, EXAMPLES_SHOWN).map((key) => (
        <code key={key}>
          <Name>{key}</Name>
        </code>
      ))}
    </div>
  );
}
