/** RemoteNode: a peer's drives and the current connections to it. */
import { bad, good } from "#base/core/fan-out.ts";
import type { Connection } from "#base/sys/connection.ts";
import { DriveError, type DriveOutcome } from "#store/storage/drive/drive.ts";
import { CallClient, type ClientOptions, IDLE_MS } from "./call-client.ts";
import type { ShardLinks } from "./flows/shard-links.ts";
import { type Hello, type LinkOffer, NO_FACTS, type NodeFacts } from "./hello.ts";
import { NodeCalls, type PeerLanes } from "./node-calls.ts";
import { RemoteDrive } from "./remote-drive.ts";

/**
 * The drives of one node, shared by the RemoteNodes of its processes. A drive follows the process that last reported
 * it, because the node may restart with another number of processes.
 */
export class RemoteHost {
  readonly drives = new Map<string, RemoteDrive>();
  /** By the id of the drive. */
  readonly owners = new Map<string, RemoteNode>();

  /** Creates the local view of a peer. `name` is the failure domain of its drives, as in `Drive.host`. */
  constructor(readonly name?: string) {}
}

export class RemoteNode implements PeerLanes {
  calls: CallClient | null = null;
  data: CallClient | null = null;
  /** The node has announced its shutdown. Either connection may close before the other has delivered that. */
  isStopping = false;
  /** What the node last said about links. */
  linkOffer: LinkOffer | undefined;
  /** By id: the numbers that the node gives its drives. */
  private numbers: ReadonlyMap<string, number> = new Map();
  private hello: Hello | null = null;
  private lost = Promise.withResolvers<string>();

  private readonly together: NodeCalls;

  constructor(
    private readonly options: ClientOptions,
    private readonly host = new RemoteHost(),
    readonly links?: ShardLinks | undefined,
  ) {
    this.together = new NodeCalls(this, options.spareBuffers);
  }

  /** The drive with this id, at whatever position the node has it, even while it has none. */
  drive(id: string, endpoint: string): RemoteDrive {
    const { drives, name } = this.host;
    const drive = drives.get(id) ?? new RemoteDrive({ id, endpoint }, this, this.together, name);
    drives.set(id, drive);

    const owner = this.host.owners.get(id) ?? this;
    drive.moveTo(owner, owner.together);
    return drive;
  }

  /** All drives that the node has reported, by their numbers. */
  get drives(): readonly RemoteDrive[] {
    return (this.hello?.drives ?? []).map(({ id, endpoint }) => this.drive(id, endpoint));
  }

  /** Whether the process has opened the store. A further process of a node may own no drive. */
  get hasOpened(): boolean {
    const { processes, deployment } = this.facts;
    return this.drives.length > 0 || (processes > 1 && deployment !== "");
  }

  /** The node's last reported state. */
  get facts(): NodeFacts {
    return this.hello?.facts ?? NO_FACTS;
  }

  /** Returns the node's number for the drive with this id, or -1 if the node has no such drive. */
  numberOf(id: string): number {
    return this.numbers.get(id) ?? -1;
  }

  /** Resolves with the reason when the current connections are lost. */
  get loss(): Promise<string> {
    return this.lost.promise;
  }

  /** Replaces the lost connections with two new ones. See `FramingOptions.wireVersion`. */
  async attach(calls: Connection, data: Connection, wireVersion?: number): Promise<DriveOutcome<void>> {
    const lost = Promise.withResolvers<string>();
    const ended = (reason: string): void => lost.resolve(reason);
    const noteStop = (hello: Hello): null => {
      this.isStopping = hello.facts.isStopping;
      return null;
    };
    const evaluate = (hello: Hello): string | null => {
      noteStop(hello);
      const refused = this.options.evaluate?.(hello) ?? null;
      if (refused === null) this.learn(hello);
      return refused;
    };

    const lanes = [
      new CallClient(calls, { ...this.options, wireVersion, evaluate, ended }),
      new CallClient(data, { ...this.options, wireVersion, evaluate: noteStop, ended, idleMs: () => IDLE_MS.max }),
    ] as const;
    const [own, other] = await Promise.all(lanes.map((lane) => lane.hello));
    const isSame = own?.ok === true && other?.ok === true && own.value.facts.start === other.value.facts.start;
    if (!isSame) {
      for (const lane of lanes) lane.close();
      const refused = [own, other].find((response) => response?.ok === false);
      return refused?.ok === false ? refused : bad(new DriveError("Faulty", "two nodes respond at the same address"));
    }

    this.close();
    this.calls = lanes[0];
    this.data = lanes[1];
    this.lost = lost;
    return good(undefined);
  }

  close(reason?: string): void {
    this.calls?.close(reason);
    this.data?.close(reason);
    this.links?.closeAll();
  }

  private learn(hello: Hello): void {
    // A link knows the drives that its server had when it was dialled.
    if (hello.drives.length !== this.hello?.drives.length) this.links?.closeAll();

    this.hello = hello;
    this.linkOffer = hello.links && { ...hello.links, key: new Uint8Array(hello.links.key) };
    this.numbers = new Map(hello.drives.map(({ id }, number) => [id, number]));
    for (const { id } of hello.drives) {
      this.host.owners.set(id, this);
      this.host.drives.get(id)?.moveTo(this, this.together);
    }
  }
}
