/** The icon of a folder, or of a file by its kind. */

import { Folder } from "lucide-react";
import type { Entry } from "../../api/objects.ts";
import { Icon } from "../../ui/controls.tsx";
import { FILE_ICONS, fileKindOf } from "./file-kinds.ts";

export function EntryIcon({ entry: { kind, key } }: { entry: Entry }) {
  return kind === "folder" ? <Icon of={Folder} className="folder" /> : <Icon of={FILE_ICONS[fileKindOf(key)]} />;
}
