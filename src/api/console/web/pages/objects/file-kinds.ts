/** What kind of file a key is, by its extension. */
import { File, FileArchive, FileCode, FileText, Film, Image, type LucideIcon, Music, Sheet } from "lucide-react";

export type FileKind = "image" | "video" | "audio" | "text" | "code" | "table" | "document" | "archive" | "other";

const EXTENSIONS: Readonly<Record<FileKind, string>> = {
  image: "png jpg jpeg gif webp avif svg bmp ico tif tiff heic",
  video: "mp4 m4v mov webm mkv ogv avi",
  audio: "mp3 wav ogg opus flac m4a aac",
  text: "txt md csv tsv log rst srt",
  code: "json ndjson xml yaml yml toml ini conf html htm css js ts py go rs c h java sh sql tf",
  table: "parquet",
  document: "pdf doc docx odt xls xlsx ppt pptx",
  archive: "zip tar gz tgz xz zst bz2 7z",
  other: "",
};
const KINDS = new Map(
  Object.entries(EXTENSIONS).flatMap(([kind, all]) => all.split(" ").map((one) => [one, kind as FileKind] as const)),
);

export const FILE_ICONS: Readonly<Record<FileKind, LucideIcon>> = {
  image: Image,
  video: Film,
  audio: Music,
  text: FileText,
  code: FileCode,
  table: Sheet,
  document: FileText,
  archive: FileArchive,
  other: File,
};

/** Returns a file's kind by its extension, or else by its content type. */
export function fileKindOf(key: string, contentType = ""): FileKind {
  const byType = /^(?:image|video|audio|text)(?=\/)/.exec(contentType)?.[0] as FileKind | undefined;
  const known = KINDS.get(key.slice(key.lastIndexOf(".") + 1).toLowerCase());
  return known ?? byType ?? (/json|xml/.test(contentType) ? "code" : "other");
}
