/** Types and helpers shared by the commands that operate on drives. */

import type { GivenFlags } from "#app/client/flags.ts";
import { EndpointsError } from "#app/config/endpoints.ts";
import { isUrl } from "#app/config/node-endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";
import type { Runtime } from "#app/node/runtime/runtime.ts";
import type { Progress } from "#base/observe/progress.ts";
import { type Disk, step } from "#base/sys/disk.ts";
import { innerSlotOf, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";

export interface OnDrives {
  readonly name: "server" | "plan" | "heal" | "quarantine" | "drive flush" | "drive repair";
  readonly options: ServerOptions;
  /** The arguments as they were given, before the expansion of ellipses. */
  readonly endpoints: readonly string[];
  /** The command's own flags, which are no settings. */
  readonly flags: GivenFlags;
}

export interface CommandRuntime extends Runtime {
  readonly progress: Progress;
}

/** `print` writes to the standard output. Returns the exit code of the process. */
export type RunCommand = (command: OnDrives, runtime: CommandRuntime, print: (text: string) => void) => Promise<number>;

/** Advice for cluster users, since these commands can reach only local drives. */
const ON_A_NODE = {
  heal: "to heal a running cluster, name one node, as in sherd heal http://node1:9000",
  quarantine: "pass this machine's directories to list its quarantine",
  "drive flush": "a node flushes on SIGTERM, so start it and stop it again",
  "drive repair": "pass the damaged drive's local directory",
} as const;

/** Checks that all endpoints are local directories. Throws EndpointsError if an endpoint is a URL. */
export function refuseNodes(name: keyof typeof ON_A_NODE, endpoints: readonly string[]): void {
  const url = endpoints.find(isUrl);
  if (url === undefined) return;

  throw new EndpointsError(
    "BadEndpoints",
    `sherd ${name} works on local directories, not on ${url}: ${ON_A_NODE[name]}`,
  );
}

/** The endpoint of a drive, and during a resize that of its inner slot too. */
export async function slotsOf(disk: Disk, drive: string, absolute: Runtime["absolute"]): Promise<string[]> {
  const inner = innerSlotOf(drive);
  const { error } = await disk.run([step.stat(`${absolute(inner)}/${SYSTEM_BUCKET}`)]);
  return error === 0 ? [drive, inner] : [drive];
}

/** Thread limit of commands that only read drives. */
export const STAT_THREADS_MAX = 64;
