/**
 * ConfigStore reads and changes `config/config.json`, MinIO's configuration by sub-system and target, and keeps its
 * history. Environment variables take precedence over it. Throws SettingsError. Source:
 * docs/internals/format.md §7.3.
 */

import { Emitter } from "#base/core/emitter.ts";
import type { Destinations } from "#base/core/formats/destinations.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { isObject } from "#domain/iam/documents.ts";
import { requireDestinations } from "./config-destinations.ts";
import { COMMENT_KEY, DEFAULT_TARGET, isOwnSubSystem, isSecret, SUB_SYSTEMS } from "./config-table.ts";
import {
  type ConfigLine,
  formatLine,
  parseConfigText,
  parseTarget,
  subSystemNamed,
  variableOf,
  withoutSecrets,
} from "./config-text.ts";
import { asSwitch, checkedValue, isValidValue, requireComplete, withPossibleParity } from "./config-values.ts";
import { SettingsError } from "./errors.ts";
import {
  type AssessedSetting,
  assessSettings,
  effectOf,
  type Settings,
  settingsOfVariables,
} from "./setting-effects.ts";

export const CONFIG_PATH = "config/config.json";
const HISTORY = "config/history/";
const HISTORY_SUFFIX = ".kv";
const IS_ENABLED_BY_SETTING = /^(?:notify|audit|logger)_/;
const RESTORE_ID = /^[A-Za-z0-9-]{1,64}$/;

type Stored = Map<string, Map<string, Map<string, string>>>;

export interface ConfigStoreOptions {
  readonly documents: ConfigDocuments;
  readonly rng: Rng;
  /** `MINIO_…` variables that can override keys. */
  readonly environment: ReadonlyMap<string, string>;
  /** The server options that flags or variables set: `SHERD_…` name → the name that was used. Default: none. */
  readonly givenAs?: ReadonlyMap<string, string>;
  /** The highest parity that is possible in any set. */
  readonly parityMax: number;
  /** What targets and providers may name. Default: anything. */
  readonly destinations?: Destinations;
  /** Connects the nodes. */
  readonly register?: {
    listen(reader: (paths: readonly string[] | null) => void): void;
    announce(paths: readonly string[]): Promise<void>;
  };
}

type Values = ReadonlyMap<string, string>;

/** How a line arrives: alone or among others in `set`, or in `import`. */
type Source = "line" | "lines" | "import";

/** Checks the effective values of a target before a change of them is stored. Throws SettingsError. */
export type Validator = (subSystem: string, target: string, values: Values) => Promise<void>;

/** Called inside a change. Throws if the caller is no longer authorized. */
export type Confirm = () => void;

export class ConfigStore {
  /** Emits when any node may have changed the configuration. */
  readonly changes = new Emitter();
  readonly validators: Validator[] = [];
  private readonly ofVariables: Settings;

  constructor(private readonly options: ConfigStoreOptions) {
    this.ofVariables = settingsOfVariables(options.environment);
    options.register?.listen((paths) => {
      if (paths === null || paths.includes(CONFIG_PATH)) this.changes.emit();
    });
  }

  /** Whether the environment sets this variable. */
  isFixed(variable: string): boolean {
    return this.options.environment.has(variable);
  }

  /** Returns the effective values of every target. The default target is always among them. Throws like `stored`. */
  async effective(subSystem: string): Promise<ReadonlyMap<string, ReadonlyMap<string, string>>> {
    return this.effectiveOf(await this.load(), subSystem);
  }

  /** Like `effective`, for several sub-systems with one read. Throws like `stored`. */
  async effectiveOfAll(): Promise<(subSystem: string) => ReadonlyMap<string, Values>> {
    const stored = await this.load();
    return (subSystem) => this.effectiveOf(stored, subSystem);
  }

  /** Like `effectiveOfAll`, as if nothing were stored. For a start while the document cannot be read. */
  effectiveOfEnvironment(): (subSystem: string) => ReadonlyMap<string, Values> {
    return (subSystem) => this.effectiveOf(new Map(), subSystem);
  }

