/** On overlayfs a directory is moved in several steps. After a power failure the move must still look atomic. */
import { expect, test } from "bun:test";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { layeredDisk } from "#store/storage/files/layered-disk.ts";
import { ROOT, simulatedDisk } from "../one-drive.ts";

const PARTS = ["part.1", "part.2"];

test("a directory of a lower layer is whole at its target or its source after any power failure", async () => {
  const disk = simulatedDisk();
  await disk.run([
    ...["upload/data", "key", ".minio.sys/tmp/.trash"].map((path) => step.mkdirPath(`${ROOT}/${path}`, ROOT)),
    ...PARTS.map((name) => step.writeFile(`${ROOT}/upload/data/${name}`, Buffer.from(name))),
    step.syncfs(ROOT),
  ]);

  const outcomes = new Set<string>();
  const cutPower = (): void => {
    for (let seed = 1; seed <= 20; seed++) {
      const crashed = disk.afterCrash(seed, "any");
      const place = crashed.tree(ROOT).includes("key/data/") ? "key/data/" : "upload/data/";
      const parts = crashed.tree(ROOT).filter((path) => path.startsWith(`${place}part`));
      outcomes.add(`${parts.length} in ${place}`);
    }
  };

  disk.fail({ prefix: ROOT, effect: Errno.EXDEV, ops: [Op.rename], times: 1 });
  disk.beforeMutation = cutPower;
  const { error } = await layeredDisk(disk, ROOT).run([step.rename(`${ROOT}/upload/data`, `${ROOT}/key/data`)]);
  cutPower();

  expect([error, [...outcomes]]).toEqual([0, ["2 in upload/data/", "2 in key/data/"]]);
});
