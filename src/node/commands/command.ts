/** What the commands that work on drives share. */

import type { Command } from "../../config/command-line.ts";
import { EndpointsError } from "../../config/endpoints.ts";
import { isUrl } from "../../config/node-endpoints.ts";
import type { Progress } from "../../observe/progress.ts";
import type { Runtime } from "../open-store.ts";

export type OnDrives = Extract<
  Command,
  { name: "server" | "plan" | "heal" | "quarantine" | "drive flush" | "drive repair" }
>;

export interface CommandRuntime extends Runtime {
  readonly progress: Progress;
}

/** `say` writes to the standard output. Returns the exit code of the process. */
export type RunCommand = (command: OnDrives, runtime: CommandRuntime, say: (text: string) => void) => Promise<number>;

/** What to do on a node of a cluster, where a command could reach the drives of one node only. */
const ON_A_NODE = {
  heal: "the nodes heal all drives while they run",
  quarantine: "name the folders of this machine to see what is in quarantine there",
  "drive flush": "a node does that when SIGTERM stops it: start it, and stop it",
  "drive repair": "name the damaged drive by its folder on this machine",
} as const;

/** Throws EndpointsError if the command line names drives of several nodes. */
export function refuseNodes(name: keyof typeof ON_A_NODE, endpoints: readonly string[]): void {
  const url = endpoints.find(isUrl);
  if (url === undefined) return;
  throw new EndpointsError(
    "BadEndpoints",
    `sherd ${name} works on folders of one machine, not on ${url}: ${ON_A_NODE[name]}`,
  );
}

/** Thread limit of commands that only read drives. */
export const STAT_THREADS_MAX = 64;
