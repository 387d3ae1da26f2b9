/**
 * Keeps the built-in KMS's keys and the drives in step (docs/encryption.md). The drives have a check value for each key
 * name, so that a start with another key is refused. While several keys are given, what the server has sealed for
 * itself moves to the first one.
 */
import { z } from "zod";
import { OperatingError } from "#base/core/errors.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import { messageOf } from "#base/core/message-of.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { type Loop, UNTIL_WOKEN } from "#base/observe/loops.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import { FORMAT_PATH } from "#domain/iam/iam-state.ts";
import { type Kms, KmsError } from "#domain/kms/kms.ts";
import { masterKeyOf } from "#domain/kms/sealed-document.ts";
import { keyMetadataDocument, sealTargets } from "#domain/object/coding/sealed-targets.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { type KeyBinding, KMS_KEY_ID, openObjectKey } from "#domain/object/context/object-key.ts";
import { changeStoredTargets, storedTargetsOf } from "#features/replication/stored-targets.ts";
import { CONFIG_PLACE, readTiers } from "#features/tiers/tier-config.ts";
import type { Tiers } from "#features/tiers/tiers.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { isFirstProcess } from "../runtime/runtime.ts";

const PATH = "config/sherd-master-keys.json";
/** A check value is a data key that the master key has sealed, in base64. It reveals nothing of the master key. */
export const DOCUMENT = documentType({
  name: PATH,
  version: 1,
  schema: z.object({ keys: z.array(z.object({ name: z.string(), check: z.string() })) }),
  ifDamaged: "empty",
});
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

type Check = { readonly name: string; readonly check: string };

export class MasterKeys {
  /** Why the keys have not been compared with the drives; null = they have. */
  private unchecked: string | null = null;
  private isMoving = false;
  private loop: Loop | null = null;

  private constructor(
    private readonly node: BuiltNode,
    private readonly kms: Kms | null,
    /** Of the built-in KMS. A server guards its own keys, and is not contacted at the start. */
    private readonly names: readonly string[],
  ) {}

  /** Call it before anything is sealed. Throws KmsError if a key is not the one that the drives know. */
  static async open(node: BuiltNode): Promise<MasterKeys> {
    const { kms } = node.objects.transforms;
    const keys = new MasterKeys(node, kms, kms?.kind === "builtin" ? await kms.listKeys("") : []);

    await keys.check().catch(nullIfUnavailable);
    if (node.options.acceptKeyLoss) await keys.setAside();
    if (node.facilities.kms !== null) node.facilities.kms.missingKey = null;
    return keys;
  }

  /** Finishes in the background what is left: a check that lacked a quorum, and the move to the first key. */
  start(tiers: Tiers): void {
    const { loops, stops, facilities, options } = this.node;
    if (this.names.length === 0) return;

    this.isMoving = this.names.length > 1 && !options.readOnly && isFirstProcess(facilities.runtime);
    const round = async (signal: AbortSignal): Promise<void> => {
      if (this.unchecked !== null) await this.check();
      if (this.isMoving) await this.move(tiers, signal);
    };

    this.loop = loops.add({ name: "master-keys", everyMs: UNTIL_WOKEN, retry: RETRY, hasLongRounds: true, round });
    this.node.working.listen(() => this.loop?.start());
    stops.add("jobs", () => this.loop?.stop());
  }

  findings(): Finding[] {
    if (this.unchecked !== null) {
      const text = `The master key has not been checked against the drives: ${this.unchecked}`;
      return [{ state: "degraded", headline: "The master key may be wrong.", text, action: "The check is retried." }];
    }

    const missing = this.names.length > 0 ? (this.node.facilities.kms?.missingKey ?? null) : null;
    if (missing !== null) {
      const text = `A read has needed the master key ${missing}, which this server was not given.`;
      const action =
        "Give that key after the current one, and keep it until a keyrotate job has ended for every bucket.";
      return [{ state: "degraded", headline: "Some encrypted data cannot be read.", text, action }];
    }
    if (!this.isMoving) return [];

    const text = `Users and settings are still being moved to the master key ${this.kms?.defaultKeyId}.`;
    return [{ state: "safe", headline: text, text, action: "Keep the other keys until this has ended." }];
  }

