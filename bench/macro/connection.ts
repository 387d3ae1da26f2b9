/**
 * Connections: keep-alive HTTP/1.1 over Bun's sockets, one request at a time each. It suffices for a server whose
 * responses have a length or are chunked. The `node:http` client adds 0.13 ms to a single PUT, and takes CPU from the
 * server under load.
 */
const CRLF = "\r\n";
const HEAD_END = Buffer.from("\r\n\r\n");
const NOTHING = Buffer.alloc(0);
/** A body up to this size is copied, so that it leaves in one write with its head. */
const JOINED_BYTES_MAX = 64 * 1024;

export interface HttpResult {
  readonly status: number;
  /** The length of the body. */
  readonly bytes: number;
  /** Kept only on request. */
  readonly text: string;
  /** "" = none. */
  readonly etag: string;
}
export interface HttpRequest {
  readonly method: string;
  /** Path and query, escaped. */
  readonly target: string;
  /** With Host and Content-Length. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | null;
  readonly wantsText: boolean;
}

export class Connections {
  private readonly free: Connection[] = [];
  private readonly all = new Set<Connection>();

  constructor(
    private readonly host: string,
    private readonly port: number,
    /** The certificate that the server must present, as PEM. Default: no TLS. */
    private readonly ca?: string,
  ) {}

  async send(request: HttpRequest): Promise<HttpResult> {
    let connection = this.free.pop();
    while (connection?.isOpen === false) connection = this.free.pop(); // the server closed it while it was idle
    connection ??= await this.connect();
    const answer = await connection.send(request);
    if (connection.isOpen) this.free.push(connection);
    return answer;
  }

  close(): void {
    for (const connection of this.all) connection.end();
  }

  private async connect(): Promise<Connection> {
    const connection = await Connection.open(this.host, this.port, this.ca);
    this.all.add(connection);
    return connection;
  }
}

class Connection {
  isOpen = true;
  private socket: Bun.Socket | null = null;
  private request: HttpRequest | null = null;
  private resolve: (answer: HttpResult) => void = () => undefined;
  private reject: (error: Error) => void = () => undefined;
  /** The bytes that the socket has not accepted yet. */
  private unsent: Uint8Array[] = [];
  private received: Buffer = NOTHING;
  private answer: AnswerReader | null = null;

  static async open(host: string, port: number, ca: string | undefined): Promise<Connection> {
    const connection = new Connection();
    const secured = Promise.withResolvers<void>();
    connection.socket = await Bun.connect({
      hostname: host,
      port,
      ...(ca === undefined ? {} : { tls: { ca } }),
      socket: {
        ...(ca === undefined ? {} : { handshake: () => secured.resolve() }),
        open: (socket) => void socket.setNoDelay(true),
        data: (_, bytes) => connection.take(bytes),
        drain: () => connection.flush(),
        close: () => {
          secured.resolve();
          connection.fail("the connection was closed");
        },
        error: (_, error) => connection.fail(error.message),
      },
    });
    if (ca !== undefined) await secured.promise;
    if (!connection.isOpen) throw new Error("the connection was closed");
    return connection;
  }

  send(request: HttpRequest): Promise<HttpResult> {
    const { promise, resolve, reject } = Promise.withResolvers<HttpResult>();
    this.resolve = resolve;
    this.reject = reject;
    this.request = request;
    let head = `${request.method} ${request.target} HTTP/1.1${CRLF}`;
    for (const [name, value] of Object.entries(request.headers)) head += `${name}: ${value}${CRLF}`;
    const start = Buffer.from(head + CRLF);
    const body = request.body ?? NOTHING;
    this.unsent = body.length <= JOINED_BYTES_MAX ? [Buffer.concat([start, body])] : [start, body];
    this.flush();
    return promise;
  }

  end(): void {
    this.isOpen = false;
    this.socket?.end();
  }

