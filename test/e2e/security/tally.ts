/** Tally counts events in total, and the maximum in one turn of the event loop. */
import { nextTurn } from "../../unit/base/http/bare-server.ts";

export class Tally {
  all = 0;
  mostInTurn = 0;
  private inTurn = 0;

  add(count = 1): void {
    if (this.inTurn === 0)
      setImmediate(() => {
        this.inTurn = 0;
      });
    this.all += count;
    this.inTurn += count;
    this.mostInTurn = Math.max(this.mostInTurn, this.inTurn);
  }

  async reaches(count: number): Promise<void> {
    while (this.all < count) await nextTurn();
  }
}
