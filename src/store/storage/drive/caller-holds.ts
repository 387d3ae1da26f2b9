/**
 * CallerHolds: the holds (read pins on keys) that a remote caller has taken over one connection. Losing the connection
 * releases them all, so a dead node pins no data.
 */
import { type Drive, type DriveOutcome, type KeyHold, nameOf, type ObjectPath } from "./drive.ts";

export class CallerHolds {
  private readonly held = new Map<string, { readonly drive: Drive; readonly key: ObjectPath; holds: number }>();
  /** The holds of DriveNode.hold, by the caller's number for them. */
  private readonly numbered = new Map<number, readonly KeyHold[]>();
  private isOver = false;

  /** Holds the key on local drives. A number that is in use is ignored. */
  holdNow(number: number, drives: readonly Drive[], key: ObjectPath): void {
    if (this.isOver || this.numbered.has(number)) return;
    const holds = drives.flatMap(({ local }) => local?.holdNow(key) ?? []);
    this.numbered.set(number, holds);
  }

  async releaseNumber(number: number): Promise<DriveOutcome<void>> {
    const holds = this.numbered.get(number) ?? [];
    this.numbered.delete(number);
    await Promise.all(holds.map((hold) => hold.release()));
    return { ok: true, value: undefined };
  }

  async hold(drive: Drive, key: ObjectPath, dataDir: string): Promise<DriveOutcome<boolean>> {
    const response = await drive.hold(key, dataDir);
    if (!response.ok || !response.value) return response;
    if (this.isOver) return await drive.release(key).then(() => response);

    const name = `${drive.id} ${nameOf(key)}`;
    const known = this.held.get(name);
    if (known === undefined) this.held.set(name, { drive, key, holds: 1 });
    else known.holds++;
    return response;
  }

  /** Releases only what this caller holds. */
  async release(drive: Drive, key: ObjectPath): Promise<DriveOutcome<void>> {
    const name = `${drive.id} ${nameOf(key)}`;
    const known = this.held.get(name);
    if (known === undefined) return { ok: true, value: undefined };

    known.holds--;
    if (known.holds === 0) this.held.delete(name);
    return await drive.release(key);
  }

  /** Releases all of the caller's holds, after its connection has ended. */
  async end(): Promise<void> {
    this.isOver = true;
    const all = [...this.held.values()];
    this.held.clear();

    await Promise.all([...this.numbered.keys()].map((number) => this.releaseNumber(number)));
    for (const { drive, key, holds } of all) {
      for (let i = 0; i < holds; i++) await drive.release(key);
    }
  }
}
