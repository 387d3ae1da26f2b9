/**
 * `sherd heal SERVER[/BUCKET[/PREFIX]]`: has a running store verify and heal everything below a path, over the admin
 * call of `mc admin heal`. The server works only while this command fetches the results.
 */
import { z } from "zod";
import type { Call } from "#app/client/call.ts";
import type { Connection } from "#app/client/connection.ts";
import type { RemotePath } from "#app/client/places.ts";
import { UsageError } from "#app/config/usage-error.ts";
import { messageOf } from "#base/core/message-of.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { type HealedItem, HealTally, isDamaged, type Outcome } from "../heal-tally.ts";
import type { Print } from "./operands.ts";

const ADMIN = "/minio/admin/v3";
const DEEP_SCAN = 2;
const POLL_MS = 200;
/** Polls may fail for this long, as they do while a node is overloaded. */
const SILENCE_MS_MAX = 30_000;

const DRIVES = z.object({ drives: z.array(z.object({ endpoint: z.string(), state: z.string() })) });
const RESULT = z.object({
  resultId: z.number(),
  type: z.string(),
  bucket: z.string(),
  object: z.string(),
  versionId: z.string(),
  detail: z.string(),
  before: DRIVES,
  after: DRIVES,
});
const STARTED = z.object({ clientToken: z.string() });
const POLLED = z.object({ Summary: z.string(), Detail: z.string().default(""), Items: z.array(RESULT).nullable() });
const USAGE = z.object({
  objectsCount: z.number(),
  bucketsUsageInfo: z.record(z.string(), z.object({ objectsCount: z.number() })),
});

/** Returns the exit code: 0 if every drive has everything below the path. Throws RemoteError if no heal starts. */
export async function healServer(place: RemotePath, call: Call, print: Print): Promise<number> {
  const { server, bucket, key } = place;
  if (/(?:^|\/)\.\.?(?:\/|$)/.test(`${bucket}/${key}`)) {
    throw new UsageError('the path must not contain "." or ".." between slashes: name a folder above it');
  }

  const total = await countObjects(place);
  const heal = new ServerHeal(server, `${ADMIN}/heal/${bucket}${key === "" ? "" : `/${key}`}`, call, print);
  const token = await heal.start();

  try {
    await heal.follow(token, total);
  } catch (error) {
    call.progress.end();
    await heal.abandon(error);
  }

  if (heal.failure === null && key !== "" && heal.tally.objects === 0 && heal.tally.isComplete) {
    heal.failure = `no object in ${bucket} begins with ${JSON.stringify(key)}`;
  }
  return heal.summarize();
}

/** Returns the number of objects below the path for the progress bar, or null if the server does not tell. */
async function countObjects({ server, bucket, key }: RemotePath): Promise<number | null> {
  if (key !== "") return null;

  try {
    const usage = USAGE.safeParse(await server.json({ method: "GET", path: `${ADMIN}/datausageinfo` })).data;
    return (bucket === "" ? usage : usage?.bucketsUsageInfo[bucket])?.objectsCount ?? null;
  } catch (error) {
    // The call needs a permission of its own, and a quorum in every set.
    if (error instanceof RemoteError && error.status !== 0) return null;
    throw error;
  }
}

class ServerHeal {
  readonly tally = new HealTally();
  /** Why the tally does not cover the whole path. Null if it does. */
  failure: string | null = null;
  private received = 0;

  constructor(
    private readonly server: Connection,
    private readonly path: string,
    private readonly call: Call,
    private readonly print: Print,
  ) {}

  /** Starts the heal, and returns its token. It never joins a running heal, whose earlier results are gone. */
  async start(): Promise<string> {
    const { server, path, call } = this;
    const settings = { recursive: true, dryRun: call.has("dry-run"), scanMode: DEEP_SCAN };
    const query = { exclusive: "true", forceStart: call.has("force") ? "true" : undefined };

    try {
      const body = Buffer.from(JSON.stringify(settings));
      return STARTED.parse(await server.json({ method: "POST", path, query, body })).clientToken;
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;

      if (error.s3Code === "XMinioHealAlreadyRunning") {
        throw new RemoteError("BadResponse", "a heal of this path is running: wait for it, or replace it with --force");
      }
      if (error.s3Code === "AccessDenied") {
        throw new RemoteError("BadResponse", `the key from ${server.alias.source} needs the permission admin:Heal`);
      }
      throw error;
    }
  }