  /**
   * Returns the stored values, without defaults and variables. Throws SettingsError if the document is damaged, and the
   * errors of `ConfigDocuments.read`.
   */
  async stored(): Promise<Settings> {
    return await this.load();
  }

  private effectiveOf(all: Stored, subSystem: string): ReadonlyMap<string, ReadonlyMap<string, string>> {
    const stored = all.get(subSystem) ?? new Map<string, Map<string, string>>();
    const { keys } = subSystemNamed(subSystem);

    const targets = new Set([DEFAULT_TARGET, ...stored.keys(), ...(this.ofVariables.get(subSystem)?.keys() ?? [])]);

    const found = [...targets].map((target): [string, ReadonlyMap<string, string>] => {
      const own = stored.get(target);
      const value = (key: string, fallback: string): string => {
        const text = this.options.environment.get(variableOf(subSystem, key, target)) ?? own?.get(key) ?? fallback;
        return fallback === "on" || fallback === "off" ? asSwitch(text) : text;
      };
      return [target, new Map(Object.entries(keys).map(([key, fallback]) => [key, value(key, fallback)]))];
    });
    return new Map(found);
  }

  /**
   * Returns the lines of a sub-system, or of one target. `which` is `name[:target]`. Variables that override keys
   * precede a line as comments. Secrets are omitted rather than masked, so that setting a line again keeps them. Throws
   * SettingsError for an unknown sub-system or target.
   */
  async text(which: string): Promise<string> {
    const { subSystem, target } = parseTarget(which);
    const isOne = which.includes(":");
    const stored = await this.load();
    const targets = [...this.effectiveOf(stored, subSystem).keys()];

    if (isOne && !targets.includes(target)) {
      throw new SettingsError("XMinioConfigNotFoundError", `no such target '${target}' of '${subSystem}'`);
    }
    return (isOne ? [target] : targets).map((name) => this.lineOf(stored, subSystem, name, isSecret)).join("");
  }

  private lineOf(stored: Stored, subSystem: string, target: string, isOmitted: typeof isSecret): string {
    const { keys } = subSystemNamed(subSystem);
    const own = stored.get(subSystem)?.get(target);
    const comments = Object.keys(keys).flatMap((key) => {
      const variable = variableOf(subSystem, key, target);
      const value = this.options.environment.get(variable);
      return value === undefined || isOmitted(key, value, subSystem) ? [] : [`# ${variable}=${value}\n`];
    });

    const values = new Map(Object.entries(keys).map(([key, fallback]) => [key, own?.get(key) ?? fallback]));
    for (const [key, value] of values) if (isOmitted(key, value, subSystem)) values.delete(key);
    const comment = own?.get(COMMENT_KEY);
    if (comment !== undefined && comment !== "") values.set(COMMENT_KEY, comment);
    return comments.join("") + formatLine(subSystem, target, values);
  }

  /**
   * Returns the lines of all stored targets, with their secrets. Values that `import` refuses become comments. Throws
   * like `stored`.
   */
  async exported(): Promise<string> {
    const stored = await this.load();
    const parts: string[] = [];

    for (const { subSystem, target, key, name, effect } of assessSettings(stored)) {
      if (effect.kind !== "protection") continue;
      parts.push(`# ${name} is left out: ${effect.reason}\n`);
      stored.get(subSystem)?.get(target)?.delete(key);
    }

    for (const name of SUB_SYSTEMS.keys()) {
      const defaults = isOwnSubSystem(name) ? [] : [DEFAULT_TARGET];
      const targets = new Set([...defaults, ...(stored.get(name)?.keys() ?? [])]);
      for (const target of targets) {
        parts.push(...removeInvalid(name, stored.get(name)?.get(target) ?? new Map()));
        parts.push(this.lineOf(stored, name, target, () => false));
      }
    }
    return parts.join("");
  }

