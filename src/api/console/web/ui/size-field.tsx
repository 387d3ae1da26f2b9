/** A field for a number of bytes, with a choice of its unit. */
import type { ReactNode } from "react";
import { Field } from "./fields.tsx";

const UNIT_BYTES = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 } as const;
type Unit = keyof typeof UNIT_BYTES;
const UNITS = Object.keys(UNIT_BYTES) as Unit[];

/** A size as it is typed. The text "" means none. */
export interface Size {
  readonly text: string;
  readonly unit: Unit;
}

/** Returns the size in the largest unit that shows it exactly, so that saving it again does not change it. */
export function sizeOf(bytes: number | null, emptyUnit: Unit): Size {
  if (bytes === null) return { text: "", unit: emptyUnit };

  const sizes = UNITS.map((unit) => ({ text: String(Number((bytes / UNIT_BYTES[unit]).toFixed(2))), unit }));
  return sizes.findLast((size) => Number(size.text) >= 1 && bytesOf(size) === bytes) ?? { text: "0", unit: "B" };
}

/** Converts a size to bytes. Returns null for an empty text, and NaN for one that is not a size. */
export function bytesOf({ text, unit }: Size): number | null {
  if (text === "") return null;

  const bytes = Math.round(Number(text) * UNIT_BYTES[unit]);
  return /^[\d.]+$/.test(text) && Number.isSafeInteger(bytes) ? bytes : Number.NaN;
}

/** Returns what is wrong with a size, or null. */
export function sizeProblem(size: Size, { allowsZero = false } = {}): string | null {
  const bytes = bytesOf(size);
  if (Number.isNaN(bytes)) return "Enter a number, such as 1.5.";
  return bytes === 0 && !allowsZero ? "Enter more than 0, or leave it empty." : null;
}

export function SizeField(props: {
  label: string;
  value: Size;
  onChange: (size: Size) => void;
  hint?: ReactNode;
  /** Default: `sizeProblem`. */
  problem?: string | null;
}) {
  const { label, value, onChange, hint, problem = sizeProblem(value) } = props;

  return (
    <Field
      label={label}
      inputMode="decimal"
      hint={hint}
      problem={problem}
      value={value.text}
      onChange={(text) => onChange({ ...value, text: text.trim() })}
    >
      <select
        className="unit"
        aria-label={`${label}: unit`}
        value={value.unit}
        onChange={(event) => onChange({ ...value, unit: event.target.value as Unit })}
      >
        {UNITS.map((unit) => (
          <option key={unit}>{unit}</option>
        ))}
      </select>
    </Field>
  );
}
