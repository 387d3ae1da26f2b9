/**
 * repairText: the report of `sherd drive repair` on one drive, for the terminal. Pure text. Names from the log are
 * quoted.
 */
import { counted } from "#base/core/formats/counted.ts";
import type { LostRecords } from "../log/log-salvage.ts";
import type { RepairReport } from "./repair-log.ts";

const LOST_SHOWN_MAX = 20;

/** Formats a report as lines of text, each ending with a newline. */
export function repairText(report: RepairReport): string {
  const { drive, damage, kept, lost, withoutImage, unreadableBytes, isMixed, movedTo } = report;
  if (damage === null) return `${drive}: the commit log is intact, nothing to repair\n`;

  const missing = lost.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  const keeps = movedTo === null ? "would be kept" : "kept";
  const intact = `${counted(kept, "record is", "records are")} intact`;
  const overwritten = `in ${counted(lost.length, "place")} one server overwrote the other's records`;
  const lines = [
    `${drive}: the commit log is damaged: ${damage}`,
    isMixed
      ? `  ${intact}, not applied yet, and ${keeps}; ${overwritten}`
      : `  ${intact} and ${keeps}, ${counted(missing, "is", "are")} missing`,
    ...lost.slice(0, LOST_SHOWN_MAX).map((hole) => holeText(hole, isMixed)),
  ];

  if (isMixed) lines.push("  objects deleted while both ran may reappear, if the record of the delete is lost");
  if (lost.length > LOST_SHOWN_MAX)
    lines.push(`  and ${counted(lost.length - LOST_SHOWN_MAX, "more hole")}: see the report`);
  if (unreadableBytes > 0) lines.push(`  ${unreadableBytes} bytes cannot be read from the drive: replace it soon`);
  if (withoutImage.length > 0)
    lines.push(
      `  ${counted(withoutImage.length, "record refers", "records refer")} to a damaged or missing xl.meta image`,
    );

  if (movedTo === null) {
    lines.push("  nothing was changed; without --dry-run the log is repaired");
  } else {
    lines.push(`  the damaged log and report.json are in ${movedTo}`);
    lines.push(
      "  a running server brings the drive back online by itself, and rebuilds the drive if the store has parity",
    );
  }

  return `${lines.join("\n")}\n`;
}

function holeText({ first, last, segment, offset, probableKey }: LostRecords, isMixed: boolean): string {
  const records = first === last ? `record ${first}, ` : `records ${first} to ${last}, `;
  const key = probableKey === null ? "" : `, perhaps of ${JSON.stringify(probableKey)}`;
  return `  missing: ${isMixed ? "" : records}segment-${segment} from byte ${offset}${key}`;
}
