/** Preloaded into a server: its clock is ahead by the milliseconds in the file `ahead` of its working folder. */
import { existsSync, readFileSync } from "node:fs";

const aheadMs = existsSync("ahead") ? Number(readFileSync("ahead", "utf8")) : 0;
const { now } = Date;
Date.now = () => now() + aheadMs;
