/**
 * SqliteTables: each OrderedTable is a SQLite file in WAL mode. A worker writes each table; this thread reads it
 * through a read-only connection. Reading 1,000 rows takes about 0.4 ms, finding a key 10 µs. Writing a row takes the
 * worker 18 µs.
 */

import { Database, type Statement } from "bun:sqlite";
import { messageOf } from "#base/core/message-of.ts";
import {
  type OrderedTable,
  type SecondaryGroup,
  type SecondaryRow,
  type TableBatch,
  TableError,
  type TableRange,
  type TableRow,
  type Tables,
  type Written,
} from "./ordered-table.ts";
import {
  isCorruption,
  type MissedRead,
  openDatabase,
  type Reply,
  TRANSACTION_NOTE,
  type WriterCommand,
  type WriterRequest,
} from "./sqlite-messages.ts";

/** In the compiled executable, entry points keep their paths below `src`. */
const WORKER = new URL(
  import.meta.url.includes("/$bunfs/") ? "./base/sys/sqlite-writer.js" : "./sqlite-writer.ts",
  import.meta.url,
);
const CACHE_KIB = 4096;
/** After this many attempts, a read may block on the drive. A drive that has responded this often is not hung. */
const TRIES_MAX = 1_000;

/** Gives pages checksums, and makes SQLite on this thread read from the page cache only (`codec/cached-reads.ts`). */
export interface CachedReadLayer {
  /** The SQLite extension that must be loaded first. */
  readonly extension: { readonly library: string; readonly entryPoint: string };
  readonly layer: string;
  readonly writerLayer: string;
  /** Restricts reads to the page cache: until `stop`, a read that would wait for the drive fails. */
  start(): void;
  stop(): void;
  /** Returns the part of the file whose read failed, or null. */
  missed(): MissedRead | null;
}

interface Waiting {
  resolve(reply: Reply): void;
  reject(error: TableError): void;
}

export class SqliteTables implements Tables {
  /** The page cache of each table. */
  private readonly cacheKib: number;
  private readonly writers = new Map<string, TableWriter>();
  private readonly cached: CachedReadLayer;

  constructor(cached: CachedReadLayer, cacheBytes = Number.POSITIVE_INFINITY) {
    this.cacheKib = Math.min(CACHE_KIB, Math.ceil(cacheBytes / 1024));
    this.cached = cached;

    const any = new Database(":memory:");
    any.loadExtension(this.cached.extension.library, this.cached.extension.entryPoint);
    any.close();
  }

  async open(path: string): Promise<OrderedTable | "absent" | "damaged"> {
    return await this.start(path, false);
  }

  async create(path: string): Promise<OrderedTable> {
    const made = await this.start(path, true);
    if (typeof made === "string") throw new TableError("Io", `${path}: a new table is ${made}`);
    return made;
  }

  async close(): Promise<void> {
    for (const writer of this.writers.values()) writer.end();
    this.writers.clear();
    await Promise.resolve();
  }

  private async start(path: string, fresh: boolean): Promise<OrderedTable | "absent" | "damaged"> {
    const writer = this.writers.get(path) ?? new TableWriter(path);
    this.writers.set(path, writer);

    const { result } = await writer.send({ op: "open", path, fresh, layer: this.cached.writerLayer });
    if (result === "absent" || result === "damaged") return result;

    try {
      return new SqliteTable(path, writer, this.cached, this.cacheKib);
    } catch (error) {
      await writer.send({ op: "close" });
      if (isCorruption(error)) return "damaged";
      throw tableError(path, error);
    }
  }
}

/**
 * The worker of one table, started by the first request. Each table has its own, so that a hung drive does not stop
 * the others.
 */
class TableWriter {
  private worker: Worker | null = null;
  private readonly waiting = new Map<number, Waiting>();
  private lastId = 0;

  constructor(private readonly path: string) {}

  async send(request: WriterCommand): Promise<Reply> {
    this.worker ??= this.begin();
    const { worker } = this;

    const { promise, resolve, reject } = Promise.withResolvers<Reply>();
    const id = ++this.lastId;
    this.waiting.set(id, { resolve, reject });

    worker.ref(); // keeps the process alive until the worker has responded
    worker.postMessage({ id, request } satisfies WriterRequest);

    const reply = await promise;
    if (reply.result === "failed") throw new TableError("Io", `${this.path}: ${reply.message}`);
    return reply;
  }

  end(): void {
    this.worker?.terminate();
    this.worker = null;
    this.fail("the tables are closed");
  }

  private begin(): Worker {
    // Without `smol` the heap of each worker gathers tens of megabytes of garbage before its first collection.
    const worker = new Worker(WORKER.href, { ref: false, smol: true });

    worker.onmessage = ({ data }: { data: Reply }): void => {
      const waiting = this.waiting.get(data.id);
      this.waiting.delete(data.id);
      if (this.waiting.size === 0) worker.unref();
      waiting?.resolve(data);
    };

    worker.onerror = ({ message }): void => {
      this.worker = null;
      this.fail(`the worker ended: ${message}`);
    };
    return worker;
  }

  private fail(why: string): void {
    const all = [...this.waiting.values()];
    this.waiting.clear();
    for (const { reject } of all) reject(new TableError("Io", `${this.path}: ${why}`));
  }
}

