/** Writes events to an SQL table, a batch in one transaction. The dialects are in postgres.ts and mysql.ts. */
import { SQL } from "bun";
import { messageOf } from "#base/core/message-of.ts";
import {
  type ConnectOptions,
  closeOnAbort,
  type Message,
  MessageRejected,
  recordsOf,
  type TargetConnection,
} from "./connection.ts";

export interface Dialect {
  /** Column definitions by format. */
  readonly columns: { readonly namespace: string; readonly access: string };
  /** Statements, with `TABLE` in place of the table's name. Their parameters: key and value; key; time and value. */
  readonly upsert: string;
  readonly remove: string;
  readonly append: string;
  /** Converts RFC 3339 to the parameter of `append`. */
  time(text: string): string;
  /** Replaces what the database cannot store. */
  storable?(message: Message): Message;
  /** Whether the error says that a value is invalid or too large. */
  isDataError(error: { readonly errno?: unknown; readonly sqlState?: unknown }): boolean;
}

/** A name, optionally with its schema, each plain or quoted. It goes into statements as written, as in MinIO. */
const TABLE_NAME = /^(?:(?:[\p{L}_][\p{L}\p{N}_$]*|"[^"`\\]+"|`[^"`\\]+`)(?:\.(?!$)|$)){1,2}$/u;

/** Connects, and creates the table if it does not exist. */
export async function connectTable(
  server: SQL.PostgresOrMySQLOptions,
  dialect: Dialect,
  { setting, signal }: ConnectOptions,
): Promise<TargetConnection> {
  const table = setting("table");
  if (!TABLE_NAME.test(table)) throw new Error("the name of the table is not a valid SQL identifier");

  const sql = new SQL({ ...server, max: 1 });
  closeOnAbort(signal, () => sql.close({ timeout: 0.001 }));
  await sql.connect();

  const format = setting("format") === "access" ? "access" : "namespace";
  // CREATE TABLE IF NOT EXISTS needs the privilege to create tables even if the table exists.
  await sql
    .unsafe(`SELECT 1 FROM ${table} LIMIT 0`)
    .catch(() => sql.unsafe(`CREATE TABLE IF NOT EXISTS ${table} (${dialect.columns[format]})`));

  const statementOf = (given: Message): [text: string, parameters: string[]] => {
    const message = dialect.storable?.(given) ?? given;
    if (format === "access") return [dialect.append, [dialect.time(message.time), recordsOf(message)]];
    return message.isRemoval ? [dialect.remove, [message.key]] : [dialect.upsert, [message.key, recordsOf(message)]];
  };

  return {
    async send(messages) {
      try {
        await sql.begin(async (transaction) => {
          for (const [template, parameters] of messages.map(statementOf)) {
            const text = template.replace("TABLE", () => table);
            await transaction.unsafe(text, parameters);
          }
        });
      } catch (error) {
        throw dialect.isDataError(error as object) ? new MessageRejected(messageOf(error), true) : error;
      }
    },
  };
}
