/**
 * `make test SUITE=mc-commands`: the lines of client-steps.txt with sherd's client and with MinIO's `mc`, each section
 * on empty servers. Later steps list what earlier ones have left, so the states are compared too. `-t NAME` picks a
 * section.
 */
import { describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startMinio } from "../support/minio.ts";
import { KEYS, startServer } from "../support/server.ts";

const MC = process.env["SHERD_COMPAT_MC"] ?? Bun.which("mc");
const SHERD = process.env["SHERD_BIN"];
const SECTIONS = readFileSync(join(import.meta.dir, "client-steps.txt"), "utf8")
  .split(/^## /m)
  .slice(1)
  .map((text) => [text.slice(0, text.indexOf("\n")), text.match(/^[ =~] .*/gm) ?? []] as [string, string[]]);
/** They differ from run to run, or this client does not print them. */
const IGNORED =
  /^(?:lastModified|timestamp|updatedAt|\w+Date|duration|speed|totalSize|totalCount|checksum|provider|event(?:Time|Type)|Sid|ID|started|\w+Time|lastUpdate|timeTaken|\w+Duration|state|SPAuth)$/;

const KMS = { MINIO_KMS_SECRET_KEY: `key:${Buffer.alloc(32, 1).toString("base64")}` };

interface Outcome {
  readonly step: string;
  readonly code: number;
  readonly output: unknown;
}

type Start = (env: Record<string, string>) => Promise<{ readonly port: number; stop(): Promise<void> }>;

async function outcomesOf(executable: string, start: Start, steps: readonly string[]): Promise<Outcome[]> {
  await using hook = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  const server = await start({
    MINIO_NOTIFY_WEBHOOK_ENABLE_hook: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook: hook.url.href,
    ...KMS,
  });
  const other = steps.some((step) => step.includes("$OTHER")) ? await start(KMS) : null;

  const cwd = mkdtempSync(join(tmpdir(), "sherd-client-"));
  mkdirSync(join(cwd, "bin"));
  symlinkSync(executable, join(cwd, "bin/mc"));
  const url = `http://127.0.0.1:${server.port}`;
  const addresses = { URL: url, OTHER: `http://127.0.0.1:${other?.port}`, HOOK: hook.url.href };
  const env = { PATH: `${cwd}/bin:/usr/bin:/bin`, HOME: cwd, USER: KEYS.user, SECRET: KEYS.secret, ...addresses };

  try {
    const outcomes: Outcome[] = [];
    for (const step of steps) {
      const shell = Bun.spawn(["bash", "-c", step.slice(2)], { cwd, env, stderr: "ignore" });
      const text = (await shell.stdout.text()).replace(/127\.0\.0\.1:\d+/g, "HOST").replaceAll(cwd, "HOME");
      outcomes.push({ step, code: await shell.exited, output: compared(step, text) });
    }
    return outcomes;
  } finally {
    await Promise.all([server.stop(), other?.stop()]);
    rmSync(cwd, { recursive: true });
  }
}

function compared(step: string, output: string): unknown {
  const text = output.replace(/[0-9a-f]{8}-[0-9a-f-]{27}/g, "UUID");
  if (!step.startsWith("~")) return step.startsWith("=") ? text : "";

  // MinIO keeps lists of names as sets.
  const revive = (name: string, value: unknown): unknown => {
    if (IGNORED.test(name)) return undefined;
    return Array.isArray(value) ? value.toSorted() : value;
  };
  return (text.match(/^\{.*/gm) ?? []).map((line): unknown => JSON.parse(line, revive));
}

describe.each<[string, Start]>([
  ["sherd", (env) => startServer(env)],
  ["MinIO", (env) => startMinio({ env, drives: "drive" })],
])("against %s, the client does what mc does", (_, start) => {
  test.each(SECTIONS)("%s", async (_, steps) => {
    if (MC === null || SHERD === undefined) throw new Error("this needs MinIO's mc on the PATH, and SHERD_BIN");
    const [theirs, ours] = await Promise.all([outcomesOf(MC, start, steps), outcomesOf(SHERD, start, steps)]);

    const differences = theirs.flatMap((mc, i) => (isLike(ours[i], mc) ? [] : [JSON.stringify({ mc, ours: ours[i] })]));
    expect(differences).toEqual([]);
    expect(ours.filter(({ code }) => code === 0).length).toBeGreaterThan(steps.length / 2);
  });
});

function isLike(ours: Outcome | undefined, theirs: Outcome): boolean {
  return ours !== undefined && Bun.deepMatch(theirs, ours);
}
