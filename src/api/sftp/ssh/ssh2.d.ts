/** The part of the `ssh2` package that is used. Its published types would pin an old `@types/node`. */

declare module "ssh2" {
  import type { EventEmitter } from "node:events";
  import type { Socket } from "node:net";

  interface ServerConfig {
    hostKeys: string[];
    ident: string;
    keepaliveInterval: number;
    keepaliveCountMax: number;
    algorithms: Record<"kex" | "cipher" | "hmac" | "compress", string[]>;
  }
  export class Server {
    constructor(config: ServerConfig, listener: (client: EventEmitter, info: { ip: string; port: number }) => void);
    injectSocket(socket: Socket): void;
  }
}

declare module "ssh2/lib/protocol/constants.js" {
  export const DEFAULT_KEX: string[];
  export const DEFAULT_CIPHER: string[];
  export const DEFAULT_MAC: string[];
  export const SUPPORTED_KEX: string[];
  export const SUPPORTED_CIPHER: string[];
  export const SUPPORTED_MAC: string[];
}

declare module "ssh2/lib/Channel.js" {
  export const WINDOW_THRESHOLD: number;
  /** Grants the client the full window again. */
  export function windowAdjust(channel: object): void;
}