  /**
   * Restores an export. Like a takeover, and unlike `set`, an import accepts settings without effect, and targets that
   * are offline or that variables complete. Throws SettingsError for a protection that sherd lacks.
   */
  async import(text: string, confirm: Confirm): Promise<void> {
    const lines = parseConfigText(text);

    await this.change(confirm, (stored) => {
      const valuesOf = ({ subSystem, target }: ConfigLine): Values =>
        this.effectiveOf(stored, subSystem).get(target) ?? new Map();

      for (const line of lines) {
        const before = valuesOf(line);
        this.apply(stored, line, "import");
        if (!Bun.deepEquals(before, valuesOf(line))) this.requireDestinations(valuesOf(line));
      }
    });
  }

  /**
   * Applies lines of configuration. Returns whether all changes take effect without a restart. Throws SettingsError if
   * a line is invalid, or if a target is incomplete, not allowed or fails its test.
   */
  async set(text: string, confirm: Confirm, keepHistory = true): Promise<boolean> {
    const lines = parseConfigText(text);
    const history = `${HISTORY}${this.options.rng.uuid()}${HISTORY_SUFFIX}`;

    await this.change(confirm, async (stored) => {
      const valuesOf = ({ subSystem, target }: ConfigLine): Values =>
        this.effectiveOf(stored, subSystem).get(target) ?? new Map();

      const before = lines.map(valuesOf);
      for (const line of lines) this.apply(stored, line, lines.length > 1 ? "lines" : "line");
      for (const line of lines) requireComplete(line.subSystem, line.target, valuesOf(line));

      // Several lines may repeat unchanged targets, and must not fail because such a target is down.
      const changed = lines.filter((one, i) => lines.length === 1 || !Bun.deepEquals(before[i], valuesOf(one)));
      for (const line of changed) {
        this.requireDestinations(valuesOf(line));
        for (const validate of this.validators) await validate(line.subSystem, line.target, valuesOf(line));
      }

      confirm();
      if (keepHistory) await this.options.documents.write(history, new TextEncoder().encode(text));
    });

    return lines.every(({ subSystem }) => subSystemNamed(subSystem).isDynamic);
  }

  /**
   * Returns the effective values that a target would have with this line, if it were enabled. Stores nothing. Throws
   * SettingsError if the line is invalid, or if the target is unknown, incomplete or not allowed.
   */
  async preview(line: ConfigLine): Promise<Values> {
    const { subSystem, target } = line;
    const stored = await this.load();
    if (line.values.size > 0) this.apply(stored, line, "line");

    const effective = this.effectiveOf(stored, subSystem).get(target);
    if (effective === undefined) {
      throw new SettingsError("XMinioAdminNoSuchConfigTarget", `no such target '${target}' of '${subSystem}'`);
    }

    const values = new Map(effective).set("enable", "on");
    requireComplete(subSystem, target, values);
    this.requireDestinations(values);
    return values;
  }

  private requireDestinations(values: Values): void {
    if (this.options.destinations !== undefined) requireDestinations(this.options.destinations, values);
  }

  private apply(stored: Stored, { subSystem, target, values, keys }: ConfigLine, source: Source): void {
    const [bare] = keys;
    if (bare !== undefined) throw new SettingsError("XMinioConfigError", `key '${bare}', cannot have empty value`);
    if (values.size === 0) throw new SettingsError("XMinioConfigError", `sub-system '${subSystem}' needs keys`);

    const targets = stored.get(subSystem) ?? new Map<string, Map<string, string>>();
    stored.set(subSystem, targets);
    const own = targets.get(target) ?? new Map<string, string>();
    targets.set(target, own);

    const before = assessSettings(stored);
    const defaults = subSystemNamed(subSystem).keys;
    const { parityMax } = this.options;

    for (const [key, given] of values) {
      const mayLower = source === "import" && given !== defaults[key];
      const value = mayLower ? withPossibleParity(subSystem, given, parityMax) : given;
      const checked = checkedValue(subSystem, key, value, parityMax);

      // An export also has the keys that variables override. Restoring or repeating such a key changes nothing.
      const isRestored = source === "import" && !own.has(key);
      const isRepeated = source !== "line" && given === (own.get(key) ?? defaults[key]);
      if (!isRestored && !isRepeated) this.requireFree(subSystem, key, target);
      own.set(key, checked);
    }

    // As in MinIO, setting a target enables it.
    if (IS_ENABLED_BY_SETTING.test(subSystem) && !values.has("enable")) own.set("enable", "on");

    for (const setting of assessSettings(stored)) {
      const isNew = !before.some(({ name, value }) => name === setting.name && value === setting.value);
      if (isNew) requireEffect(setting, source);
    }
  }

