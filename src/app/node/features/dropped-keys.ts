/**
 * DroppedKeys checks whether the store still needs a master key that this node was started without.
 *
 * An earlier scan proves nothing, because clients can use a master key for as long as any node has the key. So each
 * node scans at its first start without the key, and the scan of the last node is conclusive.
 */
import { nodeOfPeer } from "#base/core/peers.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import { type KeyUses, usesText } from "#base/observe/status/key-usage.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import { hasMasterKey } from "#domain/kms/kms.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { isFirstProcess } from "../runtime/runtime.ts";
import { changeKeyRecord, type KeyRecord } from "./key-records.ts";
import { KeyScan } from "./key-scan.ts";

export const RESTORE_KEY =
  "Add the key to SHERD_KMS_SECRET_KEY, after the current key, and restart. " +
  "If the key is permanently lost, start once with --accept-key-loss.";

export class DroppedKeys {
  /** The dropped keys that have no verdict yet. */
  private pending: readonly KeyRecord[] = [];
  /** The dropped keys that a finished scan found in use. */
  private readonly needed = new Map<string, KeyUses>();
  /** The latest scan, which may be unfinished. */
  private scan: KeyScan | null = null;

  constructor(private readonly node: BuiltNode) {}

  get isPending(): boolean {
    return this.pending.length > 0;
  }

  /** Takes the records of the keys that this node was not given. Only the first process of a node checks them. */
  expect(records: readonly KeyRecord[]): void {
    if (records.length === 0 || !isFirstProcess(this.node.facilities.runtime)) return;
    this.pending = records.filter(({ droppedBy = [] }) => !droppedBy.includes(this.nodeNumber));
  }

  /** Scans the store for the pending keys. Throws if a key remains without a verdict, and on abort. */
  async check(signal: AbortSignal): Promise<void> {
    const { objects, log } = this.node;

    // The operator may have imported a built-in key into KES.
    for (const { name } of this.pending) {
      if (await hasMasterKey(objects.transforms.kms, name)) this.settle(name);
    }
    if (!this.isPending) return;

    signal.throwIfAborted();
    const scan = new KeyScan(this.node, signal);
    this.scan = scan;
    await scan.run();

    for (const { name } of this.pending) {
      const uses = scan.uses.get(name);
      if (uses !== undefined) {
        log.error("master key missing", { name, neededBy: usesText(uses), action: RESTORE_KEY });
        this.needed.set(name, uses);
        this.settle(name);
      } else if (scan.progress.failures === 0) {
        await this.recordUnused(name).catch(nullIfUnavailable); // without the record, the next start scans again
        log.info("master key no longer needed", { name });
        this.settle(name);
      }
    }
    if (this.isPending) throw new QuorumError("ReadQuorum", "a part of the store cannot be checked for master keys");
  }

  /** Logs the keys for which the startup could not wait. */
  warnOfPending(): void {
    for (const { name, isRetired } of this.pending) {
      const isSuspect = isRetired !== true || this.scan?.uses.has(name) === true;
      if (isSuspect) this.node.log.warn("master key may be missing", { name, action: RESTORE_KEY });
    }
  }

  findings(): Finding[] {
    const findings = [...this.needed].map(([name, uses]) => missingKey(name, usesText(uses)));

    for (const { name, isRetired } of this.pending) {
      const uses = this.scan?.uses.get(name);
      if (uses !== undefined) findings.push(missingKey(name, `at least ${usesText(uses)}`));
      else if (isRetired !== true) findings.push(uncheckedKey(name, this.scan?.progress.objects ?? 0));
    }
    return findings;
  }

  private get nodeNumber(): number {
    return nodeOfPeer(this.node.peers.place.number);
  }

  private settle(name: string): void {
    this.pending = this.pending.filter((record) => record.name !== name);
  }

  private async recordUnused(name: string): Promise<void> {
    const { pools, options } = this.node;
    if (options.readOnly) return;

    await changeKeyRecord(pools, name, (record) => {
      const droppedBy = [...new Set(record.droppedBy).add(this.nodeNumber)];
      return { ...record, isRetired: true, droppedBy };
    });
  }
}

function missingKey(name: string, uses: string): Finding {
  return {
    state: "degraded",
    headline: "A master key is missing, and the store still needs it.",
    text: `This server was not given the master key ${name}, which is needed by ${uses}.`,
    action: RESTORE_KEY,
  };
}

function uncheckedKey(name: string, objects: number): Finding {
  return {
    state: "degraded",
    headline: "A master key was removed, and the store may still need it.",
    text: `This server was not given the master key ${name}. Objects checked for the key so far: ${objects}.`,
    action: "Keep your copy of the key until the check has ended.",
  };
}
