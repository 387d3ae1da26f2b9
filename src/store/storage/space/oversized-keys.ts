/**
 * OversizedKeys: the keys whose xl.meta is so large that removing a version needs more than the usual reserve. Each has
 * an empty file `oversized-<hash of the key>-<bytes>` beside the ballast, so that a restart does not give that space
 * to new data.
 */
import { Ignore, type Step, step } from "#base/sys/disk.ts";
import { nameOf, type ObjectPath } from "../drive/drive.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import { reserveDirectory } from "./ballast.ts";

/** Sizes are rounded up to this, so that not every change of a key renames its file. */
const STEP_BYTES = 128 * 1024;
/** Beyond this many, a key is recorded only if it is the largest. */
const KEYS_MAX = 4096;
const FILE_NAME = /^oversized-([0-9a-f]+)-([0-9]+)$/;

export class OversizedKeys {
  /** 0 = there is no such key. */
  largestBytes = 0;
  /** Hash of the key -> bytes. */
  private readonly sizes = new Map<string, number>();

  constructor(private readonly files: DriveFiles) {}

  async open(): Promise<void> {
    const entries = await this.files.readDirectory(reserveDirectory(this.files.root));
    for (const { name } of entries.ok ? entries.value : []) {
      const [, hash, bytes] = FILE_NAME.exec(name) ?? [];
      if (hash !== undefined) this.sizes.set(hash, Number(bytes));
    }
    this.largestBytes = Math.max(0, ...this.sizes.values());
  }

  /** Records the size of a key's xl.meta; 0 = it is not oversized. The key must be locked. */
  async set(key: ObjectPath, metaBytes: number): Promise<void> {
    const hash = Bun.hash.xxHash64(nameOf(key)).toString(16);
    const oldBytes = this.sizes.get(hash) ?? 0;
    const newBytes = Math.ceil(metaBytes / STEP_BYTES) * STEP_BYTES;
    if (newBytes === oldBytes) return;
    if (oldBytes === 0 && this.sizes.size >= KEYS_MAX && newBytes <= this.largestBytes) return;

    if (newBytes === 0) this.sizes.delete(hash);
    else this.sizes.set(hash, newBytes);
    this.largestBytes = Math.max(0, ...this.sizes.values());

    const prefix = `${reserveDirectory(this.files.root)}/oversized-${hash}`;
    const steps: Step[] = [step.unlink(`${prefix}-${oldBytes}`, Ignore.any)];
    if (newBytes > 0) steps.push(step.writeFile(`${prefix}-${newBytes}`, new Uint8Array(0)));
    await this.files.disk.run(steps);
  }
}
