/**
 * `make test SUITE=spec-long`: has Spin explore every state of the specification within the bounds of cases.ts, and
 * then takes the rules out one by one. BOUNDS='2+2 fences=2' checks other bounds, and SHORT=1 only a few. The last line
 * is "N passed, N failed, N skipped".
 */
import { availableParallelism } from "node:os";
import { parseBounds } from "./bounds.ts";
import { FAULTY, SHORT, SOUND } from "./cases.ts";
import { Checker } from "./checker.ts";

interface Case {
  readonly text: string;
  readonly expectsFault: boolean;
}

function casesToCheck(): Case[] {
  const { BOUNDS, SHORT: isShort } = process.env;
  if (BOUNDS) return BOUNDS.split(";").map((text) => ({ text: text.trim(), expectsFault: false }));

  const all = [
    ...FAULTY.map((text) => ({ text, expectsFault: true })),
    ...(isShort ? SHORT : SOUND).map((text) => ({ text, expectsFault: false })),
  ];
  return isShort ? all.filter(({ text }) => text.startsWith("2+1 ") && !text.includes("form=")) : all;
}

/** Prints one line for the case, and the trace of a fault that was not expected. True if it is as expected. */
async function check(checker: Checker, { text, expectsFault }: Case): Promise<boolean> {
  const bounds = parseBounds(text);
  let states = 0;

  for (const run of bounds.runs) {
    const report = await checker.check(bounds, run);
    states += report.states;
    if (report.trace === null) continue;

    console.log(expectsFault ? `ok   fault found: ${run.text}` : `FAIL ${run.text}\n${report.trace}`);
    return expectsFault;
  }

  const found = `${states.toLocaleString("en")} states in ${bounds.runs.length} runs, no fault`;
  console.log(`${expectsFault ? "FAIL" : "ok  "} ${text}: ${found}`);
  return !expectsFault;
}

async function checkAll(cases: readonly Case[]): Promise<boolean[]> {
  using checker = new Checker();
  const waiting = cases.values();
  const results: boolean[] = [];

  const work = async (): Promise<void> => {
    for (const one of waiting) results.push(await check(checker, one));
  };
  const workers = Number(process.env["TESTS_AT_ONCE"] ?? availableParallelism());
  await Promise.all(Array.from({ length: workers }, work));
  return results;
}

if (Bun.which("spin") === null) {
  console.error("verify: the model checker Spin is not installed. Debian's package is named spin.");
  process.exit(1);
}

const results = await checkAll(casesToCheck());
const failed = results.filter((isExpected) => !isExpected).length;
console.log(`${results.length - failed} passed, ${failed} failed, 0 skipped`);
process.exit(failed === 0 ? 0 : 1);
