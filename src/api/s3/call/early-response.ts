/**
 * EarlyResponse keeps the connection alive during a long operation (ADR 0047). If the operation has not finished after
 * KEEP_ALIVE.intervalMs, status 200 is sent, then one space per interval, and finally the result or the error as the
 * body. Source: docs/reference/s3.md §5.5.
 */
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { HeaderList, HttpResponder } from "#base/http/response.ts";
import type { Clock } from "#base/sys/clock.ts";
import { XML_DECLARATION } from "../wire/xml.ts";

/** Well below the read timeouts of SDKs and proxies, which begin at 15 s. */
export const KEEP_ALIVE = { intervalMs: 5_000 };

const HEADERS: HeaderList = [
  ["Content-Type", "application/xml"],
  ["X-Accel-Buffering", "no"], // nginx would hold the spaces back
];

export class EarlyResponse {
  private sink: ByteSink | null = null;
  private cancelTimer: () => void;
  private writing: Promise<void> = Promise.resolve();
  private isStopped = false;

  /**
   * Starts the timer after which the response begins early. `headers` are the response headers known before the work
   * starts. The others are lost if it takes long.
   */
  constructor(
    private readonly response: HttpResponder,
    private readonly clock: Pick<Clock, "after">,
    private readonly headers: HeaderList,
  ) {
    this.cancelTimer = this.schedule();
  }

  /** Sends no more spaces. Returns whether status 200 was sent, so that `finish` must complete the response. */
  stop(): boolean {
    this.isStopped = true;
    this.cancelTimer();
    return this.sink !== null;
  }

  /** Sends an XML document as the rest of the body. */
  async finish(document: string): Promise<void> {
    await this.writing;
    await this.write(document.slice(XML_DECLARATION.length));
    await this.response.end();
  }

  /** Stops, and sends status 200 with a document from `xmlInPieces`. Each piece waits until the last one is read. */
  async finishInPieces(pieces: Iterable<string>): Promise<void> {
    if (!this.stop()) this.writing = this.write(XML_DECLARATION);
    await this.writing;

    for (const piece of pieces) {
      if (this.response.clientLeft) return;
      await this.write(piece);
    }
    await this.response.end();
  }

  private schedule(): () => void {
    return this.clock.after(KEEP_ALIVE.intervalMs, () => {
      const isFirst = this.sink === null; // XML allows no spaces before the declaration
      this.writing = this.write(isFirst ? XML_DECLARATION : " ").then(() => {
        if (!this.isStopped && !this.response.clientLeft) this.cancelTimer = this.schedule();
      });
    });
  }

  /**
   * Sends text, after the response's head if necessary, and never fails. The operation learns of a disconnect from its
   * signal.
   */
  private write(text: string): Promise<void> {
    this.sink ??= this.response.start(200, [...HEADERS, ...this.headers], null);
    return this.sink.write(Buffer.from(text)).catch(() => this.response.destroy());
  }
}
