/** FramedConnection: frames over a connection, until one side closes it. An invalid frame closes it too. */

import { crash } from "#base/core/assert.ts";
import { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { messageOf } from "#base/core/message-of.ts";
import { WIRE_VERSIONS } from "#base/core/versions.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";
import { FrameReader, type FrameReceiver } from "./frame-reader.ts";
import { FrameWriter } from "./frame-writer.ts";

/** At first. It grows on demand, and most connections carry little. */
const FIELDS_BYTES = 1024;

export interface FrameUser extends FrameReceiver {
  /** Called when everything queued has been sent. */
  drained(): void;
  /** Called once, when nothing more will be received or sent. */
  ended(reason: string): void;
}

export interface FramingOptions {
  /** Counts the bytes of all connections, for the metrics. */
  readonly traffic?: { sentBytes: number; receivedBytes: number };
  readonly clock: Clock;
  readonly spareBuffers: SpareBuffers;
  /** As the handshake has agreed. Default: the highest of this build. */
  readonly wireVersion?: number | undefined;
  /** Called for a frame that closes the connection, and for a failure that no response can report. */
  readonly badFrame?: (why: string) => void;
}

export class FramedConnection implements ConnectionEnd {
  readonly wireVersion: number;
  readonly writer: FrameWriter;
  private readonly reader: FrameReader;
  private isOver = false;
  /** Something was received or drained since the last `takeTraffic`. */
  private hasTraffic = true;

  constructor(
    private readonly connection: Connection,
    private readonly user: FrameUser,
    private readonly options: FramingOptions,
  ) {
    const { clock, spareBuffers } = options;
    const later = (run: () => void): void => {
      clock.yieldNow().then(run, crash);
    };
    this.wireVersion = options.wireVersion ?? WIRE_VERSIONS.highest;
    this.writer = new FrameWriter(connection, later, options.traffic);
    this.reader = new FrameReader(user, spareBuffers, this.wireVersion);
  }

  start(): void {
    this.connection.start(this);
  }

  /** An empty buffer for the fields of this connection's frames. */
  newFields(): MsgpackWriter {
    return new MsgpackWriter(FIELDS_BYTES, this.wireVersion);
  }

  get isOpen(): boolean {
    return !this.isOver;
  }

  /** Returns whether there was traffic since the last call. */
  takeTraffic(): boolean {
    const was = this.hasTraffic;
    this.hasTraffic = false;
    return was;
  }

  pause(): void {
    this.connection.pause();
  }

  resume(): void {
    if (!this.isOver) this.connection.resume();
  }

  close(reason: string): void {
    if (this.isOver) return;
    this.isOver = true;

    this.connection.close();
    this.reader.end();
    this.writer.end();
    this.user.ended(reason);
  }

  // ---- ConnectionEnd

  received(bytes: Uint8Array): void {
    this.hasTraffic = true;
    if (this.options.traffic !== undefined) this.options.traffic.receivedBytes += bytes.length;

    try {
      this.reader.push(bytes);
    } catch (error) {
      // Any error, not just FormatError: what a peer sends may cost its connection, but never this process.
      this.options.badFrame?.(messageOf(error));
      this.close(messageOf(error));
    }
  }

  drained(): void {
    this.hasTraffic = true;
    this.writer.drained();
    this.user.drained();
  }

  closed(): void {
    this.close("the connection was closed");
  }
}
