/**
 * Compares the arguments of a start with this node's drives, before anything is written: a changed argument needs
 * `--resize-from`, and a resize must be possible when it begins. `sherd plan` decides with the same functions.
 */

import type { PoolLayout } from "#app/config/endpoints.ts";
import { OPTION_ROWS, type ServerOptions } from "#app/config/options.ts";
import { counted } from "#base/core/formats/counted.ts";
import { shellWord } from "#base/core/formats/shell-word.ts";
import { driveFiles } from "#base/sys/drive-facts.ts";
import { resizeCommand } from "#store/erasure/move/resize-changes.ts";
import { driveOf, freedFlagOf } from "#store/storage/drive/paths.ts";
import { positionOf } from "#store/storage/slot/format.ts";
import { StartError } from "#store/storage/slot/open-pool.ts";
import type { Runtime } from "../runtime/runtime.ts";
import type { LockedDrives } from "../store/open-store.ts";
import { type StoreShape, wantedPools } from "../store/store-shape.ts";
import { askedResizeOf, assessResize, hasBegun } from "./assess-resize.ts";
import {
  type FormattedDrive,
  firstChanged,
  type Inference,
  type OldArguments,
  oldArgumentsOf,
} from "./old-arguments.ts";
import { drivePlacesOf, lastNoteOn, type NodeView, ownDriveAt, surveyDrives } from "./own-drives.ts";

export const GUESS_NOTE =
  "The old argument is a guess from this node's drives. Compare it with the one that the store was started with: " +
  "all nodes must spell it alike";

/**
 * Compares the arguments with this node's drives. Throws StartError if the arguments have changed without a resize, or
 * if the requested resize is not possible.
 */
export async function checkArguments(
  options: ServerOptions,
  endpoints: readonly string[],
  locked: LockedDrives,
  { absolute, clock }: Runtime,
): Promise<void> {
  const { layouts, note, owners, peerNodes, threads } = locked;
  const places = drivePlacesOf(layouts, options.address.port, absolute);
  const isOwnHost = (name: string): boolean => name === "" || peerNodes?.cluster.isSelf(name) === true;

  const own = layouts.flatMap((layout) => layout.endpoints).filter((one) => isOwnHost(places.hostOf(one).name));
  const paths = own.map((endpoint) => driveOf(places.pathOf(endpoint)));
  const drives = await surveyDrives(paths, note, { disk: threads.native, clock, owners });

  const view = { options, absolute, codec: threads.codec, places, isOwnHost, drives };
  const refusal = note === null || note.hasEnded ? whyChanged : whyNoResize;
  const lines = refusal(endpoints, locked, view);
  if (lines !== null) throw new StartError("BadFormat", lines.join("\n"));
}

function whyChanged(endpoints: readonly string[], shape: StoreShape, view: NodeView): string[] | null {
  const changed = changedDrive(shape, view);
  if (changed === null) return whyFreed(view);

  const old = findOldArguments(shape, view);
  return [
    `${mismatchText(changed)}. Nothing was written.`,
    `To serve the store as it is, start with its old arguments${old === null ? "" : `: ${old.words.join(" ")}`}`,
    "To move all objects to the new drives, run this (`sherd plan` with the new arguments shows what it would do):",
    ...resizeLines(view.options.givenFlags, endpoints, old?.words ?? ["OLD-ARGUMENTS"]),
    ...(old?.isGuess === true ? [GUESS_NOTE] : []),
  ];
}

/**
 * Explains a start with the old arguments of a finished resize, for example from a unit file that was rolled back.
 * Returns null in any other situation.
 */
export function whyFreed({ drives }: NodeView): string[] | null {
  const all = [...drives.values()];
  const freed = all.filter(({ isFreed }) => isFreed).map(({ root }) => root.path);
  if (freed.length === 0 || all.some(({ format }) => format !== null)) return null;

  const flags = freed.map((path) => shellWord(freedFlagOf(path)));
  return [
    `a resize has moved the objects of ${freed[0]} to other drives: start with its new arguments. Nothing was written.`,
    `To use the drives for something else, run: rmdir ${flags.join(" ")}`,
  ];
}

