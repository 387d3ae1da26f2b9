/**
 * Traffic: clients that write, read, list and delete keys of their own, one request at a time each, through any of the
 * given nodes. Each response is checked against what was acknowledged. Some keys are written once and left for the
 * audit.
 */
import { createHash } from "node:crypto";
import type { Answer, CallOptions, S3Client } from "./s3-client.ts";
import { waitFor } from "./wait-for.ts";

const SIZES = [0, 500, 500, 30_000, 30_000, 300_000, 2_000_000];
const KEYS_EACH = 4;

/** "size words"; null = absent. */
type Content = string | null;

export function bytesOf(content: string): Buffer {
  return Buffer.alloc(Number.parseInt(content, 10), `${content} `);
}

/** A small repeatable generator. */
export function randomOf(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}

export function completion(parts: readonly Answer[]): string {
  const named = parts.map(({ headers }, i) => `<PartNumber>${i + 1}</PartNumber><ETag>${headers.get("etag")}</ETag>`);
  return `<CompleteMultipartUpload><Part>${named.join("</Part><Part>")}</Part></CompleteMultipartUpload>`;
}

/** The query that names the upload which this response began. */
export function uploadOf({ text }: Answer): string {
  return `uploadId=${encodeURIComponent(/<UploadId>([^<]*)/.exec(text)?.[1] ?? "")}`;
}

/** Real time, which only trials use. */
export interface Pace {
  /** Called after each operation of a client. */
  pause(): Promise<void>;
  elapsedMs(): number;
}

export interface TrafficOptions {
  readonly through: readonly S3Client[];
  /** `/bucket/prefix`. */
  readonly below: string;
  readonly clients: number;
  /** Without it, clients never pause and requests are not timed. */
  readonly pace?: Pace;
  readonly seed?: number;
  /** Set this if the test fills drives. Status 507 then counts as a refusal instead of a wrong response. */
  readonly mayBeFull?: boolean;
}

/** What the clients saw during one call of `Traffic.observe`. */
export interface Observation {
  /** The number of GetObject requests that were not refused. */
  readonly reads: number;
  /** Each kind of refusal once, as status and error code: for example "503 SlowDownWrite". */
  readonly refused: readonly string[];
  /** All wrong responses since the traffic began. */
  readonly wrong: readonly string[];
}

export class Traffic implements AsyncDisposable {
  /** What each path may hold: the content that was acknowledged or read last, then those of failed writes since. */
  readonly known = new Map<string, readonly Content[]>();
  /** Responses that no injected fault can explain. */
  readonly wrong: string[] = [];
  /** Requests that got 503 or no response, or 507 with `mayBeFull`. */
  readonly refused: string[] = [];
  slowest = { ms: 0, request: "" };
  acknowledged = 0;
  private turn = 0;
  private reads = 0;
  private readonly refusalKinds = new Set<string>();
  /** The number of operations that each client has finished, by the client's folder. */
  private readonly finished = new Map<string, number>();
  private isOver = false;
  private readonly random: () => number;
  private readonly clients: readonly Promise<void>[];

  constructor(private readonly options: TrafficOptions) {
    this.random = randomOf(options.seed ?? process.pid);
    this.clients = Array.from({ length: options.clients }, (_, i) => this.run(`${options.below}/${i}`));
  }

