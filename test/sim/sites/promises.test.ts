/**
 * Whole deployments keep the promises of docs/between-sites.md, whatever clients, operators and faults do at random.
 * `make sim-sites` runs more: SEEDS=n sets how many, SEED=n replays one.
 */
import { test } from "bun:test";
import { IS_DEEP } from "../depth.ts";
import { seedsToRun } from "../seeded.ts";
import { randomGroupRun } from "./random-group.ts";

test.each(seedsToRun("SITES", IS_DEEP ? 40 : 1))("promises between sites, seed %d", randomGroupRun);
