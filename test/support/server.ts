/**
 * The harness of the HTTP tests: a server on four fresh folders, and a client that signs requests and returns answers.
 * Call `startServer` in beforeAll and `stop` in afterAll. It listens on loopback, on any free port.
 */
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ENGINE_OPTIONS } from "#base/sys/process-life.ts";
import { exchange, type RawAnswer } from "../e2e/api/raw-http.ts";
import { FROM_SOURCES, PROGRAM } from "./program.ts";
import { reservePort } from "./reserve-port.ts";
import { ServerProcess, type StartOptions } from "./server-process.ts";
import { amzDate, type ChunkedForm, chunkedBody, type Keys, sha256, sign } from "./signer.ts";

export const KEYS: Keys = { user: "wire-admin", secret: "wire-admin-secret", region: "us-east-1" };

/** The environment of a test whose subject is a single process, even in a run that asks for several. */
export const ONE_PROCESS = { SHERD_PROCESSES: "1" } as const;

export interface Options {
  /** Encoded, without "?". */
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent, but not signed. */
  readonly unsignedHeaders?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** x-amz-content-sha256; default: of the body. null = no such header. */
  readonly payload?: string | null;
  readonly keys?: Keys;
  readonly dateMs?: number;
  /** No authorization at all. */
  readonly anonymous?: boolean;
  /** Sign the URL instead, for so many seconds. */
  readonly presignSeconds?: number;
  readonly chunked?: ChunkedForm;
  readonly host?: string;
}

export interface Answer extends RawAnswer {
  readonly text: string;
  /** <Code> of an error document, or of HEAD's header. */
  readonly code: string | undefined;
}

export interface S3Server {
  readonly host: string;
  readonly port: number;
  readonly root: string;
  /** Kills the server's process, and restarts it on the same port. `changes` add to the environment of that start. */
  restart(whileDown?: () => Promise<void>, changes?: Readonly<Record<string, string>>): Promise<void>;
  /** Kills the server, and starts one that must refuse to serve. Returns what that prints. `restart` may follow. */
  refusal(changes?: Readonly<Record<string, string>>, otherDrives?: string): Promise<string>;
  /** Stops the server cleanly, and keeps its drives for `restart`. */
  halt(): Promise<void>;
  /** Sends a request that makes the server restart itself. */
  whenListeningAgain(ask: () => Promise<unknown>): Promise<void>;
  call(method: string, path: string, options?: Options): Promise<Answer>;
  /** The next line of the log that fits; it is waited for. */
  logged(wanted: RegExp): Promise<string>;
  /** Bytes as they are. */
  raw(...pieces: (string | Uint8Array)[]): Promise<Answer>;
  stop(beforeRemoval?: () => Promise<void>): Promise<void>;
}

