/** The system documents of a store, in memory. */
import type { DocumentStore } from "#base/core/formats/document-type.ts";
import { QuorumError } from "#base/core/quorum-error.ts";

export class MemoryDocuments extends Map<string, Uint8Array> implements DocumentStore {
  isOffline = false;
  writes = 0;

  async readDocument(path: string): Promise<Uint8Array | null> {
    if (this.isOffline) throw new QuorumError("ReadQuorum", "no quorum");
    return this.get(path) ?? null;
  }

  async writeDocument(path: string, bytes: Uint8Array): Promise<void> {
    if (this.isOffline) throw new QuorumError("WriteQuorum", "no quorum");
    this.writes++;
    this.set(path, bytes);
  }

  async changeDocument(path: string, change: Parameters<DocumentStore["changeDocument"]>[1]): Promise<void> {
    const current = await this.readDocument(path);
    const next = await change(current);
    if (next === current) return;
    await (next === null ? this.removeDocument(path) : this.writeDocument(path, next));
  }

  async removeDocument(path: string): Promise<void> {
    if (this.isOffline) throw new QuorumError("WriteQuorum", "no quorum");
    this.delete(path);
  }
}
