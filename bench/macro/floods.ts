/**
 * How long the health check of another client takes while a client without credentials floods the server, and the
 * server's memory at its peak. Each check opens a new connection from the flood's address. Target: 100 ms. `bun
 * bench/macro/floods.ts --start dist/sherd --where /mnt/disk [--seconds 4] [--sockets 40] [--only chunks]`
 */
import { connect } from "node:net";
import { parseArgs } from "node:util";
import { startServer, usageOf } from "./server-process.ts";

const GET = "GET /bucket/key HTTP/1.1\r\nHost: a\r\n";
const FORM = "POST / HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-www-form-urlencoded\r\n";
const PUT = "PUT /bucket/key HTTP/1.1\r\nHost: a\r\n";
const CHUNKED = "Transfer-Encoding: chunked\r\n\r\n";

interface Flood {
  /** Is sent when the connection opens. */
  readonly first?: string;
  /** Is sent again and again. Without it the connection is reset at once. */
  readonly repeated?: string;
  readonly isDeaf?: boolean;
}

const FLOODS: Readonly<Record<string, Flood>> = {
  "pipelined requests": { repeated: `${GET}\r\n`.repeat(200) },
  "pipelined requests, never read": { repeated: `${GET}\r\n`.repeat(200), isDeaf: true },
  "requests, then a reset": { first: `${GET}\r\n`.repeat(200) },
  "connections alone": {},
  "chunks of a byte, refused": { first: PUT + CHUNKED, repeated: "1\r\na\r\n".repeat(10_000) },
  "chunks of a byte, read": { first: FORM + CHUNKED, repeated: "1\r\na\r\n".repeat(10_000) },
  "long extensions of chunks": { first: FORM + CHUNKED, repeated: `1;${"e".repeat(8_000)}\r\na\r\n` },
  "large bodies, refused": { first: `${PUT}Content-Length: 5000000000\r\n\r\n`, repeated: "x".repeat(1 << 20) },
  "many headers": { repeated: `${GET}${Array.from({ length: 190 }, (_, i) => `h${i}: v\r\n`).join("")}\r\n` },
  "long queries": { repeated: `GET /bucket?${"a=%41&".repeat(10_000)} HTTP/1.1\r\nHost: a\r\n\r\n` },
  "empty lines": { repeated: "\r\n".repeat(30_000) },
};

const { values } = parseArgs({
  options: {
    start: { type: "string", default: "dist/sherd" },
    where: { type: "string", default: "." },
    seconds: { type: "string", default: "4" },
    sockets: { type: "string", default: "40" },
    only: { type: "string", default: "" },
    /** Set for the process that floods. */
    port: { type: "string" },
  },
});

/** Keeps one connection flooding, and opens another whenever it is closed. */
async function flood(port: number, { first = "", repeated = "", isDeaf = false }: Flood): Promise<never> {
  const bytes = Buffer.from(repeated);
  for (;;) {
    const closed = Promise.withResolvers<void>();
    let at = 0;
    const fill = (socket: Bun.Socket): void => {
      const taken = socket.write(bytes.subarray(at));
      at = (at + Math.max(taken, 0)) % bytes.length;
      if (taken > 0 && at === 0) setImmediate(fill, socket);
    };
    const open = (socket: Bun.Socket): void => {
      socket.write(first);
      if (isDeaf) socket.pause();
      if (repeated === "") socket.terminate();
      else fill(socket);
    };
    const close = (): void => closed.resolve();
    const socket = { open, drain: fill, data: () => undefined, close, error: close };
    await Bun.connect({ hostname: "127.0.0.1", port, socket }).catch(close);
    await closed.promise;
  }
}

/** Returns milliseconds; Infinity if the check fails. */
function healthCheck(port: number): Promise<number> {
  const began = performance.now();
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => socket.write("GET /minio/health/live HTTP/1.1\r\nHost: a\r\n\r\n"));
    socket.on("data", (answer) => {
      if (answer.includes("HTTP/1.1 200")) resolve(performance.now() - began);
      socket.destroy();
    });
    socket.on("error", () => socket.destroy()).on("close", () => resolve(Number.POSITIVE_INFINITY));
  });
}

async function measure(name: string): Promise<void> {
  const server = await startServer(values.start, values.where, { user: "bench-user", password: "bench-password" });
  const { port } = new URL(server.endpoint);
  // Without these, the server would be measured while it compiles its code.
  for (let i = 0; i < 300; i++) await Promise.all([healthCheck(Number(port)), fetch(`${server.endpoint}/bucket/key`)]);
  const flags = ["--port", port, "--only", name, "--sockets", values.sockets];
  const timeout = Number(values.seconds) * 1000;
  const attacker = Bun.spawn([process.execPath, import.meta.path, ...flags], { timeout, killSignal: "SIGKILL" });
  const times: number[] = [];
  while (attacker.signalCode === null && attacker.exitCode === null) {
    times.push(await healthCheck(Number(port)));
    await Bun.sleep(10);
  }
  times.sort((a, b) => a - b);
  const [median, slowest] = [times[times.length >> 1], times.at(-1)].map((ms = 0) => ms.toFixed(0).padStart(5));
  const peak = (usageOf(server.pid).peakBytes / 1e6).toFixed(0).padStart(5);
  process.stdout.write(`${name.padEnd(32)} median ${median} ms, slowest ${slowest} ms, peak ${peak} MB\n`);
  await server.stop();
}

if (values.port === undefined) {
  for (const name of Object.keys(FLOODS)) if (name.includes(values.only)) await measure(name);
} else {
  const [port, kind] = [Number(values.port), FLOODS[values.only] as Flood];
  await Promise.all(Array.from({ length: Number(values.sockets) }, () => flood(port, kind)));
}
