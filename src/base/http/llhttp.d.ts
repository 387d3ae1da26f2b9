/** The part of llhttp's binding that head.ts uses. Bun has it as Node.js does, and ships no types for it. */
declare module "node:_http_common" {
  export const methods: readonly string[];
  export class HTTPParser {
    static readonly REQUEST: number;
    static readonly kOnHeaders: number;
    static readonly kOnHeadersComplete: number;
    static readonly kLenientNone: number;
    /** The callbacks, under the numbers `kOn…`. */
    [callback: number]: unknown;
    initialize(type: number, resource: object, headerBytesMax: number, lenience: number): void;
    /** Returns how many of the bytes were used. */
    execute(bytes: Uint8Array): number | (Error & { readonly code: string });
    close(): void;
  }
}
