/** Stores events in a MySQL or MariaDB table. The DSN is `user:password@tcp(host:port)/database?tls=true`. */
import { type Connect, splitAddress, tlsOptions } from "./connection.ts";
import { connectTable, type Dialect } from "./sql-table.ts";

/**
 * A character that the column's character set lacks: "incorrect string value" and "conversion impossible". MySQL gives
 * them the general SQLSTATE. Taken for an outage, one key with an emoji would hold up all later events.
 */
const CHARACTER_ERRORS: readonly number[] = [1366, 3988];

const DIALECT: Dialect = {
  columns: {
    // A key is too long for an index. MariaDB allows no primary key on a generated column.
    namespace:
      "key_name VARCHAR(3072) CHARACTER SET utf8mb4 NOT NULL, " +
      "key_hash CHAR(64) GENERATED ALWAYS AS (SHA2(key_name, 256)) STORED, value JSON, UNIQUE KEY (key_hash)",
    access: "event_time DATETIME NOT NULL, event_data JSON",
  },
  upsert: "INSERT INTO TABLE (key_name, value) VALUES (?, ?) ON DUPLICATE KEY UPDATE value = VALUES(value)",
  remove: "DELETE FROM TABLE WHERE key_hash = SHA2(?, 256)",
  append: "INSERT INTO TABLE (event_time, event_data) VALUES (?, ?)",
  time: (text) => text.slice(0, 19).replace("T", " "),
  // SQLSTATE class 22 (data exception).
  isDataError: ({ errno, sqlState }) => /^22...$/.test(String(sqlState)) || CHARACTER_ERRORS.includes(Number(errno)),
};
const DSN = /^(?:([^:]*)(?::(.*))?@)?(?:(tcp|unix)(?:\(([^)]*)\))?)?\/([^/?]*)(?:\?([^/]*))?$/;

/** Returns the `host:port` of a DSN, or "" for a socket or an invalid text. */
export function mysqlAddress(dsn: string): string {
  const [isValid, , , protocol, address = ""] = DSN.exec(dsn) ?? [];
  return isValid === undefined || protocol === "unix" ? "" : address || "localhost:3306";
}

export const connectMysql: Connect = async (options) => {
  const match = DSN.exec(options.setting("dsn_string"));
  if (match === null) throw new Error("dsn_string must have the form user:password@tcp(host:port)/database");

  const [, username = "root", password = "", protocol, address = "", database = "", query] = match;
  const { host, port } = splitAddress(address, 3306);
  const place = protocol === "unix" ? { path: address } : { hostname: host, port };
  const server = { adapter: "mysql", ...place, username, password, database } as const;

  // MySQL 8 encrypts the password with the server's RSA key if there is no TLS.
  const connectPlain = () => connectTable({ ...server, tls: false, allowPublicKeyRetrieval: true }, DIALECT, options);
  const mode = new URLSearchParams(query).get("tls") ?? "false";
  if (mode === "false") return await connectPlain();

  const skipVerify = mode === "skip-verify" || mode === "preferred";
  const tls = { ...(await tlsOptions(options.trust, { skipVerify })), serverName: host };
  const encrypted = connectTable({ ...server, tls }, DIALECT, options);
  return await (mode === "preferred" ? encrypted.catch(connectPlain) : encrypted);
};
