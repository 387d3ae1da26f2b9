/** The document in which the drives remember the built-in master keys that the store has been started with. */
import { z } from "zod";
import { documentType, type StoredDocument } from "#base/core/formats/document-type.ts";
import type { Store } from "#store/erasure/store.ts";

const PATH = "config/sherd-master-keys.json";

const RECORD = z.object({
  name: z.string(),
  /**
   * A data key that the master key has sealed, in base64, which reveals nothing about the master key. Empty if the
   * name was only found on MinIO's data.
   */
  check: z.string(),
  /** A scan found no use of the key. Clients can still use the key afterwards, on any node that has the key. */
  isRetired: z.boolean().optional(),
  /** The numbers of the nodes that have started without the key, and then found no use of the key. */
  droppedBy: z.array(z.number()).optional(),
});
export type KeyRecord = z.infer<typeof RECORD>;

const RECORDS = z.object({ keys: z.array(RECORD) });

/** @storedFormat */
export const DOCUMENT = documentType({ name: PATH, version: 1, schema: RECORDS, ifDamaged: "empty" });

/** Returns the document of a store. */
export function keyRecordsOf(store: Store): StoredDocument<z.infer<typeof RECORDS>> {
  return DOCUMENT.at(store, PATH);
}

/** Changes the record of one master key, if the record exists. Throws QuorumError. */
export function changeKeyRecord(store: Store, name: string, edit: (record: KeyRecord) => KeyRecord): Promise<void> {
  return keyRecordsOf(store).change((stored) => {
    if (stored === null) return "keep";

    const keys = stored.keys.map((record) => (record.name === name ? edit(record) : record));
    return Bun.deepEquals(keys, stored.keys) ? "keep" : { ...stored, keys };
  });
}
