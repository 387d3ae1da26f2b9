/** Media types by file extension, from Bun's table. */

/** Returns "application/octet-stream" for an unknown extension. No file is opened. */
export function mediaTypeOf(name: string): string {
  const extension = /\.[A-Za-z0-9]{1,16}$/.exec(name.slice(-17))?.[0] ?? "";
  return Bun.file(`file${extension.toLowerCase()}`).type.split(";")[0] as string;
}
