/** What a lifecycle rule does: in words, and in the figures of a dry run on the server. */
import { useEffect, useState } from "react";
import type { LifecycleCounts, Preview as PreviewLine } from "#base/responses/lifecycle.ts";
import { useRights } from "../../api/account.ts";
import { adminLines } from "../../api/admin.ts";
import { background } from "../../api/background.ts";
import { element } from "../../api/xml.ts";
import { Name } from "../../ui/controls.tsx";
import { formatBytes, plural } from "../../ui/format.ts";
import { Failure } from "../../ui/states.tsx";
import { type BucketState, effectText } from "./lifecycle-words.ts";
import { parseRule } from "./lifecycle-xml.ts";
import { RuleScope } from "./rule-list.tsx";

const PREVIEW_DELAY_MS = 400;
const EXAMPLES_SHOWN = 3;

export function RuleSentence({ rule, state }: { rule: Element; state: BucketState }) {
  return (
    <>
      <RuleScope rule={rule} />
      <Name>{`: ${effectText(parseRule(rule), state)}`}</Name>
    </>
  );
}

/** Shows a dry run of a lifecycle rule. `rule` is XML. A person who may not ask for a dry run gets none. */
export function Preview({ bucket, rule }: { bucket: string; rule: string }) {
  return useRights().may("admin:DataUsageInfo") && <DryRun key={rule} bucket={bucket} rule={rule} />;
}

/** Lets the server run the rule without committing. Closing the dialog or typing on cancels the search. */
function DryRun({ bucket, rule }: { bucket: string; rule: string }) {
  const [line, setLine] = useState<Omit<PreviewLine, "atMs">>({ keys: 0 });
  const [error, setError] = useState<unknown>(null);

  useEffect(() => {
    const abort = new AbortController();
    const options = { query: { bucket }, body: element("LifecycleConfiguration", [rule]), signal: abort.signal };

    const run = async () => {
      for await (const next of adminLines("POST", "lifecycle/preview", options)) setLine(next);
    };

    const timer = setTimeout(() => background(run().catch(setError)), PREVIEW_DELAY_MS);
    return () => {
      clearTimeout(timer);
      abort.abort();
    };
  }, [bucket, rule]);

  if (error !== null) return <Failure error={error} />;

  const result = line.rules?.[0];

  return (
    <div className="outcome" role="status">
      {result === undefined
        ? `Checking what this would do today: ${plural(line.keys, "file")} so far`
        : `Today this would ${effectsOf(result) || "change nothing"}.`}
      {result?.examples.slice(0, EXAMPLES_SHOWN).map((key) => (
        <code key={key}>
          <Name>{key}</Name>
        </code>
      ))}
    </div>
  );
}

/**
 * Describes the effects of a dry run, such as "permanently delete 1,204 files or versions (9.80 GiB), abort 2 uploads".
 * Returns "" if there are none.
 */
function effectsOf({ versions, bytes, markersAdded, uploads, transitions, held }: LifecycleCounts): string {
  const removed = plural(versions, "file or version", "files or versions");
  const effects = [
    versions > 0 && `permanently delete ${removed} (${formatBytes(bytes)})`,
    markersAdded > 0 && `mark ${plural(markersAdded, "file")} as deleted`,
    transitions > 0 && `move ${plural(transitions, "file")}`,
    uploads > 0 && `abort ${plural(uploads, "upload")}`,
    held > 0 && `skip ${plural(held, "locked or unreplicated version")}`,
  ];
  return effects.filter(Boolean).join(", ");
}
