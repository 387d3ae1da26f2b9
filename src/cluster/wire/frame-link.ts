/**
 * FrameLink: frames over a connection, until one side closes it. Whatever is not a frame, or not one that its user
 * expects, closes it.
 */

import type { SpareBuffers } from "../../core/memory/spare-buffers.ts";
import { messageOf } from "../../core/message-of.ts";
import type { Clock } from "../../sys/clock.ts";
import type { Connection, ConnectionEnd } from "../../sys/connection.ts";
import { FrameReader, type FrameReceiver } from "./frame-reader.ts";
import { FrameWriter } from "./frame-writer.ts";

export interface LinkUser extends FrameReceiver {
  /** All that was sent has left. */
  drained(): void;
  /** Once: nothing is received or sent any more. */
  ended(reason: string): void;
}

export interface LinkOptions {
  readonly clock: Clock;
  readonly room: SpareBuffers;
  /** Called for a frame that closes the connection, and for a failure that no answer can report. */
  readonly badFrame?: (why: string) => void;
}

export class FrameLink implements ConnectionEnd {
  readonly writer: FrameWriter;
  private readonly reader: FrameReader;
  private isOver = false;
  /** Something came, or left, since `wasHeard` was asked last. */
  private isHeard = true;

  constructor(
    private readonly connection: Connection,
    private readonly user: LinkUser,
    private readonly options: LinkOptions,
  ) {
    const { clock, room } = options;
    this.writer = new FrameWriter(connection, (run) => {
      clock.yieldNow().then(run, broken);
    });
    this.reader = new FrameReader(user, room);
  }

  start(): void {
    this.connection.start(this);
  }
  get isOpen(): boolean {
    return !this.isOver;
  }

  wasHeard(): boolean {
    const was = this.isHeard;
    this.isHeard = false;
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
    this.isHeard = true;
    try {
      this.reader.push(bytes);
    } catch (error) {
      // Also an error that is no FormatError: what a peer sends costs its connection at most, never this process.
      this.options.badFrame?.(messageOf(error));
      this.close(messageOf(error));
    }
  }
  drained(): void {
    this.isHeard = true;
    this.writer.drained();
    this.user.drained();
  }
  closed(): void {
    this.close("the connection was closed");
  }
}

function broken(error: unknown): never {
  throw error;
}
