/** The options of `sherd status`, `sherd clock` and `sherd inspect`. */
import { switchRow } from "./import-options.ts";
import { row } from "./option-row.ts";
import { anyText } from "./option-values.ts";

export const DIAGNOSTIC_OPTIONS = {
  watch: switchRow("watch", "refresh every two seconds until interrupted"),
  accepts: switchRow("accept", "believe the clock, after showing what expires then"),
  versionId: row({
    flag: "version-id",
    env: "VERSION_ID",
    isOurs: true,
    schema: anyText,
    fallback: "",
    value: "ID",
    isForCommand: true,
    help: "show only this version",
  }),
} as const;
