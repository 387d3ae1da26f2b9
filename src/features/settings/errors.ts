/** SettingsError: a setting is invalid, unknown or cannot be changed. The codes are those of the admin API. */
import { OperatingError } from "#base/core/errors.ts";

export type SettingsErrorCode =
  | "InvalidRequest"
  | "XMinioAdminConfigBadJSON"
  | "XMinioAdminConfigEnvOverridden"
  | "XMinioAdminNoSuchConfigTarget"
  | "XMinioConfigError"
  | "XMinioConfigNotFoundError";

export class SettingsError extends OperatingError<SettingsErrorCode> {}
