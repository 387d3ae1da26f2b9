/** The filter of a lifecycle rule: a prefix, tags, and limits of the size. */

import { useState } from "react";
import { tagXml } from "../../api/tags.ts";
import { element } from "../../api/xml.ts";
import { Field } from "../../ui/fields.tsx";
import { bytesOf, type Size, SizeField, sizeOf, sizeProblem } from "../../ui/size-field.tsx";
import { PairFields, type Pairs } from "../objects/pair-fields.tsx";
import type { Filter } from "./lifecycle-words.ts";
import { filterXml } from "./rule-xml.ts";

/** No file has more. */
const TAGS_MAX = 10;

export interface FilterDraft {
  readonly prefix: string;
  readonly tags: Pairs;
  readonly larger: Size;
  readonly smaller: Size;
}

export const NO_FILTER = draftOf({ prefix: "", tags: [], largerThan: null, smallerThan: null });

export function draftOf({ prefix, tags, largerThan, smallerThan }: Filter): FilterDraft {
  return { prefix, tags, larger: sizeOf(largerThan, "MiB"), smaller: sizeOf(smallerThan, "MiB") };
}

/** Returns the Filter element. */
export function draftXml({ prefix, tags, larger, smaller }: FilterDraft): string {
  const conditions = tags.map(tagXml);
  if (larger.text !== "") conditions.push(element("ObjectSizeGreaterThan", String(bytesOf(larger))));
  if (smaller.text !== "") conditions.push(element("ObjectSizeLessThan", String(bytesOf(smaller))));
  return filterXml(prefix, conditions);
}

export function isValidDraft(draft: FilterDraft): boolean {
  const names = new Set(draft.tags.map(([name]) => name));
  const hasValidTags = names.size === draft.tags.length && !names.has("");
  return hasValidTags && largerProblem(draft) === null && smallerProblem(draft) === null;
}

function largerProblem({ larger }: FilterDraft): string | null {
  return sizeProblem(larger, { allowsZero: true });
}

function smallerProblem({ larger, smaller }: FilterDraft): string | null {
  const isEmptyRange = (bytesOf(larger) ?? 0) >= (bytesOf(smaller) ?? Number.POSITIVE_INFINITY);
  return sizeProblem(smaller) ?? (isEmptyRange ? "No file lies between these two sizes." : null);
}

interface Props {
  draft: FilterDraft;
  onChange: (draft: FilterDraft) => void;
}

export function PrefixField({ draft, onChange }: Props) {
  return (
    <Field
      label="Folder or prefix"
      placeholder="tmp/"
      hint="Empty: the whole bucket."
      mono
      autoFocus
      value={draft.prefix}
      onChange={(prefix) => onChange({ ...draft, prefix })}
    />
  );
}

/** The tags and sizes. They are folded away unless the rule has some. */
export function ConditionFields({ draft, onChange }: Props) {
  const [startsOpen] = useState(draft.tags.length > 0 || draft.larger.text !== "" || draft.smaller.text !== "");

  return (
    <details open={startsOpen}>
      <summary className="soft">Only files of some size or with tags</summary>
      <div className="stack folded">
        <div className="pair">
          <SizeField
            label="Larger than"
            problem={largerProblem(draft)}
            value={draft.larger}
            onChange={(larger) => onChange({ ...draft, larger })}
          />
          <SizeField
            label="Smaller than"
            problem={smallerProblem(draft)}
            value={draft.smaller}
            onChange={(smaller) => onChange({ ...draft, smaller })}
          />
        </div>
        <PairFields
          adds="Add tag"
          max={TAGS_MAX}
          problemOf={() => null}
          pairs={draft.tags}
          onChange={(tags) => onChange({ ...draft, tags })}
        />
      </div>
    </details>
  );
}
