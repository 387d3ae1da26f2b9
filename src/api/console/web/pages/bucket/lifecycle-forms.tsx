/** The forms that add and edit a lifecycle rule. */
import { useState } from "react";
import { element, parseXml, textOf } from "../../api/xml.ts";
import { FormDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field, Select } from "../../ui/fields.tsx";
import { useTiers } from "../settings/tiers.tsx";
import { changeRule, xmlOf } from "./documents.ts";
import { ConditionFields, draftOf, draftXml, isValidDraft, NO_FILTER, PrefixField } from "./filter-fields.tsx";
import { Preview, RuleSentence } from "./lifecycle-preview.tsx";
import { useBucketState } from "./lifecycle-state.ts";
import { type BucketState, expires, leavesMarkers, suggestsRemoval } from "./lifecycle-words.ts";
import {
  countProblem,
  OLD_VERSION_DAYS,
  parseRule,
  removeOldXml,
  ruleXml,
  withMarkerRemoval,
} from "./lifecycle-xml.ts";
import { changed, replaceChildren, setText } from "./rule-xml.ts";

const DELETE = "Delete files";
const ABORT = "Abort unfinished uploads";
const MOVE = "Move files to ";

/** What a rule does → the XML of that action. Every other choice is a move to a tier. */
const ACTIONS: Readonly<Record<string, (days: string) => string>> = {
  [DELETE]: (days) => element("Expiration", [element("Days", days)]),
  "Remove old versions": removeOldXml,
  [ABORT]: (days) => element("AbortIncompleteMultipartUpload", [element("DaysAfterInitiation", days)]),
};

function actionXml(action: string, days: string): string {
  const tier = action.slice(MOVE.length);
  return ACTIONS[action]?.(days) ?? element("Transition", [element("Days", days), element("StorageClass", tier)]);
}

