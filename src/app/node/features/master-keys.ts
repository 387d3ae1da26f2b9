/**
 * Keeps the built-in KMS's keys and the drives in step (docs/features/encryption.md). The drives have a check value for
 * each key name, so that a start with another key is refused. While several keys are given, what the server has sealed
 * for itself moves to the first one. A start without a key that the store still needs is reported.
 */
import { OperatingError } from "#base/core/errors.ts";
import { messageOf } from "#base/core/message-of.ts";
import { nullIfUnavailable } from "#base/core/quorum-error.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import { FORMAT_PATH } from "#domain/iam/iam-state.ts";
import { type Kms, KmsError } from "#domain/kms/kms.ts";
import { masterKeyOf } from "#domain/kms/sealed-document.ts";
import { keyMetadataDocument, sealTargets } from "#domain/object/coding/sealed-targets.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { type KeyBinding, masterKeyIn, openObjectKey } from "#domain/object/context/object-key.ts";
import { storedTargetsOf } from "#features/replication/stored-targets.ts";
import { CONFIG_PLACE, readTiers } from "#features/tiers/tier-config.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { isFirstProcess } from "../runtime/runtime.ts";
import { DroppedKeys, RESTORE_KEY } from "./dropped-keys.ts";
import { changeKeyRecord, type KeyRecord, keyRecordsOf } from "./key-records.ts";
import type { KeyRotation } from "./key-rotation.ts";
import { sealedDocuments, unreadableSettings } from "./key-scan.ts";

const CONTEXT = new Map([["sherd", "check value"]]);
/** MinIO seals these at its first start with a KMS, so they stand in for a check value. */
const WITNESSES = ["config/config.json", FORMAT_PATH];
const SAMPLE = { buckets: 50, keys: 10, ms: 5_000 };
const FIRST_KEYS = {
  prefix: "",
  delimiter: "",
  after: "",
  inclusive: false,
  limit: SAMPLE.keys,
  allVersions: false,
};
const RETRY = { firstMs: 1_000, maxMs: 60_000 };
/** Each retry reads the metadata of the whole store. */
const SCAN_RETRY = { firstMs: 1_000, maxMs: 3_600_000 };
/** How long the startup waits for the verdict on dropped keys. A larger store is scanned while it serves. */
const SCAN_WAIT_MS = 5_000;

export class MasterKeys {
  /** Why the keys have not been compared with the drives; null = they have. */
  private unchecked: string | null = null;
  private isMoving = false;
  private readonly dropped: DroppedKeys;
  /** The names of the master keys on the documents and objects that were sampled. */
  private readonly sampledNames = new Set<string>();

  private constructor(
    private readonly node: BuiltNode,
    private readonly kms: Kms | null,
    /** Of the built-in KMS. A server guards its own keys, and is not contacted at the start. */
    private readonly names: readonly string[],
  ) {
    this.dropped = new DroppedKeys(node);
  }

  /**
   * Checks the configured master keys against the drives. Call it before anything is sealed. Throws KmsError if a key
   * is not the one that the drives know.
   */
  static async open(node: BuiltNode): Promise<MasterKeys> {
    const { kms } = node.objects.transforms;
    const keys = new MasterKeys(node, kms, kms?.kind === "builtin" ? await kms.listKeys("") : []);

    await keys.check().catch(nullIfUnavailable);
    if (keys.dropped.isPending) await keys.checkDroppedBriefly();
    if (node.facilities.kms !== null) node.facilities.kms.missingKey = null;
    return keys;
  }

  /** Finishes in the background: a check that lacked a quorum, the scan for dropped keys, and the move of settings. */
  start(rotation: KeyRotation): void {
    const { loops, stops, facilities, options } = this.node;
    if (this.names.length === 0 && !this.dropped.isPending) return;

    const once = { name: "master-keys", everyMs: UNTIL_WOKEN, hasLongRounds: true };
    const scanning = loops.add({ ...once, retry: SCAN_RETRY, round: (signal) => this.dropped.check(signal) });

    this.isMoving = this.names.length > 1 && !options.readOnly && isFirstProcess(facilities.runtime);
    const round = async (signal: AbortSignal): Promise<void> => {
      if (this.unchecked !== null) {
        await this.check();
        scanning.wake();
      }
      if (this.isMoving) await rotation.moveSettings(this.names, signal);
      this.isMoving = false;
    };

    for (const loop of [scanning, loops.add({ ...once, retry: RETRY, round })]) {
      this.node.serving.listen(() => loop.start());
      stops.add("jobs", () => loop.stop());
    }
  }

