/** Preloaded into a server: the requests of all connections together may hold 300 KB. */
import { HELD_BYTES_MAX } from "#base/http/server.ts";

Object.assign(HELD_BYTES_MAX, { signed: 300_000, unsigned: 300_000 });
