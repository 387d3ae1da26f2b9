/** Sizes as people read them. */
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** Returns, for example, "1.5 GiB". */
export function bytesText(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < UNITS.length - 1) {
    value /= 1024;
    unit++;
  }

  return `${value.toFixed(unit === 0 || value >= 100 ? 0 : 1)} ${UNITS[unit]}`;
}
