/** The command `du`. It reads one listing, and holds only the totals of the folders above the current key. */
import { withVisibleControls } from "#base/core/formats/visible-name.ts";
import { type Call, ClientError } from "../call.ts";
import { hasKeys, isFolder, walk } from "../listing.ts";
import { asAsked, folderPrefix, placeOf } from "../places.ts";
import { sizeText } from "./list.ts";

interface Total {
  /** The folder relative to the operand, with a trailing slash. Empty for the operand itself. */
  readonly folder: string;
  size: number;
  objects: number;
}

export async function diskUsage(call: Call): Promise<void> {
  const depth = call.integer("depth") || (call.has("each-folder") ? Number.POSITIVE_INFINITY : 1);
  await call.forEachOperand((operand) => addUp(call, operand, depth));
}

async function addUp(call: Call, operand: string, depth: number): Promise<void> {
  const place = asAsked(call, placeOf(call, operand));
  const scope = call.has("versions") ? "versions" : "current";

  const isPrefix = place.kind === "remote" && place.key !== "";
  const exists = isPrefix ? await hasKeys(place, folderPrefix(place.key), scope) : await isFolder(place);
  if (!exists) throw new ClientError("there is no such folder");

  const root = folderPrefix(place.kind === "local" ? operand : folderPrefix(place.bucket) + place.key);
  const whole: Total = { folder: "", size: 0, objects: 0 };
  const open = [whole];

  for await (const { key, size, isMarker, problem } of walk(place, "skip", scope)) {
    if (problem !== undefined) await call.leaveOut(key, problem);
    if (problem !== undefined || isMarker === true) continue;

    // The keys of a folder are adjacent in a listing, so a folder is complete at the first key outside of it.
    const innermost = open.findLastIndex(({ folder }) => key.startsWith(folder));
    await printTotals(call, root, open.splice(innermost + 1));

    const segments = key.split("/");
    while (open.length < Math.min(depth, segments.length)) {
      open.push({ folder: `${segments.slice(0, open.length).join("/")}/`, size: 0, objects: 0 });
    }

    for (const total of open) {
      total.size += size;
      total.objects++;
    }
    if (call.showsProgress) call.progress.show({ done: whole.objects, total: null, unit: "objects" });
  }

  await printTotals(call, root, open);
}

/** Prints nested folders, beginning with the innermost. */
async function printTotals(call: Call, root: string, totals: readonly Total[]): Promise<void> {
  const isVersions = call.has("versions");

  for (const { folder, size, objects } of totals.toReversed()) {
    const prefix = (root + folder).slice(0, -1);
    const count = `${objects} ${isVersions ? "version" : "object"}${objects === 1 ? "" : "s"}`;

    // `say` would escape the tabs, at which scripts split the line.
    if (call.has("json")) await call.say([], { prefix, size, objects, isVersions });
    else await call.print([`${sizeText(size)}\t${count}\t${withVisibleControls(prefix)}`]);
  }
}