export function NewRule({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const state = useBucketState(bucket);
  const tiers = useTiers().data ?? [];
  const [draft, setDraft] = useState(NO_FILTER);
  const [action, setAction] = useState(DELETE);
  const [days, setDays] = useState("");
  const [chosenOldDays, setOldDays] = useState<string | null>();

  // An unfinished upload has neither tags nor a size.
  const filter = action === ABORT ? { ...NO_FILTER, prefix: draft.prefix } : draft;
  const plainRule = ruleXml(draftXml(filter), actionXml(action, days));

  const offersOld = action === DELETE && state.versioning !== "never";
  const isSuggested = suggestsRemoval(parseRule(parseXml(plainRule)).filter, Number(OLD_VERSION_DAYS), state);
  const defaultOldDays = isSuggested ? OLD_VERSION_DAYS : null;
  const shownOldDays = chosenOldDays === undefined ? defaultOldDays : chosenOldDays;
  const oldDays = offersOld ? shownOldDays : null;

  const rule = changed(parseXml(plainRule), (copy) => addOldVersionRemoval(copy, oldDays));
  const rules = withMarkerRemoval(rule, state);
  const isValid = isValidDraft(filter) && countProblem(days) === null && isValidOldDays(oldDays);
  const actions = [...Object.keys(ACTIONS), ...tiers.map((one) => MOVE + one.Name)];

  return (
    <FormDialog
      name="add-lifecycle-rule"
      title="Add a lifecycle rule"
      action="Save rule"
      onSubmit={() => changeRule(bucket, "lifecycle", { to: rules.join("") })}
      onClose={onClose}
    >
      <PrefixField draft={draft} onChange={setDraft} />
      <div className="pair">
        <Select label="Action" value={action} onChange={setAction} options={actions.map((text) => [text, text])} />
        <Field
          label="After days"
          inputMode="numeric"
          required
          value={days}
          onChange={setDays}
          problem={countProblem(days)}
        />
      </div>
      {offersOld && <OldVersionFields days={oldDays} onChange={setOldDays} />}
      {action !== ABORT && <ConditionFields draft={draft} onChange={setDraft} />}
      {isValid && <Outcome bucket={bucket} state={state} rules={rules} />}
    </FormDialog>
  );
}

/** "Action/Number" → the label of its field, and its least value. */
const NUMBERS: Readonly<Record<string, readonly [label: string, min: number]>> = {
  "Expiration/Days": ["Delete files after days", 1],
  "Transition/Days": ["Move files after days", 0],
  "NoncurrentVersionExpiration/NoncurrentDays": ["Remove old versions after days", 1],
  "NoncurrentVersionExpiration/NewerNoncurrentVersions": ["Old versions to keep", 1],
  "NoncurrentVersionTransition/NoncurrentDays": ["Move old versions after days", 0],
  "AbortIncompleteMultipartUpload/DaysAfterInitiation": ["Abort uploads after days", 1],
  "DelMarkerExpiration/Days": ["Remove deleted files after days", 1],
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

export function EditRule({ bucket, rule, onClose }: { bucket: string; rule: Element; onClose: () => void }) {
  const state = useBucketState(bucket, rule);
  const before = parseRule(rule);
  const numbers = numbersOf(rule);

  const [draft, setDraft] = useState(draftOf(before.filter));
  const [values, setValues] = useState(numbers.map(({ node }) => node.textContent ?? ""));
  const [oldDays, setOldDays] = useState<string | null>(null);

  const edited = changed(rule, (copy) => {
    for (const [i, { node }] of numbersOf(copy).entries()) setText(node, [], values[i] ?? "");
    addOldVersionRemoval(copy, oldDays);
    if (draftXml(draft) === draftXml(draftOf(before.filter))) return;

    replaceChildren(copy, "Prefix", []);
    replaceChildren(copy, "Filter", [draftXml(draft)]);
  });

  // A rule that was written to leave delete markers goes on doing so.
  const rules: Rules = leavesMarkers(before, state) ? [edited] : withMarkerRemoval(edited, state);

  const problems = numbers.map(({ node, min }, i) =>
    values[i] === node.textContent ? null : countProblem(values[i] ?? "", min),
  );
  const isValid = isValidDraft(draft) && problems.every((problem) => problem === null) && isValidOldDays(oldDays);
  const offersOld = state.versioning !== "never" && expires(before) && before.noncurrent === null;

  return (
    <FormDialog
      name="edit-lifecycle-rule"
      title="Edit a lifecycle rule"
      action="Save rule"
      onSubmit={() => changeRule(bucket, "lifecycle", { from: xmlOf(rule), to: rules.join("") })}
      onClose={onClose}
    >
      <PrefixField draft={draft} onChange={setDraft} />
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
      {offersOld && <OldVersionFields days={oldDays} onChange={setOldDays} />}
      {before.abortDays === null && <ConditionFields draft={draft} onChange={setDraft} />}
      {isValid && <Outcome bucket={bucket} state={state} rules={rules} />}
    </FormDialog>
  );
}

/** Shows the fields for removing old versions. `days` is null if old versions are left alone. */
function OldVersionFields({ days, onChange }: { days: string | null; onChange: (days: string | null) => void }) {
  return (
    <>
      <Checkbox
        label="And remove old versions"
        hint="A deleted or overwritten file stays as an old version. Only removing that frees its space."
        checked={days !== null}
        onChange={(isOn) => onChange(isOn ? OLD_VERSION_DAYS : null)}
      />
      {days !== null && (
        <Field
          label="Remove old versions after days"
          hint="Counted from the deletion or overwrite. Until then, the file can be restored."
          inputMode="numeric"
          required
          problem={countProblem(days)}
          value={days}
          onChange={onChange}
        />
      )}
    </>
  );
}

function isValidOldDays(days: string | null): boolean {
  return days === null || countProblem(days) === null;
}

function addOldVersionRemoval(rule: Element, days: string | null): void {
  if (days !== null) rule.append(parseXml(removeOldXml(days)));
}

type Rules = ReturnType<typeof withMarkerRemoval>;

function Outcome({ bucket, state, rules: [rule, second] }: { bucket: string; state: BucketState; rules: Rules }) {
  const added = second === undefined ? [] : [parseRule(parseXml(second))];

  return (
    <>
      <p className="soft">
        <RuleSentence rule={parseXml(rule)} state={{ ...state, rules: [...state.rules, ...added] }} />
        {second !== undefined && " A second rule is added, which removes leftover delete markers."}
      </p>
      <Preview bucket={bucket} rule={rule} />
    </>
  );
}
