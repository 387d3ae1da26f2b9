/** What the parts of the Parquet reader need from the query that runs them. */
import type { DecoderBudget } from "#domain/object/coding/decoders.ts";
import type { QueryMemory } from "./query-memory.ts";

/** Yields to other requests if this one has had its slice of time. Throws if the client has disconnected. */
export type Pause = () => Promise<void>;

export interface Source {
  readonly sizeBytes: number;
  /** Fills `into` with the file's bytes from `offset` on. */
  read(into: Uint8Array, offset: number): Promise<void>;
  /** Reports bytes of the footer or of a page, counted after decompression. */
  processed(bytes: number): void;
  readonly pause: Pause;
  readonly memory: QueryMemory;
  readonly decoders?: DecoderBudget;
}
