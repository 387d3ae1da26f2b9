/**
 * The order of sub-folders: a file imports from its own sub-folder and from those that stand before it, types included.
 * "." are the files directly in the folder. docs/internals/layers.md says what each holds.
 */
import { posix } from "node:path";

export const FOLDER_FILES_MAX = 25;

export const LAYERS: Readonly<Record<string, readonly string[]>> = {
  "src/store/storage": ["xl-meta", "drive", "files", "log", "space", "commit", "index", "local", "repair", "slot"],
  "src/store/erasure": [
    ".",
    "set",
    "shards",
    "protocol",
    "read",
    "write",
    "repair",
    "list",
    "layout",
    "uploads",
    "pools",
    "membership",
    "level",
    "move",
  ],
  "src/domain/object": ["context", "coding", "archive", ".", "replica"],
  "src/domain/select": ["values", "syntax", "formats", "parquet", "."],
  "src/api/s3": ["wire", "auth", "call", "rights", "operations", "."],
  "src/app/node": [
    "runtime",
    "readiness",
    "limits",
    "store",
    "banner",
    "facilities",
    "preflight",
    "assembly",
    "diagnostics",
    "takeover",
    "features",
    "ports",
    ".",
    "processes",
  ],
};

/** The layers of `target` that a file at `path` may import from, when `target` is not in one of them; else null. */
export function layersBelow(path: string, target: string): { readonly layer: string; readonly below: string } | null {
  for (const [folder, layers] of Object.entries(LAYERS)) {
    const [from, to] = [path, target].map((file) => layers.indexOf(layerOf(folder, file))) as [number, number];
    if (to > from && from >= 0) {
      return { layer: posix.join(folder, layers[to] as string), below: layers.slice(0, from).join(", ") || "nothing" };
    }
  }
  return null;
}

function layerOf(folder: string, path: string): string {
  if (!path.startsWith(`${folder}/`)) return "";
  const [first = "", ...rest] = path.slice(folder.length + 1).split("/");
  return rest.length === 0 ? "." : first;
}
