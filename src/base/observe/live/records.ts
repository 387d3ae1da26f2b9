/**
 * The lines of the trace and of the log, as the console and the client read them. Source: docs/reference/admin.md
 * §3.10.
 */

export type HeaderLists = Readonly<Record<string, readonly string[]>>;

/** Its fields are MinIO's, but for `user` and `denial`. Durations are in nanoseconds. */
export interface TraceRecord {
  readonly nodename: string;
  readonly funcname: string;
  readonly time: string;
  readonly path: string;
  readonly dur: number;
  readonly error?: string | undefined;
  readonly bytes?: number | undefined;
  readonly custom?: Readonly<Record<string, string>> | undefined;
  /** The owner of the key, if the request was authenticated. */
  readonly user?: string | undefined;
  readonly denial?: Denial | undefined;
  /** Background work has none. */
  readonly http?: {
    readonly request: {
      method: string;
      path: string;
      rawquery?: string | undefined;
      headers: HeaderLists;
      client: string;
    };
    readonly response: { headers: HeaderLists; body?: string | undefined; statuscode: number };
    readonly stats: { inputbytes: number; outputbytes: number; timetofirstbyte: number };
  };
}

/** A permission that the caller lacks. `bucket` is "" for the service, and `key` is "" for the bucket itself. */
export interface Denial {
  readonly action: string;
  readonly bucket: string;
  readonly key: string;
}

/** `event` and `fields` exist only in sherd, and `ConsoleMsg` only in MinIO. */
export interface LogRecord {
  readonly time: string;
  readonly level: "INFO" | "WARNING" | "ERROR";
  readonly node: string;
  readonly message?: string;
  readonly error?: { readonly message: string };
  readonly event: string;
  readonly fields: Readonly<Record<string, unknown>>;
  readonly ConsoleMsg?: string;
}
