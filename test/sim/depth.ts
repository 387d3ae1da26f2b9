import { IS_LONG } from "../support/long-form.ts";

/**
 * Whether simulations run all their seeds and crash points, and not just the sample of `make test`. `make sim` and the
 * runs with mutants define SHERD_SIM_SEEDS, if only as an empty string.
 */
export const IS_DEEP = IS_LONG || process.env["SHERD_SIM_SEEDS"] !== undefined;
