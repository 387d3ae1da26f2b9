/** Evicts files from the page cache, without root privileges. Linux only. */
import { dlopen } from "bun:ffi";
import { closeSync, fdatasyncSync, openSync } from "node:fs";

const POSIX_FADV_DONTNEED = 4;
const libc = dlopen("libc.so.6", { posix_fadvise: { args: ["i32", "i64", "i64", "i32"], returns: "i32" } });

/** Evicts all files below `folder`. Directories and inodes stay cached. Throws if there is no file. */
export function evictFolder(folder: string): void {
  const paths = [...new Bun.Glob("**").scanSync({ cwd: folder, absolute: true })];
  if (paths.length === 0) throw new Error(`${folder} has nothing to evict`);

  for (const path of paths) {
    const file = openSync(path, "r");
    try {
      fdatasyncSync(file); // the kernel keeps dirty pages
      const errno = libc.symbols.posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
      if (errno !== 0) throw new Error(`posix_fadvise of ${path}: error ${errno}`);
    } finally {
      closeSync(file);
    }
  }
}
