/** Applies the stored settings at startup, after the store has opened and before the node is built on the store. */
import type { ServerOptions } from "#app/config/options.ts";
import { StoredSettingError, withStoredSettings } from "#app/config/stored-options.ts";
import { OperatingError } from "#base/core/errors.ts";
import { UNTIL_WOKEN } from "#base/observe/loops.ts";
import { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { SealError } from "#domain/iam/password-envelope.ts";
import { KmsError } from "#domain/kms/kms.ts";
import { CONFIG_PATH, storedIn } from "#features/settings/config-store.ts";
import type { Settings } from "#features/settings/setting-effects.ts";
import type { Facilities } from "../facilities/facilities.ts";
import { isFirstProcess } from "../runtime/runtime.ts";
import { applyStorageClasses, type OpenedStore } from "../store/open-store.ts";

const RETRY = { firstMs: 1_000, maxMs: 5_000 };

export interface AppliedSettings {
  /** The options with which the node runs. */
  readonly options: ServerOptions;
  /** Resolves if the settings were unreadable at startup, and later turn out to change the options. */
  readonly wantsRestart: Promise<"restart">;
}

/**
 * Reads the stored settings and applies them to the options and the store. Throws StoredSettingError if a protection
 * would be lost. Unreadable settings do not prevent startup, because root must be able to recover such a store.
 */
export async function applyStoredSettings(
  given: ServerOptions,
  facilities: Facilities,
  store: OpenedStore,
): Promise<AppliedSettings> {
  const { log, runtime } = facilities;

  let stored: Settings;
  try {
    stored = await readSettings(given, facilities, store);
  } catch (error) {
    if (!(error instanceof OperatingError)) throw error;
    return startWithoutSettings(given, facilities, store, error);
  }

  const { options, applied, refusals } = withStoredSettings(given, stored);
  if (refusals.length > 0) throw new StoredSettingError("ProtectionLost", refusals.join("\n"));

  if (applied.length > 0) {
    applyStorageClasses(store, options, log);
    if (isFirstProcess(runtime)) log.info("applied stored settings", { settings: applied.join(", ") });
  }
  return { options, wantsRestart: Promise.withResolvers<"restart">().promise };
}

async function readSettings(
  { rootUser, rootPassword }: ServerOptions,
  { threads, rng, kms, envelope }: Facilities,
  { pools }: OpenedStore,
): Promise<Settings> {
  const seal = new ConfigSeal({ codec: threads.codec, rng, kms, envelope, rootUser, rootPassword });
  return storedIn(await new ConfigDocuments(pools, seal).read(CONFIG_PATH));
}

function startWithoutSettings(
  given: ServerOptions,
  facilities: Facilities,
  store: OpenedStore,
  cause: Error,
): AppliedSettings {
  const { log, stops } = facilities;

  // Sealed settings may contain `root_access=off`, and a KMS outage must not admit the published password.
  const isSealed = (cause instanceof KmsError || cause instanceof SealError) && !given.acceptKeyLoss;
  const locksRoot = isSealed && given.rootIsDefault && !given.givenAs.has("SHERD_API_ROOT_ACCESS");
  if (locksRoot) {
    const message = `${cause.message}. To sign in as root, set root credentials or SHERD_API_ROOT_ACCESS=on`;
    log.warn("default credentials refused", { message });
  }

  const restart = Promise.withResolvers<"restart">();
  const round = async (): Promise<void> => {
    const { applied, refusals } = withStoredSettings(given, await readSettings(given, facilities, store));
    if (!locksRoot && applied.length === 0 && refusals.length === 0) return;

    log.info("restarting to apply stored settings");
    restart.resolve("restart");
  };

  // The takeover notice logs the failure once, and `sherd status` reports a loop that keeps failing.
  const onFailure = (): void => undefined;
  const loop = store.loops.add({ name: "stored-settings", everyMs: UNTIL_WOKEN, retry: RETRY, round, onFailure });
  loop.start();
  stops.add("services", () => loop.stop());

  return { options: locksRoot ? { ...given, rootAccess: false } : given, wantsRestart: restart.promise };
}
