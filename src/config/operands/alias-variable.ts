/** Reads the variable MC_HOST_ALIAS, which defines an alias of `mc` without a file. */
import type { Environment } from "../environment-files.ts";
import { UsageError } from "../usage-error.ts";

export interface AliasVariable {
  /** Not validated. */
  readonly url: string;
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken: string;
}

/** As `mc` reads it: the keys are not percent-encoded, and the secret may contain `/` and `@`. */
const MC_HOST = /^(https?:\/\/)([^:]*):([^:]*)(?::([\s\S]*))?@([^@]+)$/;

/** Returns null if the variable is not set. Throws UsageError, which does not repeat the value. */
export function aliasInEnvironment(alias: string, env: Environment): AliasVariable | null {
  const variable = `MC_HOST_${alias}`;
  if (!env[variable]) return null;

  const [, scheme, accessKey = "", secretKey = "", sessionToken = "", host] = MC_HOST.exec(env[variable]) ?? [];
  if (host === undefined) {
    throw new UsageError(`${variable} must have the form https://ACCESS_KEY:SECRET_KEY@HOST:PORT`);
  }
  return { url: `${scheme}${host}`, accessKey, secretKey, sessionToken };
}