  findings(): Finding[] {
    if (this.unchecked !== null) {
      const text = `The master key has not been checked against the drives: ${this.unchecked}`;
      return [{ state: "degraded", headline: "The master key may be wrong.", text, action: "The check is retried." }];
    }

    const ofDropped = this.dropped.findings();
    if (ofDropped.length > 0) return ofDropped;

    const missing = this.names.length > 0 ? (this.node.facilities.kms?.missingKey ?? null) : null;
    if (missing !== null) {
      const text = `A read has needed the master key ${missing}, which this server was not given.`;
      return [{ state: "degraded", headline: "Some encrypted data cannot be read.", text, action: RESTORE_KEY }];
    }
    if (!this.isMoving) return [];

    const text = `Users and settings are still being moved to the master key ${this.kms?.defaultKeyId}.`;
    return [{ state: "safe", headline: text, text, action: "Keep the other keys until this has ended." }];
  }

  private async checkDroppedBriefly(): Promise<void> {
    const abort = new AbortController();
    await withTimeout(this.node.clock, SCAN_WAIT_MS, this.dropped.check(abort.signal)).catch(nullIfUnreadable);
    abort.abort();

    this.dropped.warnOfPending();
  }

  private async check(): Promise<void> {
    try {
      await this.checkRecords();
      this.unchecked = null;
    } catch (error) {
      if (this.names.length > 0) this.unchecked = messageOf(error);
      throw error;
    }
  }

  private async checkRecords(): Promise<void> {
    const { pools, options } = this.node;
    const known = (await keyRecordsOf(pools).read())?.keys ?? [];
    const records = this.names.length === 0 ? known : await this.compareAndRecord(known, options.acceptKeyLoss);

    if (options.acceptKeyLoss) await this.acceptLoss();
    else this.dropped.expect(records.filter(({ name }) => !this.names.includes(name)));
  }

  /** Gives up the keys that this start lacks. */
  private async acceptLoss(): Promise<void> {
    if (this.node.options.readOnly) return;

    await this.setAside();
    await keyRecordsOf(this.node.pools).change((stored) => ({
      keys: (stored?.keys ?? []).filter(({ name }) => this.names.includes(name)),
    }));
  }

  /** Checks the given keys against the `known` records, and records new keys. Returns all records. */
  private async compareAndRecord(known: KeyRecord[], acceptsLoss: boolean): Promise<KeyRecord[]> {
    const kms = this.kms as Kms;

    const mayBeForeign = acceptsLoss || known.length === 0;
    if (!mayBeForeign && !known.some(({ name }) => this.names.includes(name))) throw foreignKeys(known);

    const fresh: KeyRecord[] = [];
    for (const name of this.names) {
      const stored = known.find((one) => one.name === name && one.check !== "");
      const isRight = stored === undefined ? await this.suitsWitnesses(name) : await opens(kms, stored);
      if (!isRight && !acceptsLoss) throw otherKey(name);
      if (!isRight || stored === undefined) fresh.push(await checkOf(kms, name));
    }

    // MinIO keeps no records, so only its data can show that it had another key.
    const inherited = known.length === 0 ? this.sampledNames.difference(new Set(this.names)) : [];
    for (const name of inherited) fresh.push({ name, check: "" });
    if (this.node.options.readOnly) return [...known, ...fresh];

    await this.reinstate(known);
    return fresh.length === 0 ? known : await this.record(fresh, known);
  }

  /**
   * Clears the retired or dropped mark of keys that are in use again. A key that is given again can get new data, so
   * earlier scans no longer count.
   */
  private async reinstate(known: readonly KeyRecord[]): Promise<void> {
    for (const { name, isRetired, droppedBy } of known) {
      const isBack = droppedBy !== undefined && this.names.includes(name);
      const isDefaultAgain = isRetired === true && name === this.kms?.defaultKeyId;
      if (isBack || isDefaultAgain) await changeKeyRecord(this.node.pools, name, ({ check }) => ({ name, check }));
    }
  }

