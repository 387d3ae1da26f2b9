/** An erasure set as a band of shards, one for each drive. */
import type { SlotPlace, StatusSummary } from "#base/observe/status/status-summary.ts";
import { formatShare } from "../ui/card.tsx";
import { classes } from "../ui/controls.tsx";
import { useWidth } from "./geometry.ts";

export type SetRow = StatusSummary["sets"][number];
export type TroubledDrive = StatusSummary["drives"][number];

export interface Shard {
  readonly position: number;
  /** Undefined if the drive is healthy. */
  readonly trouble: TroubledDrive | undefined;
  /** The text above the shard. It is left out where it would overlap an earlier one. */
  readonly caption?: string;
  /** The accessible name, and the link. */
  readonly label?: string;
  readonly href?: string;
}

export const DRIVE_STATES = {
  unreachable: ["gone", "Node offline"],
  offline: ["gone", "Offline"],
  failing: ["sick", "I/O errors"],
  full: ["sick", "Full"],
  rebuilding: ["mend", "Being rebuilt"],
  "catching-up": ["mend", "Catching up"],
} as const satisfies Record<TroubledDrive["state"], readonly [className: string, text: string]>;

const CAPTION_PX = 17;
const CHARACTER_PX = 6.4;

/** Returns the drives of a set in their order, with what the summary says about them. */
export function shardsOf({ drives }: StatusSummary, set: SetRow): Shard[] {
  const isAt = (at: SlotPlace | undefined, position: number) =>
    at?.pool === set.pool && at.set === set.set && at.position === position;
  return Array.from({ length: set.drives }, (_, position) => ({
    position,
    trouble: drives.find((drive) => isAt(drive, position) || isAt(drive.alsoAt, position)),
  }));
}

/** Returns how far a drive has been healed, from 0 to 1, or null if that is not known. */
export function healedShare(drive: TroubledDrive | undefined): number | null {
  const { done = 0, total = null } = drive?.progress ?? {};
  return total ? Math.min(1, done / total) : null;
}

/** `seed` chooses the slant of the cuts, which is only decoration. A small band is hidden from screen readers. */
export function Band({ shards, seed, height }: { shards: readonly Shard[]; seed: number; height: number }) {
  const [ref, width] = useWidth();
  const isLarge = height > 20;
  const [top, gap, step] = [isLarge ? CAPTION_PX : 0, isLarge ? 1.6 : 0.9, width / shards.length];
  const slant = Math.min(step / 4, height / 3, 14);
  const cut = (i: number, edge: number) =>
    i * step + (i % shards.length === 0 ? 0 : slant * Math.sin((seed + 1) * 12.9898 * (2 * i + edge) ** 2));
  const outline = (i: number, share = 1) => {
    const at = (n: number) => cut(n, 1) + (cut(n, 0) - cut(n, 1)) * share;
    const [high, low] = [top + height * (1 - share), top + height];
    return `${at(i) + gap},${high} ${at(i + 1) - gap},${high} ${cut(i + 1, 1) - gap},${low} ${cut(i, 1) + gap},${low}`;
  };
  let captionEnd = 0;
  const captions = shards.flatMap(({ position, caption = "" }, i) => {
    const end = cut(i, 0) + caption.length * CHARACTER_PX;
    if (caption === "" || cut(i, 0) < captionEnd || end > width) return [];
    captionEnd = end + 8;
    return (
      <text key={position} x={cut(i, 0) + 2} y={11}>
        {caption}
      </text>
    );
  });
  return (
    <div ref={ref}>
      {/* biome-ignore lint/a11y/noSvgWithoutTitle: each link in it has a name */}
      <svg className="band" viewBox={`0 0 ${width} ${top + height}`} aria-hidden={!isLarge}>
        {captions}
        {shards.map(({ position, trouble, label, href }, i) => {
          const share = healedShare(trouble);
          return (
            <a
              key={position}
              href={href}
              aria-label={label}
              className={classes(trouble && DRIVE_STATES[trouble.state][0])}
            >
              {label && <title>{label}</title>}
              <polygon className="base" points={outline(i)} />
              {share !== null && <polygon className="done" points={outline(i, share)} />}
            </a>
          );
        })}
        {isLarge &&
          step > 34 &&
          shards.map(
            ({ position, trouble }, i) =>
              trouble && (
                <text
                  key={position}
                  className="share"
                  x={(cut(i, 0) + cut(i + 1, 0)) / 2}
                  y={top + 15}
                  textAnchor="middle"
                >
                  {DRIVE_STATES[trouble.state][0] === "mend" ? formatShare(healedShare(trouble) ?? 0) : "!"}
                </text>
              ),
          )}
      </svg>
    </div>
  );
}
