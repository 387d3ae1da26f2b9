/** Applies the stored settings at startup, after the store has opened and before the node is built on the store. */
import type { ServerOptions } from "#app/config/options.ts";
import { StoredSettingError, undecodableRefusal, withStoredSettings } from "#app/config/stored-options.ts";
import { OperatingError } from "#base/core/errors.ts";
import type { Stops } from "#base/core/stops.ts";
import { type Loop, UNTIL_WOKEN } from "#base/observe/loops.ts";
import { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { SealError } from "#domain/iam/password-envelope.ts";
import { KmsError } from "#domain/kms/kms.ts";
import { CONFIG_PATH, type ConfigStore, storedIn } from "#features/settings/config-store.ts";
import { SettingsError } from "#features/settings/errors.ts";
import type { Settings } from "#features/settings/setting-effects.ts";
import type { Facilities } from "../facilities/facilities.ts";
import { isFirstProcess } from "../runtime/runtime.ts";
import { isOfThisNode } from "../store/assemble-store.ts";
import { applyStorageClasses, type OpenedStore } from "../store/open-store.ts";
import { readRootAccess, saveRootAccess } from "./root-access-note.ts";

const RETRY = { firstMs: 1_000, maxMs: 5_000 };

export interface AppliedSettings {
  /** The options with which the node runs. */
  readonly options: ServerOptions;
  /** Resolves if the settings were unreadable at startup, and later turn out to change the options. */
  readonly wantsRestart: Promise<"restart">;
  /** Why the node must not serve. Throw it after the check of the master keys, whose message is more precise. */
  readonly refusal: StoredSettingError | null;
}

/**
 * Reads the stored settings and applies them to the options and the store. Throws StoredSettingError if a protection
 * would be lost.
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
    return await startWithoutSettings(given, facilities, store, error);
  }

  const { options, applied, refusals } = withStoredSettings(given, stored);
  if (refusals.length > 0) throw new StoredSettingError("ProtectionLost", refusals.join("\n"));

  if (applied.length > 0) {
    applyStorageClasses(store, options, log);
    if (isFirstProcess(runtime)) log.info("applied stored settings", { settings: applied.join(", ") });
  }
  return { options, wantsRestart: Promise.withResolvers<"restart">().promise, refusal: null };
}

/** Keeps the drives' note of `api root_access` equal to the stored value, now and after each change. */
export async function followRootAccess(
  given: ServerOptions,
  { stops }: Facilities,
  store: OpenedStore,
  config: ConfigStore,
): Promise<void> {
  if (given.readOnly) return;

  // A variable overrides the stored value only for this run.
  const givenAs = new Map([...given.givenAs].filter(([variable]) => variable !== "SHERD_API_ROOT_ACCESS"));
  const round = async (): Promise<void> => {
    const { options, refusals } = withStoredSettings({ ...given, givenAs, rootAccess: true }, await config.stored());
    if (refusals.length === 0) await saveRootAccess(store.pools.activeSets, options.rootAccess ? "on" : "off");
  };

  const loop = addLoop(round, store, stops);
  config.changes.listen(() => loop.wake());
  await loop.runRound();
}

async function readSettings(
  { rootUser, rootPassword }: ServerOptions,
  { threads, rng, kms, envelope }: Facilities,
  { pools }: OpenedStore,
): Promise<Settings> {
  const seal = new ConfigSeal({ codec: threads.codec, rng, kms, envelope, rootUser, rootPassword });
  return storedIn(await new ConfigDocuments(pools, seal).read(CONFIG_PATH));
}

async function startWithoutSettings(
  given: ServerOptions,
  facilities: Facilities,
  store: OpenedStore,
  cause: Error,
): Promise<AppliedSettings> {
  const { log, stops } = facilities;
  const noted = await readRootAccess(store.pools.activeSets);
  const isSealed = cause instanceof KmsError || cause instanceof SealError;

  const isUndecodable = isSealed || cause instanceof SettingsError;
  const reason = isUndecodable ? undecodableRefusal(given, cause, noted !== null) : null;
  if (reason !== null) {
    const refusal = new StoredSettingError("ProtectionLost", reason);
    return { options: given, wantsRestart: Promise.withResolvers<"restart">().promise, refusal };
  }

  // MinIO may have turned root off without sherd's knowledge, and an outage must not admit the published password.
  // A cluster is exempt from the second case, because its first start often lacks a quorum for a moment.
  const isSingleNode = store.sets.every(({ slots }) => slots.every(isOfThisNode));
  const mayBeOff = isSealed ? !given.acceptKeyLoss : noted === null && isSingleNode;
  const isOff = noted === "off" || (mayBeOff && given.rootIsDefault);

  const locksRoot = isOff && !given.givenAs.has("SHERD_API_ROOT_ACCESS");
  if (locksRoot) {
    const message = `${cause.message}. To sign in as root, set SHERD_API_ROOT_ACCESS=on`;
    log.warn("root refused until the settings are readable", { message });
  }

  const restart = Promise.withResolvers<"restart">();
  const round = async (): Promise<void> => {
    const { applied, refusals } = withStoredSettings(given, await readSettings(given, facilities, store));
    if (!locksRoot && applied.length === 0 && refusals.length === 0) return;

    log.info("restarting to apply stored settings");
    restart.resolve("restart");
  };
  addLoop(round, store, stops).start();

  const options = locksRoot ? { ...given, rootAccess: false } : given;
  return { options, wantsRestart: restart.promise, refusal: null };
}

/** Returns a loop that runs `round` until it succeeds, and again whenever the loop is woken. */
function addLoop(round: () => Promise<void>, { loops }: OpenedStore, stops: Stops): Loop {
  // The takeover notice logs the failure once, and `sherd status` reports a loop that keeps failing.
  const onFailure = (): void => undefined;
  const loop = loops.add({ name: "stored-settings", everyMs: UNTIL_WOKEN, retry: RETRY, round, onFailure });
  stops.add("services", () => loop.stop());
  return loop;
}
