/** RemoteNode: the drives of another node, and the connections to it, which come and go. */
import { bad, good } from "../core/fan-out.ts";
import { DriveError, type DriveOutcome } from "../storage/drive/drive.ts";
import type { Connection } from "../sys/connection.ts";
import { CallClient, type ClientOptions } from "./call-client.ts";
import { type Hello, NO_FACTS, type NodeFacts } from "./hello.ts";
import { type Lanes, NodeCalls } from "./node-calls.ts";
import { RemoteDrive } from "./remote-drive.ts";

export class RemoteNode implements Lanes {
  calls: CallClient | null = null;
  data: CallClient | null = null;
  private readonly known = new Map<string, RemoteDrive>();
  /** By id: the numbers that the node gives its drives. */
  private numbers: ReadonlyMap<string, number> = new Map();
  private told: Hello | null = null;
  private lost = Promise.withResolvers<string>();

  private readonly together: NodeCalls;

  constructor(private readonly options: ClientOptions) {
    this.together = new NodeCalls(this, options.room);
  }

  /** The drive with this id, wherever the node has it, and also while it has none. */
  drive(id: string, endpoint: string): RemoteDrive {
    const drive = this.known.get(id) ?? new RemoteDrive({ id, endpoint }, this, this.together);
    this.known.set(id, drive);
    return drive;
  }
  /** All that the node has told, by their numbers. */
  get drives(): readonly RemoteDrive[] {
    return (this.told?.drives ?? []).map(({ id, endpoint }) => this.drive(id, endpoint));
  }
  /** What the node told last. */
  get facts(): NodeFacts {
    return this.told?.facts ?? NO_FACTS;
  }
  /** -1 = the node has no such drive. */
  numberOf(id: string): number {
    return this.numbers.get(id) ?? -1;
  }

  /** Why the present connections were lost, as soon as they are. */
  get loss(): Promise<string> {
    return this.lost.promise;
  }

  /** Takes two new connections, in the place of those that were lost. */
  async attach(calls: Connection, data: Connection): Promise<DriveOutcome<void>> {
    const lost = Promise.withResolvers<string>();
    const ended = (reason: string): void => lost.resolve(reason);
    const judge = (told: Hello): string | null => {
      const refused = this.options.judge?.(told) ?? null;
      if (refused === null) this.learn(told);
      return refused;
    };
    const lanes = [
      new CallClient(calls, { ...this.options, judge, ended }),
      new CallClient(data, { ...this.options, judge: () => null, ended }),
    ] as const;
    const [own, other] = await Promise.all(lanes.map((lane) => lane.hello));
    const isSame = own?.ok === true && other?.ok === true && own.value.facts.start === other.value.facts.start;
    if (!isSame) {
      for (const lane of lanes) lane.close();
      const refused = [own, other].find((answer) => answer?.ok === false);
      return refused?.ok === false ? refused : bad(new DriveError("Faulty", "two nodes answer at the same address"));
    }
    this.close();
    [this.calls, this.data] = lanes;
    this.lost = lost;
    return good(undefined);
  }

  close(reason?: string): void {
    this.calls?.close(reason);
    this.data?.close(reason);
  }

  private learn(told: Hello): void {
    this.told = told;
    this.numbers = new Map(told.drives.map(({ id }, number) => [id, number]));
  }
}
