/** Sites converge under random faults. `make sim-sites` runs more: SEEDS=n sets how many, SEED=n replays one. */
import { test } from "bun:test";
import { randomRun } from "./random-run.ts";

const only = process.env["SHERD_SITES_SEED"] ?? "";
const count = Number(process.env["SHERD_SITES_SEEDS"] || 4);

test.each(only === "" ? Array.from({ length: count }, (_, i) => i + 1) : [Number(only)])("sites, seed %d", randomRun);
