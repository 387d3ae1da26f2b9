/**
 * `sherd quarantine`: lists the versions in quarantine, restores one, or drops one. Listing works while a server runs
 * on the drives.
 */

import { layoutPools } from "#app/config/endpoints.ts";
import { openForCommand } from "#app/node/preflight/overrides.ts";
import type { Runtime } from "#app/node/runtime/runtime.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { type DriveQuarantine, quarantineCommand, quarantineText } from "#store/heal/quarantine-report.ts";
import { DriveFiles } from "#store/storage/files/drive-files.ts";
import { readQuarantine } from "#store/storage/local/quarantine.ts";
import { type OnDrives, type RunCommand, refuseNodes, STAT_THREADS_MAX, slotsOf } from "./command.ts";

export const quarantine: RunCommand = async (command, runtime, print) => {
  const { options, endpoints, flags } = command;
  refuseNodes("quarantine", endpoints);

  const restored = flags.get("restore")?.at(-1);
  const id = restored || flags.get("drop")?.at(-1);
  if (!id) {
    const drives = await listed(command, runtime);
    print(quarantineText(drives));
    return drives.every(({ found }) => found.ok) ? 0 : 1;
  }

  const store = await openForCommand(options, endpoints, runtime);
  const { text, failed } = await quarantineCommand(store.pools, { id, restores: id === restored });
  print(text);
  await store.close();
  return failed ? 1 : 0;
};

async function listed({ options, endpoints }: OnDrives, { cores, rng, absolute }: Runtime): Promise<DriveQuarantine[]> {
  const disk = new NativePool(loadCodec(), { threads: cores, threadsMax: STAT_THREADS_MAX });
  const drives = layoutPools(endpoints, options.setDriveCount).flatMap((layout) => layout.endpoints);
  const slots = await Promise.all(drives.map((drive) => slotsOf(disk, drive, absolute)));
  const each = slots.flat().map(async (endpoint) => {
    const files = new DriveFiles(disk, absolute(endpoint), endpoint, rng);
    return { endpoint, found: await readQuarantine(files) };
  });
  return await Promise.all(each);
}
