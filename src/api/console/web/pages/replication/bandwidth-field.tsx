/** The bandwidth limit of a replication target or a site. It is typed in MB/s, as for `mc`. */
import { Field } from "../../ui/fields.tsx";

const MEGABYTE = 1_000_000;

/** Formats a limit in MB per second, or as "" for no limit. */
export function bandwidthText(bytesPerSecond = 0): string {
  return bytesPerSecond === 0 ? "" : String(bytesPerSecond / MEGABYTE);
}

/** Returns bytes per second, or 0 for no limit. */
export function bandwidthOf(text: string): number {
  return Math.round(Number(text) * MEGABYTE);
}

export function BandwidthField(props: { value: string; onChange: (text: string) => void; hint: string }) {
  const isValid =
    props.value === "" || (Number.isSafeInteger(bandwidthOf(props.value)) && bandwidthOf(props.value) > 0);

  return (
    <Field
      label="Bandwidth limit in MB/s"
      inputMode="decimal"
      problem={isValid ? null : "Enter a number above 0."}
      {...props}
    />
  );
}