/** `root`: a folder with drives `d1` to `d4` that the test has prepared. `stop` removes it. */
export async function startServer(
  environment: Readonly<Record<string, string>> = {},
  root = mkdtempSync(join(tmpdir(), "sherd-s3-")),
  drives = "./d{1...4}",
): Promise<S3Server> {
  // A preloaded file changes the sources while they are loaded, which it cannot do to an executable.
  const program = environment["BUN_OPTIONS"] === undefined ? PROGRAM : FROM_SOURCES;
  const keys = { SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  const at = { host: "127.0.0.1", port: reservePort() };
  const optionsOf = (changes: StartOptions["env"] = {}, endpoints = drives): StartOptions => ({
    cwd: root,
    program,
    endpoints: [endpoints],
    flags: ["--address", `${at.host}:${at.port}`],
    env: { ...ENGINE_OPTIONS, ...keys, ...environment, ...changes },
  });

  let server = await ServerProcess.start(optionsOf());
  /** How many lines of its output `logged` has taken or skipped. */
  let taken = 0;

  return {
    ...at,
    root,
    call: (method, path, options = {}) => callAt(at, method, path, options),
    raw: async (...pieces) => shown(await exchange(at, pieces)),
    async logged(wanted) {
      const line = await server.untilFound(() => server.lines.slice(taken).find((one) => wanted.test(one)));
      if (line === null) throw new Error(`the server wrote no line ${wanted}: ${server.lines.join("\n")}`);
      taken = server.lines.indexOf(line, taken) + 1;
      return line;
    },
    async restart(whileDown, changes) {
      await server.kill();
      await whileDown?.();
      server = await ServerProcess.start(optionsOf(changes));
      taken = 0;
    },
    async halt() {
      await server.stop();
    },
    async refusal(changes, otherDrives) {
      await server.kill();
      server = ServerProcess.spawn(optionsOf(changes, otherDrives));
      if ((await server.until(({ event }) => event === "listening")) !== null)
        throw new Error("the server has started");
      return server.errorText.value;
    },
    async whenListeningAgain(ask) {
      const starts = () => server.log().filter(({ event }) => event === "listening");
      const before = starts().length;
      await ask();
      if ((await server.untilFound(() => starts()[before])) === null) throw new Error("the server has ended");
    },
    async stop(beforeRemoval) {
      const code = await server.stop();
      await beforeRemoval?.();
      rmSync(root, { recursive: true, force: true });
      if (code !== 0) throw new Error(`the server ended with ${code}: ${server.errorText.value}`);
    },
  };
}

export async function callAt(
  at: { host: string; port: number },
  method: string,
  path: string,
  options: Options,
): Promise<Answer> {
  const { head, body } = requestOf(at, method, path, options);
  return shown(await exchange(at, [head, body], method === "HEAD"));
}

/** The request's bytes. */
export function requestOf(
  at: { host: string; port: number },
  method: string,
  path: string,
  options: Options,
): { head: string; body: Uint8Array } {
  const keys = options.keys ?? KEYS;
  const content = typeof options.body === "string" ? Buffer.from(options.body) : (options.body ?? new Uint8Array(0));
  const date = amzDate(options.dateMs ?? Date.now());
  const presigned = options.presignSeconds !== undefined;
  const payload = options.payload === undefined ? (presigned ? "UNSIGNED-PAYLOAD" : sha256(content)) : options.payload;
  const headers: Record<string, string> = { host: options.host ?? `${at.host}:${at.port}`, ...options.headers };
  if (options.chunked !== undefined) headers["x-amz-decoded-content-length"] ??= String(content.length);
  let query = options.query ?? "";
  let authorization = "";
  let body: Uint8Array = content;
  if (presigned) {
    const signedNames = Object.keys(headers).sort().join("%3B");
    const scope = encodeURIComponent(
      `${keys.user}/${date.slice(0, 8)}/${keys.region}/${keys.service ?? "s3"}/aws4_request`,
    );
    query += `${query === "" ? "" : "&"}X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${scope}&X-Amz-Date=${date}&X-Amz-Expires=${options.presignSeconds}&X-Amz-SignedHeaders=${signedNames}`;
    query += `&X-Amz-Signature=${sign(keys, { method, path, query, headers, payload: payload ?? "UNSIGNED-PAYLOAD", date }).signature}`;
  } else if (options.anonymous !== true) {
    headers["x-amz-date"] = date;
    if (payload !== null) headers["x-amz-content-sha256"] = payload;
    const made = sign(keys, { method, path, query, headers, payload: payload ?? sha256(""), date });
    authorization = `AWS4-HMAC-SHA256 Credential=${keys.user}/${made.scope}, SignedHeaders=${made.signedHeaders}, Signature=${made.signature}`;
    if (options.chunked !== undefined)
      body = chunkedBody(keys, content, options.chunked, { date, seed: made.signature });
  } else if (payload !== null && options.payload !== undefined) headers["x-amz-content-sha256"] = payload;
  const all: Record<string, string> = { ...headers, ...options.unsignedHeaders };
  if (authorization !== "") all["authorization"] = authorization;
  if (body.length > 0 || method === "PUT" || method === "POST") all["content-length"] ??= String(body.length);
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  return { head: `${method} ${path}${query === "" ? "" : `?${query}`} HTTP/1.1\r\n${lines.join("")}\r\n`, body };
}

/** Decodes the body only on demand: for megabytes of binary data that costs more than the request. */
function shown(answer: RawAnswer): Answer {
  return {
    ...answer,
    get text() {
      return answer.body.toString("utf8");
    },
    get code() {
      return /<Code>([^<]*)/.exec(this.text)?.[1] ?? answer.headers.get("x-minio-error-code");
    },
  };
}

// ---- common helpers

export function md5(data: string | Uint8Array): Buffer {
  return createHash("md5").update(data).digest();
}
export function md5Header(data: string | Uint8Array): Record<string, string> {
  return { "content-md5": md5(data).toString("base64") };
}
/** Texts of all elements of this name, in order. */
export function texts(xml: string, name: string): string[] {
  return [...xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g"))].map((m) => m[1] as string);
}
export async function enableVersioning(server: S3Server, bucket: string, status = "Enabled"): Promise<void> {
  const body = `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
  const answer = await server.call("PUT", `/${bucket}`, { query: "versioning", body });
  if (answer.status !== 200) throw new Error(answer.text);
}
/** A multipart upload begun; its id. */
export async function beginUpload(
  server: S3Server,
  path: string,
  headers: Record<string, string> = {},
): Promise<string> {
  const answer = await server.call("POST", path, { query: "uploads", headers });
  const id = texts(answer.text, "UploadId")[0];
  if (id === undefined) throw new Error(answer.text);
  return id;
}
export function completeDocument(parts: readonly { number: number; etag: string; extra?: string }[]): string {
  const list = parts.map(
    (p) => `<Part><PartNumber>${p.number}</PartNumber><ETag>${p.etag}</ETag>${p.extra ?? ""}</Part>`,
  );
  return `<CompleteMultipartUpload>${list.join("")}</CompleteMultipartUpload>`;
}