  /** Stores `fresh` records in place of the `known` records with the same names. Returns all records. */
  private async record(fresh: readonly KeyRecord[], known: readonly KeyRecord[]): Promise<KeyRecord[]> {
    const document = keyRecordsOf(this.node.pools);

    const isOutdated = (one: KeyRecord): boolean =>
      fresh.some(({ name }) => name === one.name) && known.some(({ check }) => check === one.check);
    await document.change((current) => {
      const kept = (current?.keys ?? []).filter((one) => !isOutdated(one));
      return { keys: [...kept, ...fresh.filter(({ name }) => !kept.some((one) => one.name === name))] };
    });

    // Another node may have recorded its key first.
    const records = (await document.read())?.keys ?? [];
    for (const stored of records) {
      const isComparable = this.names.includes(stored.name) && stored.check !== "";
      if (isComparable && !(await opens(this.kms as Kms, stored))) throw otherKey(stored.name);
    }
    return records;
  }

  private async suitsWitnesses(name: string): Promise<boolean> {
    for (const path of WITNESSES) {
      const stored = await this.node.pools.readDocument(path);
      const keyName = stored === null ? null : masterKeyOf(stored);
      if (keyName !== null) this.sampledNames.add(keyName);
      if (keyName === name) return await this.canOpen(path);
    }
    return await this.suitsObjects(name);
  }

  /**
   * Tries a master key on a sample of objects, and returns false if it opens none of those that name it. A MinIO that
   * got its key later has sealed only objects with the key. The sample is what can be read in SAMPLE.ms: without an
   * index, the first page of a large bucket may take minutes.
   */
  private async suitsObjects(name: string): Promise<boolean> {
    const abort = new AbortController();
    let isRight = true;

    const sample = async (): Promise<void> => {
      for await (const place of this.firstKeys(abort.signal)) {
        const isOpened = await this.opensObject(name, place);
        isRight = isOpened ?? isRight;
        if (isOpened === true) return;
      }
    };

    await withTimeout(this.node.clock, SAMPLE.ms, sample());
    abort.abort();
    return isRight;
  }

  private async *firstKeys(signal: AbortSignal): AsyncGenerator<KeyBinding> {
    const { pools } = this.node;
    for (const { name: bucket } of (await pools.listBuckets()).slice(0, SAMPLE.buckets)) {
      const page = await pools.list({ ...FIRST_KEYS, bucket, signal }).catch(nullIfUnreadable);
      signal.throwIfAborted();
      for (const { key } of page?.entries ?? []) yield { bucket, key };
    }
  }

  /**
   * Returns whether the named master key decrypts an object's key, or null if the object is unreadable or does not use
   * that master key.
   */
  private async opensObject(name: string, place: KeyBinding): Promise<boolean | null> {
    const { pools, objects } = this.node;
    const metaSys = (await pools.readVersion(place.bucket, place.key).catch(nullIfUnreadable))?.metaSys;
    if (metaSys === undefined) return null;

    const keyName = masterKeyIn(metaSys);
    if (keyName !== null) this.sampledNames.add(keyName);
    if (keyName !== name) return null;

    return await isUnsealed(openObjectKey(objects.transforms, place, metaSys, null).then((key) => key.fill(0)));
  }

  /** Returns whether this server has the master key that the document needs, if it needs any. */
  private async canOpen(path: string): Promise<boolean> {
    try {
      await this.node.documents.read(path);
      return true;
    } catch (error) {
      if (error instanceof KmsError && (error.code === "CannotDecrypt" || error.code === "KeyNotFound")) return false;
      throw error;
    }
  }

