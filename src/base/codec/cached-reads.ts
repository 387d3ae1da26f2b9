/**
 * CachedReads: SQLite reads on this thread that are served only from the page cache (native/sqlite-cached.c). SQLite
 * loads the codec's library again as an extension, and opens files through the VFS that it registers.
 */
import type { Codec } from "./native.ts";

export class CachedReads {
  readonly extension: { readonly library: string; readonly entryPoint: string };
  private readonly span = new BigInt64Array(new ArrayBuffer(1024));

  constructor(private readonly codec: Codec) {
    this.extension = { library: codec.library, entryPoint: "sherd_sqlite_cached" };
  }

  /** The VFS name. Empty until SQLite has loaded the extension. */
  get layer(): string {
    const name = new Uint8Array(new ArrayBuffer(1024));
    this.codec.symbols.sherd_cached_vfs(this.codec.ptr(name));
    return new TextDecoder().decode(name.subarray(0, name.indexOf(0)));
  }

  /** The name of the VFS for other threads. It has the same page checksums, and its reads wait for the drive. */
  get writerLayer(): string {
    return `${this.layer}-writer`;
  }

  /** Restricts reads to the page cache: until `stop`, a read that would wait for the drive fails. */
  start(): void {
    this.codec.symbols.sherd_only_cached(1);
  }

  stop(): void {
    this.codec.symbols.sherd_only_cached(0);
  }

  /** The file range whose read failed since `start`, or null. Call it before `stop`. */
  missed(): { readonly descriptor: number; readonly offset: number; readonly bytes: number } | null {
    const descriptor = this.codec.symbols.sherd_cached_missed(this.codec.ptr(this.span));
    return descriptor < 0 ? null : { descriptor, offset: Number(this.span[0]), bytes: Number(this.span[1]) };
  }
}
