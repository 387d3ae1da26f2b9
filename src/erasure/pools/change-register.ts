/**
 * ChangeRegister: how all nodes learn that documents have changed. The document `config/.sherd-changes` has the number
 * of changes so far, and the paths of the last PATHS_MAX documents that changed. A node that changes documents notes
 * them there and asks the others to look, before it answers its client. Every node also looks by itself each LOOK_MS.
 *
 * What a node remembers of documents is good for GOOD_MS, counted from the beginning of its last look that succeeded.
 * So a node that is cut off knows it by itself. A node without peers does none of this.
 */
import { messageOf } from "../../core/message-of.ts";
import { PEER_TOPIC, type Peers } from "../../core/peers.ts";
import type { Log } from "../../observe/log.ts";
import { type Clock, untilBeat } from "../../sys/clock.ts";
import type { Store } from "../read/store.ts";

const PATH = "config/.sherd-changes";
const PATHS_MAX = 100;
const LOOK_MS = 2_000;
const GOOD_MS = 5_000;
const NOTHING = new Uint8Array(0);

interface Changes {
  /** How many there have been. */
  readonly count: number;
  /** Of the last ones, the newest last. */
  readonly paths: readonly string[];
}

const NO_CHANGES: Changes = { count: 0, paths: [] };

/** Brings a memory up to date with these documents. Null: any document may have changed. */
export type ChangeReader = (paths: readonly string[] | null) => Promise<void> | void;

export interface RegisterOptions {
  readonly documents: Pick<Store, "changeDocument">;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
}

export class ChangeRegister {
  private readonly readers: ChangeReader[] = [];
  /** Changes that this node has taken in. Null: it has not looked yet. */
  private taken: number | null = null;
  private goodUntilMs = 0;
  /** Changed documents that are not in the register yet. */
  private readonly unnoted = new Set<string>();
  private readonly looks = new SharedRuns(() => this.lookNow());
  private lookingByItself: Promise<void> = Promise.resolve();
  private cancelTimer: (() => void) | null = null;
  private isStopped = false;
  private isTold = false;
  private readonly isAlone: boolean;

  constructor(private readonly options: RegisterOptions) {
    this.isAlone = options.peers.others.length === 0;
  }

  /** False: others may have changed documents, and this node cannot know. */
  get isGood(): boolean {
    return this.isAlone || this.options.clock.elapsedMs() < this.goodUntilMs;
  }

  /** `reader` is called with what others change, from the next look on. */
  listen(reader: ChangeReader): void {
    this.readers.push(reader);
  }

  /** Begins to look. Resolves after the first look, whether it succeeded or not. */
  async start(): Promise<void> {
    if (this.isAlone) return;
    this.options.peers.answer(PEER_TOPIC.changes, async () => {
      await this.look();
      return NOTHING;
    });
    await this.lookByItself();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.cancelTimer?.();
    await this.lookingByItself;
  }

  private async lookByItself(): Promise<void> {
    try {
      await this.look();
    } catch (error) {
      this.tell(error);
    }
    if (this.isStopped) return;
    this.cancelTimer = this.options.clock.after(untilBeat(this.options.clock, LOOK_MS), () => {
      this.lookingByItself = this.lookByItself();
    });
  }

  /** Once, until a look succeeds. */
  private tell(error: unknown): void {
    if (!this.isTold) this.options.log.warn("changes of other nodes cannot be read", { message: messageOf(error) });
    this.isTold = true;
  }

  /** Brings all memories of this node up to date. Throws QuorumError if too few drives answer. */
  async look(): Promise<void> {
    if (!this.isAlone) await this.looks.join();
  }

  /**
   * Notes documents that this node has changed, and lets the other nodes take them in. The memories of this node must
   * know them already. Throws QuorumError if they cannot be noted. That is tried again with each look.
   */
  async announce(paths: Iterable<string>): Promise<void> {
    if (this.isAlone) return;
    for (const path of paths) this.unnoted.add(path);
    if (this.unnoted.size === 0) return;
    await this.looks.join();
    // A node that does not answer learns it when it looks by itself.
    await Promise.all(this.options.peers.others.map((peer) => peer.ask(PEER_TOPIC.changes, NOTHING)));
  }

  /** Reads the register, notes there what is not noted yet, and takes in what others have changed. */
  private async lookNow(): Promise<void> {
    const beganMs = this.options.clock.elapsedMs();
    const added = [...this.unnoted];
    this.unnoted.clear();
    let found: Changes = NO_CHANGES;
    try {
      await this.options.documents.changeDocument(PATH, (bytes) => {
        found = decoded(bytes);
        if (added.length === 0) return bytes;
        return encoded({ count: found.count + added.length, paths: [...found.paths, ...added].slice(-PATHS_MAX) });
      });
    } catch (error) {
      for (const path of added) this.unnoted.add(path);
      throw error;
    }
    const { count, paths } = found;
    const missed = count - (this.taken ?? count);
    // There are fewer than before if the register was removed or damaged.
    const changed = missed < 0 || missed > paths.length ? null : paths.slice(paths.length - missed);
    if (missed !== 0 && !(await this.takeIn(changed))) return;
    this.taken = count + added.length;
    this.goodUntilMs = beganMs + GOOD_MS;
    this.isTold = false;
  }

  /** False: a memory is out of date, for example because a document is damaged. The next look tries again. */
  private async takeIn(changed: readonly string[] | null): Promise<boolean> {
    try {
      for (const reader of this.readers) await reader(changed);
      return true;
    } catch (error) {
      this.tell(error);
      return false;
    }
  }
}

/** Runs the same work again and again, one run after the other. Who comes before a run begins shares it. */
class SharedRuns {
  private last: Promise<void> = Promise.resolve();
  private next: Promise<void> | null = null;

  constructor(private readonly work: () => Promise<void>) {}

  join(): Promise<void> {
    if (this.next !== null) return this.next;
    const begin = (): Promise<void> => {
      this.next = null;
      return this.work();
    };
    this.last = this.last.then(begin, begin);
    this.next = this.last;
    return this.next;
  }
}

/** What cannot be read counts as empty: everybody reads all documents again then. */
function decoded(bytes: Uint8Array | null): Changes {
  try {
    const { count, paths } = JSON.parse(new TextDecoder().decode(bytes ?? NOTHING)) as Partial<Changes>;
    return Number.isSafeInteger(count) && Array.isArray(paths) ? { count: count as number, paths } : NO_CHANGES;
  } catch (error) {
    if (error instanceof SyntaxError) return NO_CHANGES;
    throw error;
  }
}
function encoded(changes: Changes): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(changes));
}
