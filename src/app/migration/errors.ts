/** MigrationError ends a command. Failures of single keys are reported instead, and the command continues. */
import { OperatingError } from "#base/core/errors.ts";

export class MigrationError extends OperatingError<"NoSuchBucket" | "WrongTarget" | "Offline"> {}
