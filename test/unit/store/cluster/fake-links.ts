/** ShardLinks whose dials the test answers, with links that have no socket, in simulated time. */

import { Semaphore } from "#base/core/semaphore.ts";
import { ShardLinks } from "#store/cluster/flows/shard-links.ts";
import type { LinkWrite, ShardLink } from "#store/storage/drive/shard-access.ts";
import type { NativeLink, NativeLinks } from "#store/storage/files/native-link.ts";
import { SimulatedClock, turns } from "../../../support/seeded.ts";

export class FakeLink implements ShardLink {
  readonly memory = new Uint8Array(0);
  readonly writes: LinkWrite[] = [];
  state: "open" | "shut down" | "closed" = "open";
  totalBytes = 0;
  receivedBytes = 0;
  /** The result of each write. */
  answer: () => Promise<number> | null = () => Promise.resolve(0);

  get isOpen(): boolean {
    return this.state === "open";
  }

  write(request: LinkWrite): Promise<number> | null {
    this.writes.push(request);
    return this.answer();
  }

  shutdown(): void {
    if (this.state === "open") this.state = "shut down";
  }

  close(): void {
    if (this.state === "closed") throw new Error("a link is closed twice");
    this.state = "closed";
  }
}

export class FakePeer {
  readonly clock: SimulatedClock = new SimulatedClock();
  /** The process's limit on dialled links. */
  readonly dialled: Semaphore;
  readonly links: ShardLinks;
  private readonly dials: ((link: NativeLink | null) => void)[] = [];

  constructor(linksMax = 1000) {
    this.dialled = new Semaphore(linksMax);
    const native = { dialled: this.dialled } as NativeLinks;
    const dial = (): Promise<NativeLink | null> => new Promise((resolve) => this.dials.push(resolve));
    this.links = new ShardLinks({ clock: this.clock, native, dial });
  }

  /** The number of dials that wait for their answer. */
  get dialling(): number {
    return this.dials.length;
  }

  async acceptDials(): Promise<FakeLink[]> {
    const links = this.dials.splice(0).map((resolve) => {
      const link = new FakeLink();
      resolve(link as unknown as NativeLink);
      return link;
    });
    await turns();
    return links;
  }

  async refuseDials(): Promise<void> {
    for (const resolve of this.dials.splice(0)) resolve(null);
    await turns();
  }

  /** Makes this many links idle. There must be none yet. */
  async idleLinks(count: number): Promise<FakeLink[]> {
    const links: FakeLink[] = [];
    while (links.length < count) {
      this.links.take();
      await this.acceptDials();
      links.push(this.links.take() as FakeLink);
    }

    for (const link of links) this.links.give(link, true);
    return links;
  }
}
