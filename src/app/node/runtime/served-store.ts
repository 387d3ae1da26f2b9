/** The facts of a store that the banner shows. */
import { z } from "zod";

/** A schema, because workers send it to their supervisor. */
export const SERVED_STORE = z.object({
  nodes: z.int(),
  pools: z.int(),
  drives: z.int(),
  offlineDrives: z.int(),
  /** Of each erasure set. */
  sets: z.array(z.object({ size: z.int(), parity: z.int() })),
  usableBytes: z.number(),
  freeBytes: z.number(),
  /** The local drives that are directories of the root file system. */
  rootDrives: z.array(z.string()),
  /** From what to what the store is being resized; null = it is not. */
  resize: z.string().nullable(),
  /** Known to have no bucket. */
  isEmpty: z.boolean(),
});
export type ServedStore = z.infer<typeof SERVED_STORE>;
