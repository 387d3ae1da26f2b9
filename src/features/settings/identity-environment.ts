/**
 * Checks `MINIO_IDENTITY_…` variables before the server starts. Otherwise a mistyped one would disable a provider or
 * the check of its certificate. Names and values are those of the configuration's sub-systems. Throws
 * IdentitySettingError.
 */
import { OperatingError } from "#base/core/errors.ts";
import { COMMENT_KEY, DEFAULT_TARGET, SUB_SYSTEMS } from "./config-table.ts";
import { variableOf } from "./config-text.ts";

export class IdentitySettingError extends OperatingError<"BadIdentitySetting"> {}

/** Validates `MINIO_IDENTITY_…` variables. Throws IdentitySettingError for an unknown name or a bad value. */
export function validateIdentityEnvironment(environment: ReadonlyMap<string, string>): void {
  for (const [name, value] of environment) {
    const key = keyOf(name);
    if (key === null) fail(`${name} is not a known setting of an identity provider`);

    if (key.fallback === "off" && !/^(?:on|off|true|false)$/.test(value)) fail(`${name}: expected on or off`);
    if (key.name === "config_url" && !/^https?:\/\/[^\s/]/.test(value)) {
      fail(`${name}: expected a URL with http or https`);
    }
  }
}

/** Returns the key that a variable sets, for a provider with or without a name. Null if there is none. */
function keyOf(variable: string): { readonly name: string; readonly fallback: string } | null {
  for (const [subSystem, { keys, hasTargets }] of SUB_SYSTEMS) {
    if (!subSystem.startsWith("identity_")) continue;
    for (const [name, fallback] of [...Object.entries(keys), [COMMENT_KEY, ""] as const]) {
      const plain = variableOf(subSystem, name, DEFAULT_TARGET);
      if (variable === plain || (hasTargets && variable.startsWith(`${plain}_`))) return { name, fallback };
    }
  }
  return null;
}

function fail(why: string): never {
  throw new IdentitySettingError("BadIdentitySetting", why);
}