  async stop(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.clients);
  }
  /** Does not wait: a request may be with a frozen node. */
  [Symbol.asyncDispose](): Promise<void> {
    this.isOver = true;
    return Promise.resolve();
  }

  /** Stops, and reads every key. Returns all wrong responses since the beginning. */
  async audit(through: readonly S3Client[]): Promise<readonly string[]> {
    await this.stop();
    for (const path of this.known.keys()) {
      const answer = await waitFor(`a read of ${path} that is not refused`, async () => {
        const read = await this.pick(through).get(path);
        return !this.isRefusal(read) && read;
      });
      this.evaluateReadConditions(path, answer);
    }
    return this.wrong;
  }

  /**
   * Like `audit`, but reads each key only once, so that a refusal counts as a wrong response.
   *
   * Pass "deleted or in doubt" to accept 503 for deleted keys. A drive that missed a delete still has its stale copy,
   * and the key is in doubt if no other drive is left to outvote that copy.
   */
  async auditWithoutRetries(
    client: S3Client,
    deleted: "deleted" | "deleted or in doubt" = "deleted",
  ): Promise<readonly string[]> {
    await this.stop();

    for (const [path, [acknowledged]] of this.known) {
      const answer = await client.get(path);
      const isExcused = deleted === "deleted or in doubt" && acknowledged === null && answer.status === 503;
      if (!isExcused) this.evaluateReadConditions(path, answer);
    }
    return this.wrong;
  }

  /** Waits until each client has run at least `operations` new operations, and returns what the clients saw. */
  async observe(operations: number): Promise<Observation> {
    // Operations that are already running may have begun before the caller injected or removed a fault.
    await this.waitForOperations(1);
    this.reads = 0;
    this.refusalKinds.clear();

    await this.waitForOperations(operations);
    return { reads: this.reads, refused: [...this.refusalKinds].sort(), wrong: [...this.wrong] };
  }

  private async waitForOperations(count: number): Promise<void> {
    const before = [...this.finished];
    await waitFor(`${count} operations of each client`, () =>
      before.every(([folder, finished]) => (this.finished.get(folder) ?? 0) >= finished + count),
    );
  }

  private isRefusal({ status }: Answer): boolean {
    return status === 0 || status === 503 || (status === 507 && this.options.mayBeFull === true);
  }

  private elapsedMs(): number {
    return this.options.pace?.elapsedMs() ?? 0;
  }

  private pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.random() * of.length)] as T;
  }

  private async run(folder: string): Promise<void> {
    for (let finished = 0; !this.isOver; finished++) {
      this.finished.set(folder, finished);

      const path = `${folder}/${Math.floor(this.random() * KEYS_EACH)}`;
      const content = `${this.pick(SIZES)} ${path} ${this.turn++}`;
      const what = this.random();
      if (what < 0.05) await this.put(`${folder}/once-${this.turn}`, content);
      else if (what < 0.35) await this.put(path, content);
      else if (what < 0.4) await this.upload(path, content);
      else if (what < 0.5) this.wrote(path, null, await this.call("DELETE", path));
      else if (what < 0.6) await this.list(path);
      else await this.get(path);
      await this.options.pace?.pause();
    }
  }

  private async call(method: string, path: string, options: CallOptions = {}): Promise<Answer> {
    const client = this.pick(this.options.through);
    const began = this.elapsedMs();
    const answer = await client.call(method, path, options);
    const ms = Math.round(this.elapsedMs() - began);
    const bytes = options.body instanceof Uint8Array ? options.body.length : answer.bytes.length;
    const request = `${new Date().toISOString()} ${method} ${client.urlOf(path, options.query)}, ${bytes} bytes`;
    if (ms > this.slowest.ms) this.slowest = { ms, request };

    if (this.isRefusal(answer)) {
      this.refused.push(`${request}: ${answer.text}`);
      this.refusalKinds.add(`${answer.status} ${answer.code || answer.text}`);
    } else if (answer.status >= 300 && answer.code !== "NoSuchKey") {
      this.wrong.push(`${request}: ${answer.text}`);
    }
    return answer;
  }

  private async put(path: string, content: string): Promise<void> {
    this.wrote(path, content, await this.call("PUT", path, { body: bytesOf(content) }));
  }

  private async upload(path: string, content: string): Promise<void> {
    const begun = await this.call("POST", path, { query: "uploads" });
    if (begun.status !== 200) return;
    const query = uploadOf(begun);
    const part = await this.call("PUT", path, { query: `partNumber=1&${query}`, body: bytesOf(content) });
    if (part.status === 200)
      this.wrote(path, content, await this.call("POST", path, { query, body: completion([part]) }));
  }

  private wrote(path: string, content: Content, { status, code }: Answer): void {
    const isDone = status >= 200 && status < 300 && code === "";
    if (isDone) this.acknowledged++;
    this.known.set(path, isDone ? [content] : [...(this.known.get(path) ?? [null]), content]);
  }

  private async get(path: string): Promise<void> {
    const answer = await this.call("GET", path);
    if (this.isRefusal(answer)) return;

    this.reads++;
    this.evaluateReadConditions(path, answer);
  }

  private async list(path: string): Promise<void> {
    const [, bucket, ...key] = path.split("/");
    const { status, text } = await this.call("GET", `/${bucket}`, { query: `list-type=2&prefix=${key.join("%2F")}` });
    if (status !== 200) return;
    const etag = /<ETag>[^<]*?([0-9a-f]{32})/.exec(text)?.[1] ?? "nothing";
    this.evaluate(path, `listed as ${etag}`, (one) =>
      one === null ? etag === "nothing" : etagsOf(one).includes(etag),
    );
  }

  private evaluateReadConditions(path: string, { status, bytes }: Answer): void {
    this.evaluate(path, `${status} ${bytes.toString("latin1", 0, status === 200 ? 50 : 300)}`, (one) =>
      one === null ? status === 404 : status === 200 && bytes.equals(bytesOf(one)),
    );
  }

  /** A content that was acknowledged before the one just read must never be seen again. */
  private evaluate(path: string, seen: string, is: (content: Content) => boolean): void {
    const may = this.known.get(path) ?? [null];
    const at = may.findIndex(is);
    if (at < 0) this.wrong.push(`${new Date().toISOString()} ${path}: ${seen}, none of ${JSON.stringify(may)}`);
    else if (at > 0) this.known.set(path, may.slice(at));
  }
}

/** Of a PUT, and of an upload with one part. */
function etagsOf(content: string): readonly string[] {
  const whole = createHash("md5").update(bytesOf(content)).digest();
  return [whole.toString("hex"), createHash("md5").update(whole).digest("hex")];
}
