/**
 * `sherd drive flush`: applies the commit logs, so that MinIO finds every acknowledged write on the drives. Exits with
 * 1 if a drive is offline, a log could not be applied, or a resize has not ended.
 */
import { openForCommand } from "#app/node/preflight/overrides.ts";
import { faultText } from "#store/storage/slot/empty-slot.ts";
import { type RunCommand, refuseNodes } from "./command.ts";

export const flush: RunCommand = async ({ options, endpoints }, runtime) => {
  const { log } = runtime;
  refuseNodes("drive flush", endpoints);

  const store = await openForCommand(options, endpoints, runtime);
  const left = [...(await store.flush())];
  for (const slot of store.localSlots) {
    const fault = await slot.fault();
    if (slot.drive === null)
      left.push(fault === null ? `${slot.endpoint} is offline` : faultText(slot.endpoint, fault));
  }

  if (store.resize?.sources.some((id) => store.pools.layout.stateOf({ id }) !== "drained") === true) {
    left.push("the logs are applied, but MinIO would miss objects until the resize has ended: start the server again");
  }
  for (const message of left) log.error("not flushed", { message });

  const drives = store.drives().length;
  await store.close();
  if (left.length === 0) log.info("flushed", { drives });
  return left.length === 0 ? 0 : 1;
};