  private async check(): Promise<void> {
    try {
      if (this.names.length > 0) await this.compareAndRecord(this.kms as Kms);
      this.unchecked = null;
    } catch (error) {
      this.unchecked = messageOf(error);
      throw error;
    }
  }

  private async compareAndRecord(kms: Kms): Promise<void> {
    const { pools, options } = this.node;
    const document = DOCUMENT.at(pools, PATH);
    const known = (await document.read())?.keys ?? [];

    const mayBeForeign = options.acceptKeyLoss || options.acceptLoss || known.length === 0;
    if (!mayBeForeign && !known.some(({ name }) => this.names.includes(name))) throw foreignKeys(known);

    const fresh: Check[] = [];
    for (const name of this.names) {
      const stored = known.find((one) => one.name === name);
      const isRight = stored === undefined ? await this.suitsWitnesses(name) : await opens(kms, stored);
      if (!isRight && !options.acceptKeyLoss) throw otherKey(name);
      if (!isRight || stored === undefined) fresh.push(await checkOf(kms, name));
    }
    if (fresh.length === 0 || options.readOnly) return;

    const isOutdated = (one: Check): boolean =>
      fresh.some(({ name }) => name === one.name) && known.some(({ check }) => check === one.check);
    await document.change((current) => {
      const kept = (current?.keys ?? []).filter((one) => !isOutdated(one));
      return { keys: [...kept, ...fresh.filter(({ name }) => !kept.some((one) => one.name === name))] };
    });

    // Another node may have recorded its key first.
    for (const stored of (await document.read())?.keys ?? []) {
      if (this.names.includes(stored.name) && !(await opens(kms, stored))) throw otherKey(stored.name);
    }
  }

  private async suitsWitnesses(name: string): Promise<boolean> {
    for (const path of WITNESSES) {
      const stored = await this.node.pools.readDocument(path);
      if (stored !== null && masterKeyOf(stored) === name) return await this.canOpen(path);
    }
    return await this.suitsObjects(name);
  }

  /**
   * A MinIO that got its key later has sealed only objects with it. False if it opens none of a sample of them. The
   * sample is what can be read in SAMPLE.ms: without an index, the first page of a large bucket may take minutes.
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

  /** Null: the object says nothing about the master key of this name. */
  private async opensObject(name: string, place: KeyBinding): Promise<boolean | null> {
    const { pools, objects } = this.node;
    const metaSys = (await pools.readVersion(place.bucket, place.key).catch(nullIfUnreadable))?.metaSys;
    if (metaSys === undefined || Buffer.from(metaSys.get(KMS_KEY_ID) ?? []).toString() !== name) return null;

    return await isUnsealed(openObjectKey(objects.transforms, place, metaSys, null).then((key) => key.fill(0)));
  }

  /** False if the document needs a master key that this server does not have. */
  private async canOpen(path: string): Promise<boolean> {
    try {
      await this.node.documents.read(path);
      return true;
    } catch (error) {
      if (error instanceof KmsError && (error.code === "CannotDecrypt" || error.code === "KeyNotFound")) return false;
      throw error;
    }
  }

  /** Yields the documents that a master key has sealed, with its name. */
  private async *sealedDocuments(): AsyncGenerator<{ path: string; stored: Uint8Array; keyName: string }> {
    const { pools } = this.node;
    for (const path of await pools.listDocuments("config/")) {
      const stored = await pools.readDocument(path);
      const keyName = stored === null ? null : masterKeyOf(stored);
      if (stored !== null && keyName !== null) yield { path, stored, keyName };
    }
  }

