/**
 * The SSH transport and the SFTP packets, by the `ssh2` package. It bounds connections and buffered bytes, and gives
 * the requests of a connection to its handler one at a time, in order. There is no shell and no forwarding.
 */
import type { EventEmitter } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Server } from "ssh2";
import * as known from "ssh2/lib/protocol/constants.js";
import { networkOf } from "#base/core/formats/network-of.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Applicant, SftpAdmission } from "./admission.ts";
import { canRespond, type RawChannel, SftpChannel, type SftpRequest, type Unread, unreadOf } from "./channel.ts";

/** Elliptic curves. Each takes a few milliseconds. */
const DEFAULT_KEX = known.DEFAULT_KEX.filter((name) => !name.startsWith("diffie-hellman-"));
/** For old clients, on request. Group 14 stops all sessions for half a second, and the larger groups for many. */
const SUPPORTED_KEX = known.SUPPORTED_KEX.filter(
  (name) => DEFAULT_KEX.includes(name) || /^diffie-hellman-group14?-/.test(name),
);
/** What a client may send before it has logged in. */
const LOGIN_BYTES_MAX = 256 * 1024;
export const LOGIN_MS = 60_000;
const LOGIN_ATTEMPTS_MAX = 12;
const CHANNELS_MAX = 8;
/** The key exchanges that a connection may repeat after its login. Clients do so after a GiB or an hour. */
const REKEYS = { free: 2, bytesForOne: 256 * 1024, msForOne: 10_000 };
/** Back-pressure does not stop what the package answers by itself. Above this much unread, the client is cut off. */
const UNREAD_BYTES_MAX = 32 * 1024 * 1024;
/** The same for their number. They are added up for each request, and a tiny one takes more memory than its bytes. */
export const UNREAD_RESPONSES_MAX = 4096;
/** The client chooses how responses are cut into packets, and each is encrypted by itself. 32 KiB is usual. */
const PACKET_BYTES_MIN = 1024;

/** Status codes of SFTP version 3. */
export const STATUS = { ok: 0, eof: 1, noSuchFile: 2, permissionDenied: 3, failure: 4, unsupported: 8 } as const;

/** Times are in seconds since 1970. */
export type Attributes = Readonly<Record<"mode" | "size" | "uid" | "gid" | "atime" | "mtime", number>>;

export interface Name {
  readonly filename: string;
  readonly longname: string;
  readonly attrs: Partial<Attributes>;
}

export type SftpResponse =
  | { readonly status: number; readonly message?: string }
  | { readonly handle: Buffer }
  | { readonly data: Buffer }
  | { readonly attrs: Attributes }
  | { readonly names: readonly Name[] };

export interface SftpHandler {
  /** Whose share the connection counts against. */
  readonly user: string;
  /** Reports the bytes of responses that the client has not read, and of requests that wait. */
  setBuffered(bytes: number): void;
  /** Serves one SFTP request. `fields` are those of the request's packet after its id. Must not throw. */
  handle(request: string, fields: readonly unknown[]): Promise<SftpResponse>;
  /** Ends the session. Called once, after the last request. Must not throw. */
  close(): Promise<void>;
}

type Proof =
  | { readonly password: string }
  /** The client has signed `signed` with the key of its certificate. All three are in base64. */
  | { readonly certificate: string; readonly signed: string; readonly signature: string };

export interface SftpListenerOptions {
  readonly address: { readonly host: string; readonly port: number };
  readonly hostKey: string;
  readonly methods: readonly ("password" | "publickey")[];
  /** An empty list stands for the defaults. */
  readonly algorithms: Readonly<Record<"key" | "kex" | "cipher" | "mac", readonly string[]>>;
  readonly clock: Clock;
  /**
   * Authenticates a user, and returns the handler of the user's requests. Returns null if the login is refused.
   * `disconnect` ends the connection.
   */
  login(user: string, proof: Proof, address: string, disconnect: () => void): Promise<SftpHandler | null>;
  onConnections(count: number): void;
}

interface LoginAttempt {
  readonly method: "password" | "publickey";
  readonly username: string;
  readonly password?: unknown;
  readonly key?: { readonly algo: string; readonly data: Buffer };
  readonly blob?: Buffer;
  readonly signature?: Buffer;
  accept(): void;
  reject(methods: readonly string[]): void;
}

interface Protocol {
  /** Packets that wait for the end of a key exchange, which the client can begin and never finish. */
  readonly _queue: readonly Buffer[] | undefined;
}

interface Channel extends RawChannel {
  status(id: number, code: number, message?: string): void;
  handle(id: number, handle: Buffer): void;
  data(id: number, data: Buffer): void;
  attrs(id: number, attrs: Attributes): void;
  name(id: number, names: readonly Name[]): void;
}

/**
 * Starts the SSH server, and resolves once it listens. Throws if the host key, the algorithms or the address cannot be
 * used.
 */
