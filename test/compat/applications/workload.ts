/** Workload keeps the applications writing and verifying, and reports each failure that no outage explains. */
import { waitFor } from "../../support/wait-for.ts";
import type { Application } from "./application.ts";
import type { StoreNode } from "./store.ts";

/** The longest pause between an application's rounds. The pauses leave CPU time for four nodes on two cores. */
const PAUSE_MS_MAX = 40_000;

/** The requests that may fail during an outage. */
type Failing = "writes" | "all";

export class Workload implements AsyncDisposable {
  /** The number of commands that have failed during an outage. */
  excusedFailures = 0;
  /** The URLs of the nodes that may fail requests now. */
  private unavailable: readonly string[] = [];
  private failing: Failing = "all";
  /** The applications whose current round overlaps an outage, with the requests that may fail in that round. */
  private readonly excused = new Map<Application, Failing>();
  private wakeUp = Promise.withResolvers<void>();
  private isStopped = false;
  private readonly loops: Promise<unknown>;

  constructor(
    readonly applications: readonly Application[],
    private readonly report: (problem: string) => void,
  ) {
    this.loops = Promise.all(applications.map((application) => this.loop(application)));
  }

  /** Runs `work`, during which the clients of `nodes` may fail. The clients of other nodes must not fail. */
  async duringOutage(nodes: readonly StoreNode[], work: () => Promise<void>, failing: Failing = "all"): Promise<void> {
    this.unavailable = nodes.map(({ url }) => url);
    this.failing = failing;
    for (const application of this.applications) {
      // A round that began during an earlier outage keeps that outage's excuse.
      const isFullyExcused = this.excused.get(application) === "all";
      if (!this.isServed(application) && !isFullyExcused) this.excused.set(application, failing);
    }

    await work();
    this.unavailable = [];
  }

  /** Waits until every application whose node is available has completed another write. */
  async untilAllHaveWritten(): Promise<void> {
    const served = this.applications.filter((application) => this.isServed(application));
    const waits = served.map((application) => {
      const before = application.writes;
      return waitFor(`a write of ${application.name}`, () => application.writes > before);
    });

    this.endPauses();
    await Promise.all(waits);
  }

  /** Makes every pausing application start its next round. */
  endPauses(): void {
    this.wakeUp.resolve();
    this.wakeUp = Promise.withResolvers();
  }

  /** Waits for the running rounds, and starts no new rounds. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.isStopped = true;
    this.wakeUp.resolve();
    await this.loops;
  }

  private isServed({ endpoint }: Application): boolean {
    return !this.unavailable.includes(endpoint);
  }

  private async loop(application: Application): Promise<void> {
    let mustVerifyFirst = true;

    while (!this.isStopped) {
      if (this.isServed(application)) this.excused.delete(application);
      else this.excused.set(application, this.failing);

      // After an outage, the next write could replace damaged data before any check has seen the damage.
      const mayWrite = !mustVerifyFirst || (await this.succeeds(application, "verify"));
      const hasWritten = mayWrite && (await this.succeeds(application, "write"));
      if (hasWritten) await this.succeeds(application, "verify");

      await Promise.race([Bun.sleep(Math.random() * PAUSE_MS_MAX), this.wakeUp.promise]);
      mustVerifyFirst = this.excused.has(application);
    }
  }

  /** Runs a command, and reports a failure unless an outage explains the failure. */
  private async succeeds(application: Application, command: "write" | "verify"): Promise<boolean> {
    const failure = await application.run(command);
    if (failure === null) return true;

    const failing = this.excused.get(application);
    const isExcused = failing === "all" || (failing === "writes" && command === "write");
    if (isExcused) this.excusedFailures++;
    else this.report(failure);
    return false;
  }
}