/** Its parameters: the group, the first key, the end and the limit. */
type RangeStatement = Statement<TableRow, [string, string, string | null, number]>;

class SqliteTable implements OrderedTable {
  private readonly db: Database;
  private readonly ranges: readonly RangeStatement[];
  private readonly begin: Statement;
  private readonly commit: Statement;

  constructor(
    private readonly path: string,
    private readonly writer: TableWriter,
    private readonly cached: CachedReadLayer,
    cacheKib: number,
  ) {
    this.db = openDatabase(path, "read", cached.layer);
    this.db.run(`pragma cache_size = -${cacheKib}`);

    this.begin = this.db.prepare("begin");
    this.commit = this.db.prepare("commit");

    const prepared = (columns: string, from: string, end: string): RangeStatement =>
      this.db.prepare(`select ${columns} from rows where grp = ?1 and key ${from} ?2 and ${end} order by key limit ?4`);
    this.ranges = ["key, value, null as extra", "key, value, extra"].flatMap((columns) =>
      [">", ">="].flatMap((from) => [prepared(columns, from, "?3 is null"), prepared(columns, from, "key < ?3")]),
    );
  }

  async read<T>(work: () => T): Promise<T> {
    for (let tries = 1; ; tries++) {
      const tried = this.tryRead(work, tries > TRIES_MAX ? null : this.cached);
      if ("value" in tried) return tried.value;
      this.requireDone(await this.writer.send({ op: "fetch", missed: tried.missed }));
    }
  }

  private tryRead<T>(
    work: () => T,
    cached: CachedReadLayer | null,
  ): { readonly value: T } | { readonly missed: MissedRead } {
    cached?.start();
    try {
      this.guarded(() => this.begin.run());
      try {
        return { value: work() };
      } finally {
        if (this.db.inTransaction) this.guarded(() => this.commit.run());
      }
    } catch (error) {
      const missed = cached?.missed() ?? null;
      if (missed === null) throw error;
      return { missed };
    } finally {
      cached?.stop();
    }
  }

  range({ group, from, inclusive, before, limit, withExtra }: TableRange): readonly TableRow[] {
    const which = (withExtra ? 4 : 0) + (inclusive ? 2 : 0) + (before === null ? 0 : 1);
    return this.guarded(() => this.ranges[which]?.all(group, from, before, limit) ?? []);
  }

  own(group: string, key: string): string | null {
    return this.guarded(() => {
      const row = this.db.query("select own from rows where grp = ?1 and key = ?2").get(group, key);
      return row === null ? null : (row as { own: string }).own;
    });
  }

  sums(...groups: readonly string[]): ReadonlyMap<number, number> {
    const sql = `select id, sum(amount) as amount from sums where grp in (select value from json_each(?1))
      group by id having sum(amount) <> 0`;
    return this.guarded(() => {
      const rows = this.db.query(sql).all(JSON.stringify(groups));
      return new Map((rows as { id: number; amount: number }[]).map(({ id, amount }) => [id, amount]));
    });
  }

  secondaryGroups(prefix: string, after: string, limit: number): readonly SecondaryGroup[] {
    const sql = `select grp as "group", count as "rows", amount,
      (select min(key) from secondary_rows where grp = sums.grp) as firstKey
      from secondary_sums as sums where grp >= max(?1, ?2) and grp <> ?2 and grp < ?1 || char(0x10ffff)
      order by grp limit ?3`;
    return this.guarded(() => this.db.query(sql).all(prefix, after, limit) as SecondaryGroup[]);
  }

  secondaryRange(group: string, after: string, limit: number): readonly Omit<SecondaryRow, "group">[] {
    const sql = "select key, amount from secondary_rows where grp = ?1 and key > ?2 order by key limit ?3";
    return this.guarded(() => this.db.query(sql).all(group, after, limit) as SecondaryRow[]);
  }

  notes(): ReadonlyMap<string, string> {
    return this.guarded(() => {
      const rows = this.db.query("select name, value from notes where name <> ?1").all(TRANSACTION_NOTE);
      return new Map((rows as { name: string; value: string }[]).map(({ name, value }) => [name, value]));
    });
  }

  async write(batch: TableBatch): Promise<Written> {
    const { result, message } = await this.writer.send({ op: "write", batch: JSON.stringify(batch) });
    if (typeof result === "string") throw new TableError("Damaged", `${this.path}: ${message}`);
    return result;
  }

  async sync(): Promise<void> {
    this.requireDone(await this.writer.send({ op: "sync" }));
  }

  async check(): Promise<boolean> {
    const { result } = await this.writer.send({ op: "check" });
    return result === "fine";
  }

  async close(): Promise<void> {
    for (const statement of [...this.ranges, this.begin, this.commit]) statement.finalize();
    this.db.close();
    this.requireDone(await this.writer.send({ op: "close" }));
  }

  private requireDone({ result, message }: Reply): void {
    if (result !== "done") throw new TableError("Damaged", `${this.path}: ${message}`);
  }

  private guarded<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw tableError(this.path, error);
    }
  }
}

function tableError(path: string, error: unknown): TableError {
  const explanation = messageOf(error);
  return new TableError(isCorruption(error) ? "Damaged" : "Io", `${path}: ${explanation}`, {}, { cause: error });
}