  /** Moves the documents of a lost key out of the way. They stay on the drives, in case the key is found. */
  private async setAside(): Promise<void> {
    const { log, clock } = this.node;
    if (this.kms === null) throw new KmsError("NotSupported", "--accept-key-loss needs the new master key.");

    const folder = `sherd-lost-key/${new Date(clock.nowMs()).toISOString().replaceAll(":", "-")}`;
    let documents = 0;
    for await (const { path, stored } of this.sealedDocuments()) {
      if (await this.canOpen(path)) continue;
      await this.moveAside(folder, path, stored);
      documents++;
    }

    documents += await this.setTiersAside(folder);
    documents += await this.setTargetsAside(folder);
    if (documents > 0) log.warn("sealed documents set aside", { documents, folder: `.minio.sys/${folder}` });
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

  /** The original stays if another node has replaced it meanwhile. */
  private async moveAside(folder: string, path: string, stored: Uint8Array): Promise<void> {
    const { pools } = this.node;
    await pools.writeDocument(`${folder}/${path}`, stored);
    await pools.changeDocument(path, (now) =>
      Promise.resolve(now !== null && Buffer.compare(now, stored) === 0 ? null : now),
    );
  }

  private async move(tiers: Tiers, signal: AbortSignal): Promise<void> {
    const { objects, log } = this.node;
    const documents = await this.moveDocuments(signal);

    for await (const { name, settings } of objects.buckets.list()) {
      signal.throwIfAborted();
      if (settings === null) throw unreadableSettings(name);
      if (settings.metadata.documents.targetsMeta.length === 0) continue;
      await changeStoredTargets(objects, settings, (targets) => Promise.resolve(targets));
    }

    if ((await tiers.registry.all()).size > 0)
      await tiers.registry.change(
        () => Promise.resolve(),
        () => undefined,
      );

    this.isMoving = false;
    log.info("users and settings are under the first master key", { key: this.kms?.defaultKeyId, documents });
  }

  /** Returns how many it has sealed again. */
  private async moveDocuments(signal: AbortSignal): Promise<number> {
    const { documents } = this.node;

    const old: { readonly path: string; readonly writtenNs: bigint }[] = [];
    for await (const { path, keyName } of this.sealedDocuments()) {
      signal.throwIfAborted();
      if (keyName === this.kms?.defaultKeyId || !this.names.includes(keyName)) continue;
      old.push({ path, writtenNs: (await documents.writtenNs(path)) ?? 0n });
    }

    // The history of settings is ordered by the times of its documents.
    for (const { path } of old.sort((a, b) => Number(a.writtenNs - b.writtenNs))) {
      signal.throwIfAborted();
      await documents.change(path, (plain) => Promise.resolve(plain));
    }
    return old.length;
  }
}

function nullIfUnreadable(error: unknown): null {
  if (error instanceof OperatingError) return null;
  throw error;
}

/** False if `opening` needs a master key that this server does not have. */
async function isUnsealed(opening: Promise<unknown>): Promise<boolean> {
  try {
    await opening;
    return true;
  } catch (error) {
    if (error instanceof ObjectError && ["ObjectTampered", "KmsKeyNotFound"].includes(error.code)) return false;
    throw error;
  }
}

async function checkOf(kms: Kms, name: string): Promise<Check> {
  const { ciphertext } = await kms.generateKey(name, CONTEXT);
  return { name, check: Buffer.from(ciphertext).toString("base64") };
}

async function opens(kms: Kms, { name, check }: Check): Promise<boolean> {
  try {
    await kms.decryptKey(name, Buffer.from(check, "base64"), CONTEXT);
    return true;
  } catch (error) {
    if (error instanceof KmsError && error.code === "CannotDecrypt") return false;
    throw error;
  }
}

const ADVICE =
  "Start with the right key. To replace it, give a key with a new name first, and the old one after it. " +
  "If it is lost for good, start once with --accept-key-loss";

function unreadableSettings(bucket: string): QuorumError {
  return new QuorumError("ReadQuorum", `the settings of the bucket ${bucket} cannot be read`);
}

function otherKey(name: string): KmsError {
  return new KmsError(
    "CannotDecrypt",
    `the master key ${name} is not the one that these drives know by that name. ${ADVICE}`,
  );
}

function foreignKeys(known: readonly Check[]): KmsError {
  const names = known.map(({ name }) => name).join(", ");
  return new KmsError("KeyNotFound", `none of the master keys that these drives know is given: ${names}. ${ADVICE}`);
}
