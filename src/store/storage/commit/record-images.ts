/** RecordImages: stores the new and the old xl.meta for the record of a commit, and knows which are large. */

import { good } from "#base/core/fan-out.ts";
import { Generations } from "#base/core/generations.ts";
import { type DriveOutcome, type KeyState, nameOf, type ObjectPath } from "../drive/drive.ts";
import type { CommitRecord } from "../log/log-record.ts";
import type { Applied } from "./commit-rules.ts";
import type { KeyReadsParts } from "./key-reads.ts";

const LARGE_KEYS_MAX = 1024;

type Images = Pick<CommitRecord, "image" | "prev">;

export class RecordImages {
  /** Names of keys whose last xl.meta was too large for a record. */
  private readonly large = new Generations<true>(LARGE_KEYS_MAX);

  constructor(private readonly deps: Pick<KeyReadsParts, "images" | "overlay">) {}

  isLarge(key: ObjectPath): boolean {
    return this.large.size > 0 && this.large.peek(nameOf(key)) === true;
  }

  /** The images for a record; null = one of them is too large for it. */
  now(key: ObjectPath, applied: Applied, state: KeyState): Images | null {
    const { images, overlay } = this.deps;
    const image = images.storeNow(applied.single ?? applied.meta);
    const before = overlay.get(nameOf(key));
    const isLogged = before?.stamp === state.stamp && before.image?.kind === "segment";
    const prev = isLogged ? { kind: "before" as const } : images.storeNow(state.meta);
    return image === undefined || prev === undefined ? null : { image, prev };
  }

  /** Stores images of any size. */
  async store(key: ObjectPath, applied: Applied, state: KeyState): Promise<DriveOutcome<Images>> {
    const { images, overlay } = this.deps;
    const name = nameOf(key);
    const image = await images.store(applied.meta, null);
    if (!image.ok) return image;

    if (image.value?.kind === "file") this.large.set(name, true);
    else this.large.delete(name);

    const prev = await images.store(state.meta, overlay.get(name)?.image ?? null);
    if (!prev.ok) await images.abandon(image.value);
    return prev.ok ? good({ image: image.value, prev: prev.value }) : prev;
  }
}
