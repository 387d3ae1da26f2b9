/**
 * NODES nodes in the working folder, behind one address that sends each request to the next node. To server.sh it looks
 * like one server. Arguments are flags of the nodes. With KILLS=1 the last node gets no requests, and is killed and
 * started again all the time.
 */
import { execFileSync } from "node:child_process";
import { cpSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { NodeProcesses } from "../support/node-processes.ts";
import { waitFor } from "../support/wait-for.ts";

const REQUEST_LINE = /^[A-Z]+ \S+ HTTP\/1\.1\r\n/;
/** With KILLS=1 the last node is up, and then down, while clients send this many pieces of data. */
const PIECES_PER_PHASE = 50;
const flags = process.argv.slice(2);
const certificates = flags.includes("--certs-dir") ? flags[flags.indexOf("--certs-dir") + 1] : undefined;
const scheme = certificates === undefined ? "http" : "https";
const count = Number(process.env["NODES"]);
const kills = (process.env["KILLS"] ?? "") !== "";
const nodes = await NodeProcesses.create(process.cwd(), {
  count,
  scheme,
  options: () => ({ flags, env: process.env }),
});
const state = { turn: 0, pieces: 0, isOver: false };

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Replaces the certificate by one for all nodes, which they trust. */
function certify(folder: string): void {
  const names = ["127.0.0.1", ...nodes.numbers.map((number) => nodes.hostOf(number))].map((host) => `IP:${host}`);
  const subject = ["-subj", "/CN=nodes", "-addext", `subjectAltName=${names.join()}`];
  execFileSync("openssl", ["req", "-x509", "-key", "private.key", "-out", "public.crt", ...subject], { cwd: folder });
  cpSync(`${folder}/public.crt`, `${folder}/CAs/nodes.crt`);
}

/** Passes bytes on unchanged. Requests cannot be seen within TLS, so there a connection stays with its node. */
function spread(client: Socket): void {
  const links = new Map<number, Socket>();
  let current: Socket | null = null;
  const next = (): Socket => {
    const number = 1 + (state.turn++ % (kills ? count - 1 : count));
    const known = links.get(number);
    if (known?.writable === true) return known;
    const link = connect({ host: nodes.hostOf(number), port: nodes.port, noDelay: true });
    links.set(number, link);
    link.on("data", (bytes) => client.write(bytes));
    link.on("error", () => link.destroy());
    link.on("close", () => link === current && client.end());
    return link;
  };
  client.on("data", (bytes: Buffer) => {
    if (current === null || REQUEST_LINE.test(bytes.toString("latin1", 0, 8192))) current = next();
    current.write(bytes);
    state.pieces++;
  });
  client.on("error", () => client.destroy());
  client.on("close", () => {
    for (const link of links.values()) link.destroy();
  });
}

async function moreTraffic(): Promise<void> {
  const wanted = state.pieces + PIECES_PER_PHASE;
  await waitFor("traffic of the clients", () => state.pieces >= wanted);
}

async function stop(): Promise<void> {
  state.isOver = true;
  await nodes[Symbol.asyncDispose]();
  for (const number of nodes.numbers) {
    const { lines, errorText } = nodes.node(number);
    for (const line of [...lines, errorText.value]) say(`${number} ${line}`);
  }
  process.exit(0);
}

process.on("SIGTERM", () => {
  stop().catch(() => process.exit(1));
});
if (certificates !== undefined) certify(certificates);
try {
  await nodes.start(...nodes.numbers);
  const front = createServer({ noDelay: true }, spread);
  await new Promise<void>((resolve) => front.listen(0, "127.0.0.1", resolve));
  const { port } = front.address() as { port: number };
  say(JSON.stringify({ event: "listening", address: `${scheme}://127.0.0.1:${port}` }));
  while (kills && !state.isOver) {
    await moreTraffic();
    await nodes.node(count).kill();
    say(JSON.stringify({ event: "killed" }));
    await moreTraffic();
    if (!state.isOver) await nodes.start(count);
  }
} catch (error) {
  say(String(error));
  await stop();
}
