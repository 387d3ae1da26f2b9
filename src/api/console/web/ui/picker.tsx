/** Chooses several names from a list that may have thousands. */
import { type KeyboardEvent, useState } from "react";
import { BareField, Checkbox } from "./fields.tsx";
import { formatCount, matchesFilter, visibleName } from "./format.ts";

const SHOWN_MAX = 50;

/** Lets the person choose several names. Enter in the filter ticks the exact match, or else the first match. */
export function Picker(props: {
  label: string;
  names: readonly string[];
  chosen: readonly string[];
  onChange: (chosen: string[]) => void;
}) {
  const { label, names, chosen, onChange } = props;
  const [filter, setFilter] = useState("");

  const matching = [...new Set([...names, ...chosen])].filter((name) => matchesFilter(name, filter));
  const shown = matching.filter((name, i) => i < SHOWN_MAX || chosen.includes(name));
  const set = (name: string, isOn: boolean) =>
    onChange([...chosen.filter((other) => other !== name), ...(isOn ? [name] : [])]);

  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "Enter") return;

    event.preventDefault();

    const match = matching.includes(filter) ? filter : matching[0];
    if (filter !== "" && match !== undefined) set(match, true);
    setFilter("");
  };

  return (
    <fieldset className="picker">
      <legend className="label">{label}</legend>
      <BareField
        label={`Filter ${label.toLowerCase()}`}
        placeholder="Filter"
        value={filter}
        onChange={setFilter}
        onKeyDown={onKeyDown}
      />
      <div>
        {shown.map((name) => (
          <Checkbox
            key={name}
            label={visibleName(name)}
            checked={chosen.includes(name)}
            onChange={(isOn) => set(name, isOn)}
          />
        ))}
        {matching.length > shown.length && <p className="quiet">{formatCount(matching.length - shown.length)} more</p>}
        {matching.length === 0 && <p className="quiet">None</p>}
      </div>
    </fieldset>
  );
}
