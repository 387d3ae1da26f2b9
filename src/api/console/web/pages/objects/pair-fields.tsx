/** An editable list of names and values, for tags and metadata. */
import { Plus, X } from "lucide-react";
import { Button } from "../../ui/controls.tsx";
import { Field } from "../../ui/fields.tsx";

export type Pairs = readonly (readonly [name: string, value: string])[];

export function PairFields(props: {
  pairs: Pairs;
  onChange: (pairs: Pairs) => void;
  /** The text of the button that adds a pair. */
  adds: string;
  max?: number;
  /** Returns what is wrong with a name or a value, or null. */
  problemOf: (text: string, part: "name" | "value") => string | null;
  denied?: string;
}) {
  const { pairs, onChange, adds, max = Number.POSITIVE_INFINITY, problemOf, denied } = props;

  return (
    <>
      {pairs.map(([name, value], i) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: the names are being edited
        <div className="tag-row" key={i}>
          <Field
            label="Name"
            value={name}
            onChange={(text) => onChange(pairs.with(i, [text, value]))}
            problem={pairs.findIndex(([other]) => other === name) < i ? "This name is taken." : problemOf(name, "name")}
            required
          />
          <Field
            label="Value"
            value={value}
            onChange={(text) => onChange(pairs.with(i, [name, text]))}
            problem={problemOf(value, "value")}
          />
          <Button kind="plain" icon={X} label={`Remove ${name}`} onClick={() => onChange(pairs.toSpliced(i, 1))} />
        </div>
      ))}
      <div>
        <Button
          small
          icon={Plus}
          denied={denied}
          disabled={pairs.length >= max}
          onClick={() => onChange([...pairs, ["", ""]])}
        >
          {adds}
        </Button>
      </div>
    </>
  );
}