  private requireFree(subSystem: string, key: string, target: string): void {
    const effect = effectOf(subSystem, key);
    const ofOption = effect.kind === "option" ? this.options.givenAs?.get(effect.variable) : undefined;
    const variable = variableOf(subSystem, key, target);
    if (ofOption === undefined && !this.isFixed(variable)) return;

    const message = `${ofOption ?? variable} is set in the environment and takes precedence.`;
    throw new SettingsError("XMinioAdminConfigEnvOverridden", message);
  }

  /**
   * Resets keys to their defaults. `text` has lines `name[:target] [key…]`. A target without keys is removed. Returns
   * whether all changes take effect without a restart. Throws SettingsError for an invalid line or an unknown target.
   */
  async reset(text: string, confirm: Confirm): Promise<boolean> {
    const lines = parseConfigText(text);
    await this.change(confirm, (stored) => {
      for (const line of lines) this.resetLine(stored, line);
    });
    return lines.every(({ subSystem }) => subSystemNamed(subSystem).isDynamic);
  }

  private resetLine(stored: Stored, { subSystem, target, keys, values }: ConfigLine): void {
    const own = stored.get(subSystem)?.get(target);
    if (own === undefined && target !== DEFAULT_TARGET) {
      throw new SettingsError("XMinioAdminNoSuchConfigTarget", `no such target '${target}' of '${subSystem}'`);
    }

    const gone = [...keys, ...values.keys()];
    if (gone.length === 0) stored.get(subSystem)?.delete(target);
    for (const key of gone) own?.delete(key);

    const left = this.effectiveOf(stored, subSystem).get(target);
    if (gone.length > 0 && left !== undefined) requireComplete(subSystem, target, left);
  }

  // ---- history

  /**
   * Returns the newest `count` entries, oldest first and without their secrets. `restore` still has those. Throws like
   * `ConfigDocuments.read`.
   */
  async history(count: number): Promise<readonly { restoreId: string; writtenNs: bigint; data: string }[]> {
    const found: { restoreId: string; path: string; writtenNs: bigint }[] = [];
    for (const path of await this.options.documents.list(HISTORY)) {
      if (!path.endsWith(HISTORY_SUFFIX)) continue;
      const writtenNs = await this.options.documents.writtenNs(path);
      if (writtenNs === null) continue;
      found.push({ restoreId: path.slice(HISTORY.length, -HISTORY_SUFFIX.length), path, writtenNs });
    }

    found.sort((a, b) => (a.writtenNs < b.writtenNs ? -1 : 1));
    const entries: { restoreId: string; writtenNs: bigint; data: string }[] = [];
    for (const { restoreId, path, writtenNs } of found.slice(-count)) {
      const bytes = await this.options.documents.read(path);
      if (bytes === null) continue;
      entries.push({ restoreId, writtenNs, data: withoutSecrets(Buffer.from(bytes).toString("utf8")) });
    }
    return entries;
  }

  /** Applies an entry of the history, and removes the entry. Throws like `set`, and SettingsError for an unknown id. */
  async restore(restoreId: string, confirm: Confirm): Promise<void> {
    const bytes = await this.options.documents.read(historyPath(restoreId));
    if (bytes === null) {
      throw new SettingsError("XMinioConfigNotFoundError", `no such entry of the history: ${restoreId}`);
    }

    await this.set(Buffer.from(bytes).toString("utf8"), confirm, false);
    await this.options.documents.remove(historyPath(restoreId));
  }

