/**
 * Whole deployments keep the promises of docs/features/replication-conflicts.md, whatever clients, operators and faults
 * do at random. `make test SUITE=sim-sites` runs more: SEEDS=n sets how many, SEED=n replays one.
 */
import { test } from "bun:test";
import { IS_LONG } from "../../support/long-form.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { randomGroupRun } from "./random-group.ts";

/** A user changes his key before his revocation has arrived. None of the first 40 seeds has that. */
const RARE_SEEDS = [47, 55];
const SEEDS = IS_LONG ? seedsToRun(40, RARE_SEEDS) : seedsToRun(1);

test.each(SEEDS)("promises between sites, seed %d", randomGroupRun);
