/**
 * An override such as `--accept-loss` applies to one successful start. That start leaves a note on the node's drives,
 * and the override is ignored while the note exists. A start without the override removes the note. So an override that
 * is forgotten in a configuration file does not accept the next incident. Source: docs/operate/safeguards.md.
 */
import type { ServerOptions } from "#app/config/options.ts";
import { Ignore, type Step, step } from "#base/sys/disk.ts";
import { driveOf, SYSTEM_BUCKET, SYSTEM_PATHS } from "#store/storage/drive/paths.ts";
import { whileResponsive } from "#store/storage/files/while-responsive.ts";
import type { Runtime } from "../runtime/runtime.ts";
import { type LockedDrives, type OpenedStore, openStore } from "../store/open-store.ts";
import { drivePlacesOf } from "./own-drives.ts";

const OVERRIDES = [
  { name: "acceptLoss", flag: "accept-loss" },
  { name: "acceptCopy", flag: "accept-copy" },
  { name: "acceptClock", flag: "accept-clock" },
  { name: "acceptKeyLoss", flag: "accept-key-loss" },
] as const;

/** Returns the options without the overrides that an earlier start has used. Call it before the store is opened. */
export async function withoutUsedOverrides(
  given: ServerOptions,
  { layouts, roots, owners, threads, peerNodes }: LockedDrives,
  { absolute, clock, log }: Runtime,
): Promise<ServerOptions> {
  const succeeds = async (path: string, steps: readonly Step[]): Promise<boolean> => {
    if (owners.isUnresponsive(path)) return false;
    const disk = threads.disk.lane();
    return (await whileResponsive(disk, clock, disk.run(steps)))?.error === 0;
  };

  // All processes of a node must agree, so each reads the drives of the whole node.
  const places = drivePlacesOf(layouts, given.address.port, absolute);
  const isOwnHost = (name: string): boolean => name === "" || peerNodes?.cluster.isSelf(name) === true;
  const own = layouts.flatMap(({ endpoints }) => endpoints).filter((one) => isOwnHost(places.hostOf(one).name));
  const paths = own.map((endpoint) => places.pathOf(endpoint));

  const options = { ...given };
  for (const { name, flag } of OVERRIDES) {
    const checked = given[name] ? paths : paths.filter((path) => roots.includes(driveOf(path)));
    const found = await Promise.all(checked.map((path) => succeeds(path, [step.stat(notePath(path, flag))])));
    const noted = checked.filter((_, i) => found[i]);
    if (noted.length === 0) continue;

    if (given[name]) {
      options[name] = false;
      const message = `an earlier start has used --${flag}. Remove it. To use it again, first start once without it`;
      log.warn("override ignored", { message });
    } else {
      // This start may be refused, and its message will then ask for the override.
      await Promise.all(noted.map((path) => succeeds(path, [step.unlink(notePath(path, flag), Ignore.any)])));
    }
  }
  return options;
}

/**
 * Opens the store for a command such as `sherd heal`, which reads the same configuration as the server. Throws like
 * `openStore`.
 */
export function openForCommand(
  given: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
): Promise<OpenedStore> {
  // Without roots no note is removed, so a command in another environment cannot renew the server's override.
  return openStore(given, endpoints, runtime, (drives) =>
    withoutUsedOverrides(given, { ...drives, roots: [] }, runtime),
  );
}

/** Records the given overrides as used. A failure on one drive is ignored, because any drive's note is enough. */
export async function recordOverrides(given: ServerOptions, { localSlots }: OpenedStore): Promise<void> {
  if (given.readOnly) return;

  for (const { flag } of OVERRIDES.filter(({ name }) => given[name])) {
    await Promise.all(
      localSlots.map(({ guard }) => guard.maintenance.writeNote(noteOf(flag), new Uint8Array(0), true)),
    );
  }
}

function noteOf(flag: string): string {
  return `used-${flag}`;
}

function notePath(drive: string, flag: string): string {
  return `${drive}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/${noteOf(flag)}`;
}