export async function listenSftp(options: SftpListenerOptions): Promise<{ port: number; stop(): Promise<void> }> {
  const { algorithms, address } = options;
  const connections = new Map<string, SshConnection>();
  const admission = new SftpAdmission(options.clock);
  const config = {
    hostKeys: [options.hostKey],
    ident: "sherd",
    keepaliveInterval: 60_000,
    keepaliveCountMax: 10,
    algorithms: {
      kex: chosen(algorithms.kex, SUPPORTED_KEX, DEFAULT_KEX),
      cipher: chosen(algorithms.cipher, known.SUPPORTED_CIPHER, known.DEFAULT_CIPHER),
      hmac: chosen(algorithms.mac, known.SUPPORTED_MAC, known.DEFAULT_MAC),
      compress: ["none"], // a small packet could inflate to any size
    },
  };

  const ssh = new Server(config, (client, { ip, port }) => {
    const connection = connections.get(`${ip} ${port}`);
    client.on("error", () => connection?.socket.destroy());
    connection?.serve(client);
  });

  const server = createServer({ noDelay: true }, (socket) => {
    const name = `${socket.remoteAddress} ${socket.remotePort}`;
    const connection = new SshConnection(socket, ssh, admission, options);
    connections.set(name, connection);
    options.onConnections(connections.size);

    socket.on("close", () => {
      connections.delete(name);
      admission.remove(connection);
      options.onConnections(connections.size);
    });
    admission.add(connection);
  });

  const host = address.host === "" ? {} : { host: address.host };
  await new Promise<void>((resolve, reject) => {
    server.on("error", reject).listen({ port: address.port, ...host }, resolve);
  });

  return {
    port: (server.address() as AddressInfo).port,
    async stop() {
      server.close();
      await Promise.all([...connections.values()].map((connection) => connection.close()));
    },
  };
}

/**
 * Selects the algorithms to offer. Names that this build lacks, such as ChaCha20, are left out, so that MinIO's flags
 * keep working.
 */
function chosen(wanted: readonly string[], supported: readonly string[], defaults: readonly string[]): string[] {
  if (wanted.length === 0) return [...defaults];

  const usable = wanted.filter((name) => supported.includes(name));
  if (usable.length === 0) throw new Error(`none of ${wanted.join(",")} is supported; use ${supported.join(",")}`);
  return usable;
}

class SshConnection implements Applicant {
  readonly network: string;
  private readonly address: string;
  private readonly openedMs: number;
  private handler: SftpHandler | null = null;
  private protocol: Protocol | null = null;
  private attempts = 0;
  private rekeys = 0;
  private channels = 0;
  /** Each channel with the promise of its end. */
  private readonly attached = new Map<SftpChannel, Promise<unknown>>();
  private queue: Promise<void> = Promise.resolve();
  private readonly cancelLoginTimeout: () => void;

  constructor(
    readonly socket: Socket,
    private readonly ssh: Server,
    private readonly admission: SftpAdmission,
    private readonly options: SftpListenerOptions,
  ) {
    this.address = (socket.remoteAddress ?? "").replace(/^::ffff:/, "");
    this.network = networkOf(this.address);
    this.openedMs = options.clock.elapsedMs();

    this.cancelLoginTimeout = options.clock.after(LOGIN_MS, () => socket.destroy());
    socket.on("error", () => socket.destroy()).on("close", () => this.enqueue(() => this.release()));
    for (const event of ["drain", "close"]) socket.on(event, () => this.wakeChannels());
  }

  start(): void {
    const { socket } = this;
    if (socket.destroyed) return;
    this.ssh.injectSocket(socket);

    // The package answers some packets by itself, and buffers those answers without a limit.
    let receivedBytes = 0;
    socket.on("data", ({ length }: Buffer) => {
      receivedBytes += length;
      if (this.handler === null && receivedBytes > LOGIN_BYTES_MAX) socket.destroy();
      this.wakeChannels();
    });
  }

  disconnect(): void {
    this.socket.destroy();
  }

  serve(client: EventEmitter): void {
    this.protocol = (client as EventEmitter & { readonly _protocol: Protocol })._protocol;

    client.on("rekey", () => this.countRekey());
    client.on("authentication", (attempt: LoginAttempt) => this.enqueue(() => this.authenticate(attempt)));
    client.on("session", (accept: () => EventEmitter, reject: () => void) => {
      if (this.channels >= CHANNELS_MAX) return reject();
      this.channels++;
      const session = accept().on("close", () => this.channels--);
      session.on("sftp", (open: () => Channel | undefined) => this.attach(open()));
    });
  }

  async close(): Promise<void> {
    this.socket.destroy();
    this.wakeChannels();
    this.enqueue(() => this.release());
    await Promise.all([this.queue, ...this.attached.values()]);
  }

