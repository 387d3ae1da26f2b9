/** A row in a table of options. */
import type { z } from "zod";

export interface OptionRow<Schema extends z.ZodType = z.ZodType> {
  /** Name without dashes, or null if there is no flag. Secrets have none, so that they stay out of the process list. */
  readonly flag: string | null;
  /** Name without `SHERD_`. The variable is also read with `MINIO_` in its place, unless `isOurs` is set. */
  readonly env: string;
  /** Other `MINIO_*` variables with the same meaning. */
  readonly aliases?: readonly string[];
  /** MinIO has no variable with this name, or uses it for something else. */
  readonly isOurs?: boolean;
  readonly schema: Schema;
  /** The default, as text that `schema` parses. */
  readonly fallback: string;
  /**
   * For a variable with which MinIO starts whatever its value: the text that replaces a value that `schema` refuses.
   * Such a value in a flag or `SHERD_` variable is still an error.
   */
  readonly ifInvalid?: string | ((text: string) => string);
  /** Placeholder for the value in the help text. Null for a switch without a value. */
  readonly value: string | null;
  readonly help: string;
  /** Whether the value must not be printed. */
  readonly secret?: boolean;
}

export const row = <Schema extends z.ZodType>(definition: OptionRow<Schema>): OptionRow<Schema> => definition;
