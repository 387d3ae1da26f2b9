/**
 * Combines the server's options with the settings in `config/config.json`, for startup and for `sherd plan`. As in
 * MinIO, a flag or variable takes precedence over a stored value. Messages never contain values, which may be secrets.
 */
import { OperatingError } from "#base/core/errors.ts";
import { messageOf } from "#base/core/message-of.ts";
import { type AssessedSetting, assessSettings, type Settings } from "#features/settings/setting-effects.ts";
import { OPTION_ROWS, parseMinioValue, type ServerOptions } from "./options.ts";
import type { StorageClassTexts } from "./storage-class.ts";

export class StoredSettingError extends OperatingError<"ProtectionLost"> {}

export interface StoredOptions {
  /** The given options, with stored values in place of defaults. */
  readonly options: ServerOptions;
  /** The names of the stored settings that `options` contains. */
  readonly applied: string[];
  /** The stored settings without effect, each with the reason. */
  readonly ignored: string[];
  /** Why the server must not start, and how to proceed. Empty if the server may start. */
  readonly refusals: string[];
}

/** Applies the stored settings that have an equivalent option, and reports the other settings that matter. */
export function withStoredSettings(given: ServerOptions, stored: Settings): StoredOptions {
  const result: StoredOptions = { options: { ...given }, applied: [], ignored: [], refusals: [] };

  // By name, `site region` comes after its older form `region name`, and replaces that value.
  const settings = assessSettings(stored).sort((a, b) => (a.name < b.name ? -1 : 1));

  for (const setting of settings) {
    const { subSystem, name, effect } = setting;
    if (effect.kind === "option") applyOption(result, setting, effect.variable);
    if (effect.kind !== "unsupported" && effect.kind !== "protection") continue;

    if (effect.kind === "unsupported" || given.ignoredProtections.includes(subSystem)) {
      result.ignored.push(`${name} (${effect.reason})`);
      continue;
    }

    result.refusals.push(
      `the stored setting ${name} cannot be applied: ${effect.reason}. ` +
        `To start without this protection, add ${subSystem} to the variable SHERD_IGNORE_PROTECTIONS`,
    );
  }
  return result;
}

/**
 * Returns why the server must not start with settings that it cannot decrypt or parse, or null if it may start.
 * `wereApplied` says whether an earlier start has applied the settings, and has therefore checked their protections.
 */
export function undecodableRefusal(given: ServerOptions, cause: unknown, wereApplied: boolean): string | null {
  if (wereApplied || given.acceptKeyLoss || given.givenAs.has("SHERD_API_ROOT_ACCESS")) return null;

  return (
    `the stored settings cannot be read, and they may restrict access (${messageOf(cause)}). ` +
    "Use the MINIO_KMS_… variables and the root credentials that MinIO had. " +
    "To start without the settings, set SHERD_API_ROOT_ACCESS=on"
  );
}

function applyOption(result: StoredOptions, { name, value }: AssessedSetting, variable: string): void {
  if (result.options.givenAs.has(variable)) return;

  const [option, row] = OPTION_ROWS.find(([, { env }]) => `SHERD_${env}` === variable) as (typeof OPTION_ROWS)[number];
  const parsed = parseMinioValue(row, value);

  if (parsed.success) {
    Object.assign(result.options, { [option]: parsed.data });
    result.applied.push(name);
  } else if (option === "corsOrigins") {
    result.refusals.push(`the stored setting ${name} is invalid, and the default allows any origin. Set ${variable}`);
  } else {
    result.ignored.push(`${name} (the value is invalid; set ${variable})`);
  }
}

/**
 * Returns the storage classes that variables set. Only these must fit the drives. A stored class is lowered instead,
 * because changing a stored class needs a running server.
 */
export function givenClassesOf({ givenAs, standardClass, reducedClass }: ServerOptions): StorageClassTexts {
  return {
    standard: givenAs.has("SHERD_STORAGE_CLASS_STANDARD") ? standardClass : "",
    reduced: givenAs.has("SHERD_STORAGE_CLASS_RRS") ? reducedClass : "",
  };
}