  /** Fetches the results until the heal ends. Throws RemoteError if the server no longer reports on it. */
  async follow(clientToken: string, total: number | null): Promise<void> {
    const { progress, shell } = this.call;
    const showsProgress = !this.call.has("json") && !this.call.has("quiet");
    progress.restart();

    for (;;) {
      const { Summary, Detail, Items } = await this.poll(clientToken);
      for (const result of Items ?? []) this.take(result);

      if (Summary === "stopped") this.failure = Detail || "the heal was stopped";
      if (Summary !== "running") return;

      if (showsProgress) progress.show({ done: this.tally.objects, total, unit: "objects" });
      if (Items === null) await shell.clock.sleep(POLL_MS, shell.signal);
    }
  }

  /** Ends a heal that cannot be followed any more. Rethrows an interrupt, and any error that is not the server's. */
  async abandon(error: unknown): Promise<void> {
    if (error instanceof RemoteError && !this.call.shell.signal.aborted) {
      this.failure = error.message;
      return;
    }

    // Otherwise the heal would block others of its path for ten minutes.
    await this.server
      .callAfterInterrupt({ method: "POST", path: this.path, query: { forceStop: "true" } })
      .catch((cause: unknown) => this.call.warn(`the server has not stopped the heal: ${messageOf(cause)}`));
    this.failure = this.call.shell.signal.aborted ? "it was interrupted" : messageOf(error);
    this.summarize();
    throw error;
  }

  /** Prints the summary, and returns the exit code. */
  summarize(): number {
    const { tally, failure, call } = this;
    const isDryRun = call.has("dry-run");
    call.progress.end();

    if (call.has("json")) this.print(`${JSON.stringify({ type: "summary", isDryRun, ...tally.counts, failure })}\n`);
    else if (this.received > 0) this.print(`${tally.text(isDryRun)}\n`);

    if (failure !== null) call.warn(`the heal is incomplete: ${failure}`);
    return failure === null && tally.isComplete ? 0 : 1;
  }

  private async poll(clientToken: string): Promise<z.infer<typeof POLLED>> {
    const { clock, signal } = this.call.shell;
    const startedMs = clock.elapsedMs();

    for (;;) {
      try {
        return POLLED.parse(await this.server.json({ method: "POST", path: this.path, query: { clientToken } }));
      } catch (error) {
        const isTransient = error instanceof RemoteError && error.isRetryable && error.status !== 403;
        if (!isTransient || clock.elapsedMs() - startedMs > SILENCE_MS_MAX) throw error;
      }
      await clock.sleep(POLL_MS, signal);
    }
  }

  private take(result: z.infer<typeof RESULT>): void {
    // The server delivers each result once, also into a response that is lost, or to an `mc` that has joined.
    if (result.resultId !== this.received + 1) this.failure ??= "some results were lost or went to another client";
    this.received = result.resultId;

    const { type, bucket, object: key, versionId, detail } = result;
    const [before = [], after = []] = [result.before, result.after].map(({ drives }) => drives.map((one) => one.state));
    const item = { type, bucket, key, versionId, detail, before, after };

    const outcome = this.tally.add(item);
    if (outcome === "intact") return;

    const drives = (outcome === "healed" ? result.before : result.after).drives.filter(({ state }) => isDamaged(state));
    const json = JSON.stringify({ type, outcome, bucket, key, versionId, detail, drives });
    const line = this.call.has("json") ? json : lineOf(item, outcome, drives);
    this.call.progress.aside(() => this.print(`${line}\n`));
  }
}

/** Formats one result. The name is quoted, because a key may have control characters. */
function lineOf(item: HealedItem, outcome: Outcome, drives: z.infer<typeof DRIVES>["drives"]): string {
  const { bucket, key, versionId, detail } = item;
  const version = versionId === "" || versionId === "null" ? "" : ` version ${versionId}`;
  const cause = detail || drives.map(({ state, endpoint }) => `${state} on ${endpoint}`).join(", ");
  return `${outcome.padEnd(8)}${JSON.stringify(`${bucket}/${key}`)}${version}: ${cause}`;
}
