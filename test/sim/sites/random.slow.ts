/**
 * Sites converge under random faults. `make test SUITE=sim-sites` runs more: SEEDS=n sets how many, SEED=n replays one.
 */
import { test } from "bun:test";
import { seedsToRun } from "../../support/seeded.ts";
import { randomRun } from "./random-run.ts";

test.each(seedsToRun(4))("sites, seed %d", randomRun);