  /** Removes an entry of the history, or every entry for "all". Throws SettingsError for a malformed id. */
  async clearHistory(restoreId: string): Promise<void> {
    const paths = restoreId === "all" ? await this.options.documents.list(HISTORY) : [historyPath(restoreId)];
    for (const path of paths) await this.options.documents.remove(path);
  }

  // ---- the document

  private async load(): Promise<Stored> {
    return storedIn(await this.options.documents.read(CONFIG_PATH));
  }

  /** Changes the stored configuration and tells the other nodes. `work` may be called several times, and may throw. */
  private async change(confirm: Confirm, work: (stored: Stored) => Promise<void> | void): Promise<void> {
    await this.options.documents.change(CONFIG_PATH, async (bytes) => {
      confirm();
      const stored = storedIn(bytes);
      await work(stored);
      return encoded(stored);
    });

    this.changes.emit();
    await this.options.register?.announce([CONFIG_PATH]);
  }
}

function requireEffect({ subSystem, key, effect }: AssessedSetting, source: Source): void {
  if (effect.kind === "protection" || (effect.kind === "unsupported" && source !== "import")) {
    throw new SettingsError("XMinioConfigError", `${subSystem}: '${key}' would have no effect: ${effect.reason}`);
  }
}

/** Removes the values that MinIO has accepted and sherd would refuse. Returns a comment line for each value. */
function removeInvalid(subSystem: string, values: Map<string, string>): string[] {
  const invalid = [...values].filter(([key, value]) => !isValidValue(subSystem, key, value));
  for (const [key] of invalid) values.delete(key);
  return invalid.map(([key]) => `# ${subSystem} ${key} is left out: the stored value is invalid\n`);
}

/** Parses the decrypted `config/config.json`. Null stands for no document. Throws SettingsError if it is damaged. */
export function storedIn(bytes: Uint8Array | null): Stored {
  const stored: Stored = new Map();
  if (bytes === null) return stored;

  const document = parsedDocument(bytes);
  for (const [subSystem, targets] of Object.entries(isObject(document) ? document : {})) {
    const known = new Map<string, Map<string, string>>();
    for (const [target, pairs] of Object.entries(isObject(targets) ? targets : {})) known.set(target, valuesIn(pairs));
    stored.set(subSystem, known); // unknown ones, too: a newer MinIO may have written them
  }
  return stored;
}

/** Reads a list of `{key, value}`. */
function valuesIn(pairs: unknown): Map<string, string> {
  const objects = (Array.isArray(pairs) ? pairs : []).filter(isObject);
  return new Map(objects.map((pair) => [String(pair["key"]), String(pair["value"] ?? "")]));
}

function encoded(stored: Stored): Uint8Array {
  const pairsOf = (values: Values) => [...values].map(([key, value]) => ({ key, value }));
  const targetsOf = (targets: ReadonlyMap<string, Values>) =>
    Object.fromEntries([...targets].map(([target, values]) => [target, pairsOf(values)]));

  const document = Object.fromEntries([...stored].map(([subSystem, targets]) => [subSystem, targetsOf(targets)]));
  return new TextEncoder().encode(JSON.stringify(document));
}

/** Parses the stored configuration. Throws SettingsError if the document is damaged, so that it is not overwritten. */
function parsedDocument(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes).toString("utf8"));
  } catch (cause) {
    throw new SettingsError(
      "XMinioConfigError",
      `${CONFIG_PATH} on the drives is damaged: it is not JSON`,
      {},
      { cause },
    );
  }
}

function historyPath(restoreId: string): string {
  if (!RESTORE_ID.test(restoreId)) throw new SettingsError("InvalidRequest", "The id of the history entry is invalid.");
  return `${HISTORY}${restoreId}${HISTORY_SUFFIX}`;
}
