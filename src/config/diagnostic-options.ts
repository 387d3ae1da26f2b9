/** The options of `sherd status` and `sherd inspect`. */
import { switchRow } from "./import-options.ts";
import { row } from "./option-row.ts";
import { anyText } from "./option-values.ts";

export const DIAGNOSTIC_OPTIONS = {
  watch: switchRow("watch", "for `sherd status`: refresh every two seconds until interrupted"),
  versionId: row({
    flag: "version-id",
    env: "VERSION_ID",
    isOurs: true,
    schema: anyText,
    fallback: "",
    value: "ID",
    help: "for `sherd inspect`: show only this version",
  }),
} as const;
