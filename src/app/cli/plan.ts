/**
 * `sherd plan`: shows what startup with these arguments would do, and writes nothing. Exits with 1 if the drives cannot
 * be served as they are, or a resize would be refused.
 */

import { layoutPools } from "#app/config/endpoints.ts";
import { nodeEndpoints } from "#app/config/node-endpoints.ts";
import { ESCAPED_COUNTED_MAX, type PlanClassesOf, type PlannedDrive, planText } from "#app/config/plan-text.ts";
import { checkStorageClasses, storageClassesOf } from "#app/config/storage-class.ts";
import { givenClassesOf } from "#app/config/stored-options.ts";
import { trustStoreOf } from "#app/node/facilities/certificate-watch.ts";
import { planAdvice } from "#app/node/takeover/plan-advice.ts";
import { type PlannedSettings, planSettings } from "#app/node/takeover/plan-settings.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { driveFiles, inspectDrive } from "#base/sys/drive-facts.ts";
import { countFolders } from "#base/sys/folder-count.ts";
import { countSecondaryRows } from "#base/sys/sqlite-peek.ts";
import { ESCAPED_KEYS } from "#store/storage/drive/key-path.ts";
import { indexPath } from "#store/storage/drive/paths.ts";
import { inspectRoot } from "#store/storage/slot/drive-root.ts";
import { whyNotMounted } from "#store/storage/slot/fresh-pool.ts";
import { MountNotes } from "#store/storage/slot/mount-notes.ts";
import { queueName } from "#store/storage/xl-meta/outbox-queue.ts";
import { type RunCommand, STAT_THREADS_MAX } from "./command.ts";
import { planOfNode } from "./plan-of-node.ts";
import { formattedDrivesOf, planResize } from "./plan-resize.ts";

export const plan: RunCommand = async ({ options: given, endpoints }, runtime, print) => {
  const { absolute, cores, rng, progress } = runtime;
  const codec = loadCodec();
  const readers = { codec, rng, trust: trustStoreOf(given, runtime), files: driveFiles };

  const settings = await planSettings(await formattedDrivesOf(given, endpoints, runtime), {
    ...readers,
    options: given,
  });
  const { options } = settings;

  const { lines, verdict } = await planResize(options, endpoints, runtime);
  if (verdict !== "plain" && !reportSettings(settings, print)) return 1;
  for (const line of lines) print(`${line}\n`);
  if (verdict !== "plain") return verdict === "possible" ? 0 : 1;

  const layouts = layoutPools(endpoints, options.setDriveCount);
  const nodes = nodeEndpoints(
    layouts.flatMap((layout) => layout.endpoints),
    options.address.port,
  );

  const classes = { standard: options.standardClass, reduced: options.reducedClass };
  checkStorageClasses(layouts, givenClassesOf(options));
  const classesOf: PlanClassesOf = ({ setSize }) => {
    const { standardParity, reducedParity } = storageClassesOf(setSize, classes);
    return { standardParity, reducedParity, reducedCoversNode: options.reducedClass === "" };
  };

  if (nodes !== null) {
    if (!reportSettings(settings, print)) return 1;

    const { text, isPossible } = planOfNode(layouts, classesOf, nodes, options.node);
    print(text);
    return isPossible ? 0 : 1;
  }

  const kind = { ...ESCAPED_KEYS, most: ESCAPED_COUNTED_MAX };
  const factsOf = (endpoint: string): PlannedDrive => {
    const path = absolute(endpoint);
    const tombstones = countSecondaryRows(indexPath(path), queueName({ bucket: "", state: "confirmed", arn: "" }));
    return { ...inspectDrive(path), escapedKeys: countFolders(`${path}/.minio.sys/buckets`, kind), tombstones };
  };
  print(`${planText(layouts, classesOf, factsOf)}\n`);

  const pools = layouts.map(({ argument, endpoints: own, setSize }) => ({
    argument,
    drives: own.map((path) => absolute(path)),
    setSize,
  }));

  const whyNotFormatted = async (drives: readonly string[]): Promise<string | null> => {
    if (options.allowRootDrive) return null;
    const shared = new NativePool(codec, { threads: cores, threadsMax: STAT_THREADS_MAX });
    const inspections = drives.map((path) => inspectRoot({ endpoint: path, path, disk: shared.lane() }));
    const notes = runtime.homeFolder === undefined ? undefined : new MountNotes(runtime.homeFolder);
    return await whyNotMounted(await Promise.all(inspections), drives.length, notes);
  };

  const onProgress = (done: number, total: number): void => progress.show({ done, total, unit: "buckets" });
  const deps = { ...readers, inspect: inspectDrive, whyNotFormatted, options, settings, onProgress };
  const { text, isPossible } = await planAdvice(pools, deps);

  progress.end();
  print(text);
  return isPossible ? 0 : 1;
};

/** Prints the stored settings for a cluster or a resize. Returns false if startup would refuse a setting. */
function reportSettings({ notes, refusals }: PlannedSettings, print: (text: string) => void): boolean {
  for (const note of notes) print(`${note}\n`);
  for (const refusal of refusals) print(`startup would fail: ${refusal}\n`);
  return refusals.length === 0;
}
