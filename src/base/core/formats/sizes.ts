/** Sizes as people write them in settings. */

const SIZE_UNITS: Readonly<Record<string, number>> = {
  "": 1,
  B: 1,
  KB: 1000,
  MB: 1000 ** 2,
  KIB: 1024,
  MIB: 1024 ** 2,
  GB: 1000 ** 3,
  GIB: 1024 ** 3,
  TB: 1000 ** 4,
  TIB: 1024 ** 4,
};

/** Parses a size such as "128KiB", "2G" or "131072" into bytes. Returns null if it is malformed. */
export function sizeOf(text: string): number | null {
  const match = /^(\d{1,15}(?:\.\d{1,6})?)\s*([A-Za-z]*)$/.exec(text);
  if (match === null) return null;

  const name = (match[2] ?? "").toUpperCase();
  const unit = SIZE_UNITS[name] ?? SIZE_UNITS[`${name}B`]; // Kubernetes and MinIO write 512Mi and 2G
  return unit === undefined ? null : Math.floor(Number(match[1]) * unit);
}
