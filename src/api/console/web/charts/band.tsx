/** An erasure set as a band of shards, one for each drive. */
import type { SlotPosition, StatusSummary } from "#base/observe/status/status-summary.ts";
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

/** `kind` is also the class that colours a shard. */
export const DRIVE_STATES = {
  unreachable: { kind: "gone", text: "Node offline" },
  offline: { kind: "gone", text: "Offline" },
  "damaged-log": { kind: "sick", text: "Commit log damaged" },
  failing: { kind: "sick", text: "I/O errors" },
  full: { kind: "sick", text: "Full" },
  rebuilding: { kind: "mend", text: "Being rebuilt" },
  "catching-up": { kind: "mend", text: "Catching up" },
} as const satisfies Record<TroubledDrive["state"], { kind: string; text: string }>;

const CAPTION_PX = 17;
const CHARACTER_PX = 6.4;
/** Narrower shards have no room for a figure. */
const FIGURE_PX = 34;

/** Returns the label of a drive's state. `trouble` is undefined for a healthy drive. */
export function driveStateText(trouble: TroubledDrive | undefined): string {
  return trouble === undefined ? "Healthy" : DRIVE_STATES[trouble.state].text;
}

/** Returns the drives of a set in their order, with what the summary says about them. */
export function shardsOf({ drives }: StatusSummary, set: SetRow): Shard[] {
  const isAt = (at: SlotPosition | undefined, position: number) =>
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

/**
 * Draws a band with one segment for each shard. `seed` chooses the slant of the cuts, which is only decoration. A small
 * band is hidden from screen readers.
 */
export function Band({ shards, seed, height }: { shards: readonly Shard[]; seed: number; height: number }) {
  const [ref, width] = useWidth();
  const isLarge = height > 20;
  const { top, step, topX, outline } = geometryOf({ count: shards.length, seed, width, height, isLarge });

  const shapeOf = ({ position, trouble, label, href }: Shard, i: number) => {
    const share = healedShare(trouble);
    return (
      <a key={position} href={href} aria-label={label} className={classes(trouble && DRIVE_STATES[trouble.state].kind)}>
        {label && <title>{label}</title>}
        <polygon className="base" points={outline(i, 1)} />
        {share !== null && <polygon className="done" points={outline(i, share)} />}
      </a>
    );
  };

  const figureOf = ({ position, trouble }: Shard, i: number) =>
    trouble && (
      <text key={position} className="share" x={(topX(i) + topX(i + 1)) / 2} y={top + 15} textAnchor="middle">
        {DRIVE_STATES[trouble.state].kind === "mend" ? formatShare(healedShare(trouble) ?? 0) : "!"}
      </text>
    );

  return (
    <div ref={ref}>
      {/* biome-ignore lint/a11y/noSvgWithoutTitle: each link in it has a name */}
      <svg className="band" viewBox={`0 0 ${width} ${top + height}`} aria-hidden={!isLarge}>
        {captionsOf(shards, topX, width)}
        {shards.map(shapeOf)}
        {isLarge && step > FIGURE_PX && shards.map(figureOf)}
      </svg>
    </div>
  );
}

/**
 * Computes the shapes of a band's shards. Cut `i` is the slanted left edge of shard `i`. The two ends of the band are
 * upright.
 */
function geometryOf(band: { count: number; seed: number; width: number; height: number; isLarge: boolean }) {
  const { count, seed, width, height, isLarge } = band;
  const top = isLarge ? CAPTION_PX : 0;
  const gap = isLarge ? 1.6 : 0.9;
  const step = width / count;

  const slantMax = Math.min(step / 4, height / 3, 14);
  const noise = (n: number) => Math.sin((seed + 1) * 12.9898 * n ** 2);
  const shifted = (i: number, n: number) => i * step + (i % count === 0 ? 0 : slantMax * noise(n));
  const topX = (i: number) => shifted(i, 2 * i);
  const bottomX = (i: number) => shifted(i, 2 * i + 1);

  /** Returns the corners of shard `i`, filled from the bottom up to `share`. */
  const outline = (i: number, share: number): string => {
    const levelX = (cut: number) => bottomX(cut) + (topX(cut) - bottomX(cut)) * share;
    const levelY = top + height * (1 - share);

    const upper = `${levelX(i) + gap},${levelY} ${levelX(i + 1) - gap},${levelY}`;
    const lower = `${bottomX(i + 1) - gap},${top + height} ${bottomX(i) + gap},${top + height}`;
    return `${upper} ${lower}`;
  };

  return { top, step, topX, outline };
}

function captionsOf(shards: readonly Shard[], topX: (i: number) => number, width: number) {
  let freeFromX = 0;

  return shards.flatMap(({ position, caption = "" }, i) => {
    const endX = topX(i) + caption.length * CHARACTER_PX;
    if (caption === "" || topX(i) < freeFromX || endX > width) return [];

    freeFromX = endX + 8;
    return (
      <text key={position} x={topX(i) + 2} y={11}>
        {caption}
      </text>
    );
  });
}
