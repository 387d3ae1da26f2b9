/** Stores events in a PostgreSQL table. The connection string has the syntax of libpq: keywords, or a URL. */
import { type Connect, splitAddress, tlsOptions } from "./connection.ts";
import { connectTable, type Dialect } from "./sql-table.ts";

const DIALECT: Dialect = {
  columns: {
    namespace: "key VARCHAR PRIMARY KEY, value JSONB",
    access: "event_time TIMESTAMP WITH TIME ZONE NOT NULL, event_data JSONB",
  },
  // A text that is bound directly to JSONB would be stored as a JSON string.
  upsert:
    "INSERT INTO TABLE (key, value) VALUES ($1, $2::text::jsonb) ON CONFLICT (key) DO UPDATE SET value = EXCLUDED.value",
  remove: "DELETE FROM TABLE WHERE key = $1",
  append: "INSERT INTO TABLE (event_time, event_data) VALUES ($1::text::timestamptz, $2::text::jsonb)",
  time: (text) => text,
  // VARCHAR and JSONB reject NUL, which keys and metadata may contain. The event would be dropped.
  storable: (message) => ({
    ...message,
    key: message.key.replaceAll("\0", "\ufffd"),
    record: message.record.replace(/\\(?:u0000|.)/g, (text) => (text === "\\u0000" ? "\ufffd" : text)),
  }),
  // SQLSTATE classes 22 (data exception) and 54 (limit exceeded).
  isDataError: ({ errno }) => /^(?:22|54)...$/.test(String(errno)),
};
const SSL_MODES: readonly string[] = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];

export const connectPostgres: Connect = async (options) => {
  const values = parseConnectionString(options.setting("connection_string"));
  const value = (name: string): string => values.get(name) ?? "";
  const mode = value("sslmode") || "require"; // MinIO's default
  if (!SSL_MODES.includes(mode)) throw new Error(`sslmode must be one of ${SSL_MODES.join(", ")}`);

  const host = value("host") || "localhost";
  const port = Number(value("port") || 5432);
  const username = value("user") || "postgres";
  const server = {
    adapter: "postgres",
    ...(host.startsWith("/") ? { path: `${host}/.s.PGSQL.${port}` } : { hostname: host }),
    port,
    username,
    password: value("password"),
    database: value("dbname") || username,
    connection: value("search_path") === "" ? {} : { search_path: value("search_path") },
  } as const;

  const connectPlain = () => connectTable({ ...server, tls: false }, DIALECT, options);
  if (mode === "disable" || host.startsWith("/")) return await connectPlain();

  const skipVerify = !mode.startsWith("verify") && value("sslrootcert") === "";
  const files = { ca: value("sslrootcert"), cert: value("sslcert"), key: value("sslkey"), skipVerify };
  const tls = { ...(await tlsOptions(options.trust, files)), serverName: host };
  const encrypted = connectTable({ ...server, tls }, DIALECT, options);
  return await (mode === "allow" || mode === "prefer" ? encrypted.catch(connectPlain) : encrypted);
};

/** Returns the `host:port` of a connection string, or "" for a socket or an invalid text. */
export function postgresAddress(text: string): string {
  try {
    const values = parseConnectionString(text);
    const host = values.get("host") || "localhost";
    const port = values.get("port") || 5432;
    return host.startsWith("/") ? "" : `${host.includes(":") ? `[${host}]` : host}:${port}`;
  } catch {
    return ""; // the connection reports it
  }
}

/** Returns the parameters by libpq's keywords. Throws without quoting the text, which has a password. */
function parseConnectionString(text: string): Map<string, string> {
  const invalid = new Error("connection_string is neither a list of keyword=value nor a postgres:// URL");
  if (/^postgres(?:ql)?:\/\//.test(text)) {
    const url = URL.parse(text);
    if (url === null) throw invalid;

    const { host, port } = splitAddress(url.host, 5432);
    const parts = {
      host,
      port: String(port),
      user: url.username,
      password: url.password,
      dbname: url.pathname.slice(1),
    };
    const decoded = Object.entries(parts).map(([name, value]) => [name, decodeURIComponent(value)] as const);
    return new Map([...decoded, ...url.searchParams]);
  }

  const values = new Map<string, string>();
  const pair = /\s*(\w+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s\\]|\\.)*))\s*/y;
  while (pair.lastIndex < text.length) {
    const [, name, quoted, plain = ""] = pair.exec(text) ?? [];
    if (name === undefined) throw invalid;
    values.set(name, (quoted ?? plain).replace(/\\(.)/g, "$1"));
  }
  return values;
}