  private flush(): void {
    for (let bytes = this.unsent[0]; bytes !== undefined; bytes = this.unsent[0]) {
      const written = Math.max(0, this.socket?.write(bytes) ?? 0);
      if (written < bytes.length) {
        this.unsent[0] = bytes.subarray(written);
        return;
      }
      this.unsent.shift();
    }
  }

  private take(bytes: Buffer): void {
    const { request } = this;
    if (request === null) {
      this.fail("an answer without a request");
      return;
    }
    this.received = this.received.length === 0 ? bytes : Buffer.concat([this.received, bytes]);
    this.answer ??= AnswerReader.begin(this.received, request);
    if (this.answer === null) return; // the head is incomplete
    this.received = this.answer.take(this.received);
    if (this.answer.isOver) this.over(this.answer);
  }

  private over(answer: AnswerReader): void {
    this.request = null;
    this.answer = null;
    if (answer.closes) this.end();
    this.resolve({ status: answer.status, bytes: answer.bytes, text: answer.text(), etag: answer.etag });
  }

  private fail(why: string): void {
    this.isOpen = false;
    this.socket?.end();
    if (this.request !== null) this.reject(new Error(why));
    this.request = null;
  }
}

/** Parses a response from the received bytes. */
class AnswerReader {
  bytes = 0;
  isOver = false;
  private isHeadTaken = false;
  /** The remaining bytes of the body or of the current chunk. */
  private left: number;
  private readonly pieces: Buffer[] = [];

  private constructor(
    readonly status: number,
    readonly closes: boolean,
    readonly etag: string,
    private readonly shape: {
      readonly headBytes: number;
      readonly isChunked: boolean;
      readonly length: number;
      readonly wantsText: boolean;
    },
  ) {
    this.left = shape.isChunked ? 0 : shape.length;
  }

  static begin(received: Buffer, { method, wantsText }: HttpRequest): AnswerReader | null {
    const end = received.indexOf(HEAD_END);
    if (end < 0) return null;
    const head = received.toString("latin1", 0, end + 2);
    const status = Number(head.slice(9, 12));
    const isEmpty = method === "HEAD" || status === 204 || status === 304;
    const etag = /\r\netag: ([^\r]*)/i.exec(head)?.[1] ?? "";
    return new AnswerReader(status, /\r\nconnection: close\r\n/i.test(head), etag, {
      headBytes: end + HEAD_END.length,
      isChunked: !isEmpty && /\r\ntransfer-encoding: chunked\r\n/i.test(head),
      length: isEmpty ? 0 : Number(/\r\ncontent-length: (\d+)\r\n/i.exec(head)?.[1] ?? 0),
      wantsText,
    });
  }

  /** Returns the unconsumed bytes. */
  take(received: Buffer): Buffer {
    let rest = this.isHeadTaken ? received : received.subarray(this.shape.headBytes);
    this.isHeadTaken = true;
    for (;;) {
      const piece = rest.subarray(0, this.left);
      if (this.shape.wantsText && piece.length > 0) this.pieces.push(piece);
      this.bytes += piece.length;
      this.left -= piece.length;
      rest = rest.subarray(piece.length);
      if (this.left > 0) return rest;
      if (!this.shape.isChunked) {
        this.isOver = true;
        return rest;
      }
      const size = /^(?:\r\n)?([0-9a-f]+)[^\r]*\r\n/i.exec(rest.toString("latin1", 0, 64));
      if (size === null) return rest; // the next chunk's head is incomplete
      const bytes = Number.parseInt(size[1] as string, 16);
      if (bytes === 0 && rest.length < size[0].length + CRLF.length) return rest;
      rest = rest.subarray(size[0].length + (bytes === 0 ? CRLF.length : 0));
      this.isOver = bytes === 0;
      this.left = bytes;
      if (this.isOver) return rest;
    }
  }

  text(): string {
    return Buffer.concat(this.pieces).toString();
  }
}
