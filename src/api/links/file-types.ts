/**
 * Decides how a shared file is shown, and under which type it is sent. Only the types in this table are ever sent. So
 * no upload can be loaded as a page, a script or a stylesheet at the console's origin, whatever its metadata say. Pure.
 */

export interface FileType {
  readonly preview: "image" | "video" | "audio" | "pdf" | "text";
  readonly contentType: string;
}

const TEXT: FileType = { preview: "text", contentType: "text/plain; charset=utf-8" };
/** For all other files. */
export const BYTES_TYPE = "application/octet-stream";

const MEDIA: readonly (readonly [FileType["preview"], contentType: string, extensions: string])[] = [
  ["image", "image/png", "png"],
  ["image", "image/jpeg", "jpg jpeg"],
  ["image", "image/gif", "gif"],
  ["image", "image/webp", "webp"],
  ["image", "image/avif", "avif"],
  ["image", "image/bmp", "bmp"],
  ["image", "image/svg+xml", "svg"],
  ["video", "video/mp4", "mp4 m4v"],
  ["video", "video/quicktime", "mov"],
  ["video", "video/webm", "webm"],
  ["video", "video/ogg", "ogv"],
  ["audio", "audio/mpeg", "mp3"],
  ["audio", "audio/mp4", "m4a"],
  ["audio", "audio/aac", "aac"],
  ["audio", "audio/wav", "wav"],
  ["audio", "audio/flac", "flac"],
  ["audio", "audio/ogg", "ogg oga opus"],
  ["pdf", "application/pdf", "pdf"],
];

/** Returns the type by the name's extension, or else by the stored type. Null: only its content can tell more. */
export function fileTypeOf(name: string, storedType: string): FileType | null {
  const extension = /\.(\w{1,8})$/.exec(name)?.[1]?.toLowerCase() ?? "";
  const stored = storedType.split(";")[0]?.trim().toLowerCase() ?? "";

  const byName = MEDIA.find(([, , extensions]) => extensions.split(" ").includes(extension));
  const media = byName ?? MEDIA.find(([, contentType]) => contentType === stored);
  if (media !== undefined) return { preview: media[0], contentType: media[1] };
  return stored.startsWith("text/") ? TEXT : null;
}

/** Returns the beginning of a file as text, or null if it is not UTF-8 or has control characters. */
export function textIn(beginning: Uint8Array): string | null {
  // As a stream, so that a character that is cut off at the end is no error.
  const text = new TextDecoder().decode(beginning, { stream: true });
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds control characters
  return /[\u0000-\u0008\ufffd]/.test(text) ? null : text;
}