  /** Moves the documents of a lost key out of the way. They stay on the drives, in case the key is found. */
  private async setAside(): Promise<void> {
    const { log, clock } = this.node;
    if (this.kms === null) throw new KmsError("NotSupported", "--accept-key-loss needs the new master key.");

    const folder = `sherd-lost-key/${new Date(clock.nowMs()).toISOString().replaceAll(":", "-")}`;
    let documents = 0;
    for await (const { path, stored } of sealedDocuments(this.node.pools)) {
      if (await this.canOpen(path)) continue;
      await this.moveAside(folder, path, stored);
      documents++;
    }

    documents += await this.setTiersAside(folder);
    documents += await this.setTargetsAside(folder);
    if (documents > 0)
      log.warn("unreadable users and settings set aside", { documents, folder: `.minio.sys/${folder}` });
  }

  /** Returns the number of documents. The tiers are sealed like an object, so their key is in its metadata. */
  private async setTiersAside(folder: string): Promise<number> {
    const { pools, objects } = this.node;
    const { bucket, key: path } = CONFIG_PLACE;

    const version = await pools.readVersion(bucket, path);
    const stored = await pools.readDocument(path);
    if (version === null || stored === null || (await isUnsealed(readTiers(objects)))) return 0;

    await pools.writeDocument(`${folder}/${path}.meta`, keyMetadataDocument(version.metaSys));
    await this.moveAside(folder, path, stored);
    return 1;
  }

  /** Returns the number of buckets. */
  private async setTargetsAside(folder: string): Promise<number> {
    const { pools, objects } = this.node;
    let buckets = 0;

    for await (const { name, settings } of objects.buckets.list()) {
      if (settings === null) throw unreadableSettings(name);
      if (await isUnsealed(storedTargetsOf(objects, settings))) continue;

      const { targets, targetsMeta } = settings.metadata.documents;
      await pools.writeDocument(`${folder}/buckets/${name}/bucket-targets.json`, targets);
      await pools.writeDocument(`${folder}/buckets/${name}/bucket-targets.json.meta`, targetsMeta);

      await objects.buckets.changeDocuments(settings, async ({ metadata }) => {
        const isSame = Buffer.compare(metadata.documents.targets, targets) === 0;
        return isSame ? await sealTargets(objects.transforms, name, new Uint8Array(0)) : {};
      });
      buckets++;
    }
    return buckets;
  }

  /** Moves a document into `folder`. The original stays if another node has replaced it meanwhile. */
  private async moveAside(folder: string, path: string, stored: Uint8Array): Promise<void> {
    const { pools } = this.node;
    await pools.writeDocument(`${folder}/${path}`, stored);
    await pools.changeDocument(path, (now) =>
      Promise.resolve(now !== null && Buffer.compare(now, stored) === 0 ? null : now),
    );
  }
}

function nullIfUnreadable(error: unknown): null {
  if (error instanceof OperatingError) return null;
  throw error;
}

/** Awaits `opening`, and returns false if it needs a master key that this server does not have. */
async function isUnsealed(opening: Promise<unknown>): Promise<boolean> {
  try {
    await opening;
    return true;
  } catch (error) {
    if (error instanceof ObjectError && ["ObjectTampered", "KmsKeyNotFound"].includes(error.code)) return false;
    throw error;
  }
}

async function checkOf(kms: Kms, name: string): Promise<KeyRecord> {
  const { ciphertext } = await kms.generateKey(name, CONTEXT);
  return { name, check: Buffer.from(ciphertext).toString("base64") };
}

async function opens(kms: Kms, { name, check }: KeyRecord): Promise<boolean> {
  try {
    await kms.decryptKey(name, Buffer.from(check, "base64"), CONTEXT);
    return true;
  } catch (error) {
    if (error instanceof KmsError && error.code === "CannotDecrypt") return false;
    throw error;
  }
}

const ADVICE =
  "Start with the right key. To replace a key, list the new key first, under a new name, and then the old key. " +
  "If the key is permanently lost, start once with --accept-key-loss. That flag is ignored if the previous start had it too";

function otherKey(name: string): KmsError {
  return new KmsError(
    "CannotDecrypt",
    `the master key ${name} does not match the key of that name that these drives use. ${ADVICE}`,
  );
}

function foreignKeys(known: readonly KeyRecord[]): KmsError {
  const names = known.map(({ name }) => name).join(", ");
  return new KmsError(
    "KeyNotFound",
    `none of the master keys that these drives use is configured: ${names}. ${ADVICE}`,
  );
}
