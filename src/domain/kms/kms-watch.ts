/**
 * KmsWatch asks a KMS server for its state every few seconds, for `sherd status`. The status cannot ask by itself: a
 * node has one second to report, and a silent KMS takes longer to time out.
 */
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import type { Kms, KmsStatus } from "./kms.ts";

const POLL_MS = 10_000;
const ACTION = "Check the KMS, the network, and the credentials that sherd has for the KMS.";

export class KmsWatch {
  readonly loop: Loop;
  private endpoints: KmsStatus["endpoints"] = [];

  /** Creates the watch, whose loop the caller starts. `node` is the name of this node in the findings. */
  constructor(
    private readonly kms: Pick<Kms, "status">,
    private readonly node: string,
    loops: Loops,
  ) {
    this.loop = loops.add({ name: "kms-status", everyMs: POLL_MS, round: (signal) => this.poll(signal) });
  }

  findings(): Finding[] {
    const { node, endpoints } = this;
    const offline = endpoints.filter(({ online }) => !online);
    if (offline.length === 0) return [];

    const causes = offline.map(({ endpoint, reason }) => `${endpoint}: ${reason}`).join("; ");
    const isDown = offline.length === endpoints.length;
    const headline = isDown
      ? `Node ${node} cannot use the KMS, so requests for encrypted objects may fail.`
      : `Node ${node} cannot use all of the KMS servers.`;

    const kind = `kms ${node} ${offline.length}`;
    return [{ state: isDown ? "degraded" : "safe", kind, headline, text: `${headline} (${causes})`, action: ACTION }];
  }

  private async poll(signal: AbortSignal): Promise<void> {
    // A silent KMS must not delay a shutdown.
    const stopped = Promise.withResolvers<null>();
    const onAbort = (): void => stopped.resolve(null);
    signal.addEventListener("abort", onAbort);

    const asking = Promise.race([this.kms.status(), stopped.promise]);
    const status = await asking.finally(() => signal.removeEventListener("abort", onAbort));
    this.endpoints = status?.endpoints ?? [];
  }
}