  /**
   * Counts a repeated key exchange, and disconnects after too many. Key exchanges take turns only in the admission's
   * queue. A stranger gets no second one, and a user few.
   */
  private countRekey(): void {
    const { socket, options } = this;
    const byTraffic = (socket.bytesRead + socket.bytesWritten) / REKEYS.bytesForOne;
    const byAge = (options.clock.elapsedMs() - this.openedMs) / REKEYS.msForOne;

    this.rekeys++;
    if (this.handler === null || this.rekeys > REKEYS.free + byTraffic + byAge) this.disconnect();
  }

  /** Reports to the handler what is buffered, and returns whether the unread part is within the limits. */
  private isReading(): boolean {
    let { bytes, responses } = this.unsent();
    let waitingBytes = 0;
    for (const channel of this.attached.keys()) {
      const { unread } = channel;
      bytes += unread.bytes;
      responses += unread.responses;
      waitingBytes += channel.waitingBytes;
    }

    this.handler?.setBuffered(bytes + waitingBytes);
    return bytes <= UNREAD_BYTES_MAX && responses <= UNREAD_RESPONSES_MAX;
  }

  private unsent(): Unread {
    const { bytes, responses } = unreadOf(this.protocol?._queue ?? []);
    return { bytes: bytes + this.socket.writableLength, responses };
  }

  /**
   * Wakes all channels and checks the limits. Runs in a microtask, because the SSH package may get the socket's event
   * later than this class.
   */
  private wakeChannels(): void {
    queueMicrotask(() => {
      try {
        if (!this.isReading()) this.disconnect();
        for (const channel of this.attached.keys()) channel.wake();
      } catch {
        this.disconnect();
      }
    });
  }

  private async release(): Promise<void> {
    const { handler } = this;
    this.handler = null;
    this.cancelLoginTimeout();
    await handler?.close();
  }

  /** Runs a step after the earlier steps. An exception of the package ends this connection, not the process. */
  private enqueue(step: () => Promise<void>): void {
    this.queue = this.queue.then(step).catch(() => {
      this.socket.destroy();
    });
  }

  private async authenticate(attempt: LoginAttempt): Promise<void> {
    const { methods, algorithms } = this.options;
    const { username, password, key, blob, signature } = attempt;
    this.attempts++;
    if (this.attempts > LOGIN_ATTEMPTS_MAX) throw new Error("too many attempts");

    let proof: Proof | null = typeof password === "string" ? { password } : null;
    const plain = key?.algo.replace("-cert-v01@openssh.com", "");
    const isAllowed =
      algorithms.key.length === 0 || algorithms.key.some((name) => name === plain || name === key?.algo);
    if (key !== undefined && plain !== key.algo && isAllowed && methods.includes("publickey")) {
      // Without a signature the client only asks whether to sign.
      if (signature === undefined || blob === undefined) return attempt.accept();
      proof = { certificate: key.data.toBase64(), signed: blob.toBase64(), signature: signature.toBase64() };
    }

    if (proof !== null && methods.includes(attempt.method)) {
      this.handler = await this.options.login(username, proof, this.address, () => this.disconnect());
    }
    if (this.handler === null) return attempt.reject(methods);
    if (!this.admission.logIn(this, this.handler.user)) throw new Error("too many connections");

    this.cancelLoginTimeout();
    attempt.accept();
  }

  private attach(raw: Channel | undefined): void {
    if (raw === undefined) return;
    // A channel that the client has closed no longer counts as a session, but may still hold requests.
    if (raw.outgoing.packetSize < PACKET_BYTES_MIN || this.attached.size >= 2 * CHANNELS_MAX) {
      this.disconnect();
      return;
    }

    raw.on("error", () => this.disconnect());
    const channel = new SftpChannel(raw, {
      clock: this.options.clock,
      isConnected: () => !this.socket.destroyed,
      disconnect: () => this.disconnect(),
      unsent: () => this.unsent(),
      answer: (request) => this.answer(raw, request),
    });

    const served = channel.serve().then(
      () => this.attached.delete(channel),
      () => this.disconnect(),
    );
    this.attached.set(channel, served);
  }

  private answer(channel: Channel, { name, id, fields }: SftpRequest): Promise<void> {
    this.enqueue(async () => {
      if (this.socket.destroyed || !this.isReading()) throw new Error("the client does not read");
      const response = await (this.handler as SftpHandler).handle(name, fields);
      if (canRespond(channel)) respond(channel, id, response);
    });
    return this.queue;
  }
}

function respond(channel: Channel, id: number, response: SftpResponse): void {
  if ("status" in response) channel.status(id, response.status, response.message);
  else if ("handle" in response) channel.handle(id, response.handle);
  else if ("data" in response) channel.data(id, response.data);
  else if ("attrs" in response) channel.attrs(id, response.attrs);
  else channel.name(id, response.names);
}
