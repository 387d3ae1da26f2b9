/** Reports which master keys the store needs, and moves the store from an old master key to the default key. */
import type { KeyScans, RunningKeyScan } from "#api/admin/context.ts";
import { present } from "#base/core/assert.ts";
import { processLocks } from "#base/core/process-locks.ts";
import type { KeyUsage } from "#base/observe/status/key-usage.ts";
import { hasMasterKey, type Kms, KmsError } from "#domain/kms/kms.ts";
import { masterKeyIn } from "#domain/object/context/object-key.ts";
import { changeStoredTargets } from "#features/replication/stored-targets.ts";
import { CONFIG_PLACE } from "#features/tiers/tier-config.ts";
import type { Tiers } from "#features/tiers/tiers.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { changeKeyRecord } from "./key-records.ts";
import { KeyScan, NO_USES, sealedDocuments, unreadableSettings } from "./key-scan.ts";

export class KeyRotation implements KeyScans {
  private readonly locks = processLocks();

  constructor(
    private readonly node: BuiltNode,
    private readonly tiers: Tiers,
  ) {}

  usage(signal: AbortSignal): RunningKeyScan {
    const scan = new KeyScan(this.node, signal);
    return { progress: scan.progress, result: scan.run().then(() => this.report(scan, [])) };
  }

  retire(name: string, signal: AbortSignal): RunningKeyScan {
    const scan = new KeyScan(this.node, signal, name);

    const run = async (): Promise<KeyUsage[]> => {
      await scan.attempt("users and settings", () => this.moveSettings([name], signal));
      await scan.run();

      if (!scan.uses.has(name) && scan.progress.failures === 0) {
        await changeKeyRecord(this.node.pools, name, (record) => ({ ...record, isRetired: true }));
      }
      return await this.report(scan, [name]);
    };
    return { progress: scan.progress, result: run() };
  }

  /** Seals the documents of the named keys, and all tiers and replication targets, with the default key. */
  async moveSettings(names: readonly string[], signal: AbortSignal): Promise<void> {
    const { objects, log } = this.node;
    const { registry } = this.tiers;

    using _ = await this.locks.acquire("settings"); // the move that follows the startup may still be running
    const documents = await this.moveDocuments(names, signal);

    for await (const { name, settings } of objects.buckets.list()) {
      signal.throwIfAborted();
      if (settings === null) throw unreadableSettings(name);
      if (settings.metadata.documents.targetsMeta.length === 0) continue;
      await changeStoredTargets(objects, settings, (targets) => Promise.resolve(targets));
    }

    // The document of the tiers stays, and stays sealed, after the last tier has been removed.
    const tiers = await objects.store.readVersion(CONFIG_PLACE.bucket, CONFIG_PLACE.key);
    if (tiers !== null && masterKeyIn(tiers.metaSys) !== this.kms.defaultKeyId) {
      await registry.change(
        () => Promise.resolve(),
        () => undefined,
      );
    }

    log.info("users and settings re-encrypted", { key: this.kms.defaultKeyId, documents });
  }

  private get kms(): Kms {
    return present(this.node.objects.transforms.kms, "a KMS");
  }

  /** Returns the number of documents that were sealed again. */
  private async moveDocuments(names: readonly string[], signal: AbortSignal): Promise<number> {
    const { pools, documents } = this.node;

    const old: { readonly path: string; readonly writtenNs: bigint }[] = [];
    for await (const { path, keyName } of sealedDocuments(pools)) {
      signal.throwIfAborted();
      if (keyName === this.kms.defaultKeyId || !names.includes(keyName)) continue;
      old.push({ path, writtenNs: (await documents.writtenNs(path)) ?? 0n });
    }

    // The history of settings is ordered by the times of its documents.
    for (const { path } of old.sort((a, b) => Number(a.writtenNs - b.writtenNs))) {
      signal.throwIfAborted();
      await documents.change(path, (plain) => Promise.resolve(plain));
    }
    return old.length;
  }

  /** Returns a row for each key that the KMS lists, that the scan has found, or that is among `named`. */
  private async report(scan: KeyScan, named: readonly string[]): Promise<KeyUsage[]> {
    const { kms } = this;
    const listed = await kms.listKeys("").catch(noneIfDenied);

    const rows: KeyUsage[] = [];
    for (const name of new Set([kms.defaultKeyId, ...named, ...listed, ...scan.uses.keys()])) {
      const uses = scan.uses.get(name) ?? NO_USES;
      rows.push({ name, isDefault: name === kms.defaultKeyId, state: await this.stateOf(name, scan), ...uses });
    }
    return rows;
  }

  private async stateOf(name: string, scan: KeyScan): Promise<KeyUsage["state"]> {
    if (scan.uses.has(name)) return (await hasMasterKey(this.kms, name)) ? "needed" : "missing";
    if (name === this.kms.defaultKeyId) return "needed";
    return scan.progress.failures === 0 ? "unused" : "unknown";
  }
}

/**
 * Turns a denied listing of keys into an empty list. The server's account at KES or Vault does not need the permission
 * to list keys.
 */
function noneIfDenied(error: unknown): string[] {
  if (error instanceof KmsError && error.code === "AccessDenied") return [];
  throw error;
}
