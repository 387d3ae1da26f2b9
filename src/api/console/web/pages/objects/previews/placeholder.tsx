/** What stands in the place of a preview while it loads, or if there is none. */
import type { ReactNode } from "react";
import { Icon } from "../../../ui/controls.tsx";
import { FILE_ICONS, type FileKind } from "../file-kinds.ts";

export function Placeholder({ kind, children }: { kind: FileKind; children?: ReactNode }) {
  return (
    <div className="preview none">
      <Icon of={FILE_ICONS[kind]} />
      {children}
    </div>
  );
}
