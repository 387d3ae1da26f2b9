/** The step `gatherNames` on folders in memory. It leaves a window as `codec/native/pool/folder-steps.c` does. */
import { compareKeys } from "#base/core/key-order.ts";
import type { Step } from "#base/sys/disk.ts";
import { WINDOW_AT } from "#base/sys/name-window.ts";
import type { Node } from "./simulated-files.ts";

/** The entries that one step reads. */
export const GATHERED_ENTRIES = 500;

interface Gathering {
  readonly names: Set<string>;
  /** Like a real folder, it may show what is added meanwhile. */
  readonly entries: Iterator<[string, Node]> | undefined;
}

export class SimulatedWindows {
  private readonly gatherings = new WeakMap<Buffer, Gathering>();

  /** Returns the result of the step. */
  gather(folder: Node | undefined, { a }: Step): number {
    const [window, , after, known] = a as [Buffer, number, string, Uint8Array];
    const gathering = this.gatherings.get(window) ?? { names: new Set(), entries: folder?.entries.entries() };
    this.gatherings.set(window, gathering);

    const { names, entries } = gathering;
    for (const name of Buffer.from(known).toString().split("\0")) names.add(name);
    for (let read = 0; read < GATHERED_ENTRIES; read++) {
      const next = entries?.next();
      if (next === undefined || next.done === true) {
        write(window, [...names].filter((name) => compareKeys(name, after) > 0).sort(compareKeys));
        this.gatherings.delete(window);
        return 0;
      }

      const [name, node] = next.value;
      if (node.isDirectory) names.add(name);
    }
    return 1;
  }
}

function write(window: Buffer, names: readonly string[]): void {
  const offsets: number[] = [];
  let used = 0;
  for (const name of names) {
    if (WINDOW_AT.text + used + Buffer.byteLength(name) + 1 > window.length - 4 * (offsets.length + 1)) {
      window.write(name, WINDOW_AT.ceiling);
      break;
    }

    offsets.push(used);
    used += window.write(`${name}\0`, WINDOW_AT.text + used);
  }

  window.writeUInt32LE(offsets.length, 0);
  for (const [i, offset] of offsets.entries()) window.writeUInt32LE(offset, window.length - 4 * (offsets.length - i));
}
