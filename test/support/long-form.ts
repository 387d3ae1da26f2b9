/**
 * Whether tests run their long form, with all seeds, sizes and crash points. The nightly suites and the mutants' tests
 * set LONG=1. Otherwise a test runs a sample.
 */
export const IS_LONG = process.env["LONG"] === "1";