function whyNoResize(endpoints: readonly string[], shape: StoreShape, view: NodeView): string[] | null {
  if (hasBegun(shape, view)) return null;

  const { obstacles } = assessResize(askedResizeOf(shape, view));
  if (obstacles.length === 0) return null;
  return [
    "the resize is refused, and nothing was written:",
    ...obstacles.map((obstacle) => `  ${obstacle}`),
    ...correction(endpoints, shape, view),
  ];
}

/** Lines with the right command if the drives show other old arguments than `--resize-from` names. */
export function correction(endpoints: readonly string[], shape: StoreShape, view: NodeView): string[] {
  const old = changedDrive(shape, view) === null ? null : findOldArguments(shape, view);
  if (old === null || old.words.join(" ") === shape.note?.from.join(" ")) return [];

  return [
    `The drives were served as ${old.words.join(" ")}, which makes the command:`,
    ...resizeLines(view.options.givenFlags, endpoints, old.words),
    ...(old.isGuess ? [GUESS_NOTE] : []),
  ];
}

/** A drive that shows that an argument has changed; null = none does. */
export function changedDrive(shape: StoreShape, view: NodeView): FormattedDrive | null {
  return firstChanged(formattedDrives(wantedPools(shape.layouts), view), inferenceOf(shape, view));
}

export function findOldArguments(shape: StoreShape, view: NodeView): OldArguments | null {
  return oldArgumentsOf(formattedDrives(wantedPools(shape.layouts), view), inferenceOf(shape, view));
}

export function mismatchText({ layout, path, format }: FormattedDrive): string {
  const size = format.sets.flat().length;
  if (size === layout.endpoints.length) {
    const position = positionOf(format, format.driveId) + 1;
    return `${layout.argument} has no drive at its position: ${path} is number ${position} of its pool`;
  }

  const named = `${layout.argument} names ${counted(layout.endpoints.length, "drive")}`;
  return `${named}, but ${path} belongs to a pool of ${size}`;
}

/** Two lines: the command with these other flags, and the variable that can replace `--resize-from`. */
export function resizeLines(
  flags: ServerOptions["givenFlags"],
  wanted: readonly string[],
  old: readonly string[],
): string[] {
  const words = OPTION_ROWS.flatMap(([name, { value }]) => {
    const given = flags.get(name);
    if (given === undefined || name === "resizeFrom") return [];
    if (value !== null) return [`--${given.flag}`, given.text];
    return [given.text === "on" ? `--${given.flag}` : `--${given.flag}=${given.text}`];
  });

  return [
    `  ${[resizeCommand(old, wanted), ...words.map(shellWord)].join(" ")}`,
    `In a unit file or a container, set SHERD_RESIZE_FROM to ${old.join(" ")}`,
  ];
}

function formattedDrives(layouts: readonly PoolLayout[], view: NodeView): FormattedDrive[] {
  return layouts.flatMap((pool) => {
    const layout = { ...pool, endpoints: pool.endpoints.map(driveOf) };
    const own = new Set(layout.endpoints.flatMap((endpoint) => ownDriveAt(endpoint, view) ?? []));
    return [...own].flatMap(({ root, slot, format }) =>
      format === null ? [] : [{ layout, path: root.path, slot, format }],
    );
  });
}

function inferenceOf({ layouts }: StoreShape, view: NodeView): Inference {
  const { options, absolute, codec, places, isOwnHost, drives } = view;
  const noted = lastNoteOn([...drives.values()])?.to ?? [];
  const firstHost = places.hostOf(wantedPools(layouts)[0]?.endpoints[0] as string).name;
  return { codec, files: driveFiles, absolute, port: options.address.port, isOwnHost, firstHost, noted };
}
