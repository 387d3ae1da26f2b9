/** Reads the stored settings from the files on the drives, and reports what startup would do with them. */
import type { ServerOptions } from "#app/config/options.ts";
import { undecodableRefusal, withStoredSettings } from "#app/config/stored-options.ts";
import type { Codec } from "#base/codec/native.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import type { Rng } from "#base/sys/rng.ts";
import { ConfigSeal } from "#domain/iam/config-seal.ts";
import { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import { openKms } from "#domain/kms/open-kms.ts";
import { CONFIG_PATH, storedIn } from "#features/settings/config-store.ts";
import type { Settings } from "#features/settings/setting-effects.ts";
import { peekDocument, type ReadOnlyFiles } from "#store/erasure/read/peek-document.ts";
import { ROOT_ACCESS_NOTE } from "./root-access-note.ts";

interface Deps {
  readonly codec: Codec;
  readonly rng: Rng;
  readonly trust: TrustStore;
  readonly files: ReadOnlyFiles;
  readonly options: ServerOptions;
}

export interface PlannedSettings {
  /** The options with which the server would run. */
  readonly options: ServerOptions;
  readonly notes: readonly string[];
  /** The messages with which startup would fail. */
  readonly refusals: readonly string[];
  /** Whether the settings cannot be decrypted or parsed. */
  readonly isUndecodable: boolean;
}

/** Assesses the settings on `drives`, which are the absolute paths of this machine's drives. Writes nothing. */
export async function planSettings(drives: readonly string[], deps: Deps): Promise<PlannedSettings> {
  const unchanged = { options: deps.options, notes: [], refusals: [], isUndecodable: false };

  let stored: Settings | null;
  try {
    stored = await peekSettings(drives, deps);
  } catch (error) {
    const wereApplied = drives.some((drive) =>
      deps.files.names(`${drive}/.minio.sys/sherd`).includes(ROOT_ACCESS_NOTE),
    );
    const refusal = undecodableRefusal(deps.options, error, wereApplied);
    if (refusal !== null) return { ...unchanged, refusals: [refusal], isUndecodable: true };

    const note = `the server would start without its stored settings, and users may be locked out: ${messageOf(error)}`;
    return { ...unchanged, notes: [note], isUndecodable: true };
  }
  if (stored === null) {
    return { ...unchanged, notes: ["too few drives are here to read the stored settings: startup will check them"] };
  }

  const { options, applied, ignored, refusals } = withStoredSettings(deps.options, stored);
  const notes = ignored.map((setting) => `stored but not applied by sherd: ${setting}`);
  if (applied.length > 0) notes.unshift(`stored settings that sherd applies: ${applied.join(", ")}`);
  return { options, notes, refusals, isUndecodable: false };
}

/**
 * Reads the stored configuration without opening the store. Returns null if the drives have some shards of the
 * document, but not enough.
 */
async function peekSettings(drives: readonly string[], deps: Deps): Promise<Settings | null> {
  const { codec, rng, trust, files, options } = deps;
  const folders = drives.map((drive) => `${drive}/.minio.sys/${CONFIG_PATH}`);

  const document = peekDocument(codec, files, folders);
  if (document === null) return folders.some((folder) => files.names(folder).length > 0) ? null : new Map();

  const { rootUser, rootPassword } = options;
  const kms = await openKms(options, { codec, rng, trust });
  const seal = new ConfigSeal({ codec, rng, kms, envelope: new PasswordEnvelope(codec, rng), rootUser, rootPassword });
  return storedIn(await seal.open(CONFIG_PATH, document));
}
