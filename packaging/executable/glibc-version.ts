/** Identifies a build of glibc by the banner that libc.so.6 prints when it is run as a program. */

export interface GlibcVersion {
  /** For example "2.36". */
  readonly release: string;
  /** The version of Debian's package, for example "2.36-9+deb12u14". Null for a build from elsewhere. */
  readonly debian: string | null;
}

const BANNER_BYTES_MAX = 200;

/** Returns the version of the glibc in `file`, which is libc.so.6 or a static executable. Throws if there is none. */
export function glibcVersionIn(file: Buffer): GlibcVersion {
  const start = file.lastIndexOf("GNU C Library (");
  const banner = start < 0 ? "" : file.toString("latin1", start, start + BANNER_BYTES_MAX);

  const release = /release version (\d+\.\d+)/.exec(banner)?.[1];
  if (release === undefined) throw new Error("the file does not contain glibc");

  return { release, debian: /\(Debian GLIBC ([^)]+)\)/.exec(banner)?.[1] ?? null };
}
