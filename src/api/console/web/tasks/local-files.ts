/** Turns chosen, pasted and dropped files and folders into uploads. */
import { keepsVersions } from "../api/objects.ts";
import { tasks } from "./queue.ts";
import { Upload } from "./upload.ts";

/** A path below the target folder, and its content. The path of an empty folder ends with "/". */
export type LocalFile = readonly [path: string, content: Blob];

/** Opens the browser's dialog for files or for a folder, and passes on what is chosen. */
export function chooseFiles(what: "files" | "folder", chosen: (files: LocalFile[]) => void): void {
  const input = document.createElement("input");
  Object.assign(input, { type: "file", multiple: true, hidden: true, webkitdirectory: what === "folder" });
  input.oncancel = () => input.remove();

  input.onchange = () => {
    chosen([...(input.files ?? [])].map((file) => [file.webkitRelativePath || file.name, file]));
    input.remove();
  };

  document.body.append(input); // some browsers drop the choice of an input that is not in the document
  input.click();
}

/** Returns the files of a drop or a paste, with everything in its folders. Call it during the event. */
export async function transferredFiles({ items }: DataTransfer): Promise<LocalFile[]> {
  // The items are gone after the first `await`.
  const roots = [...items].map((item) => item.webkitGetAsEntry() ?? item.getAsFile());
  const found: LocalFile[] = [];

  for (const root of roots) {
    if (root instanceof File) found.push([root.name, root]);
    else if (root !== null) await collect(root, found);
  }
  return found;
}

async function collect(entry: FileSystemEntry, found: LocalFile[]): Promise<void> {
  const path = entry.fullPath.slice(1);
  if (entry.isFile) {
    const file = await new Promise<File>((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject));
    found.push([path, file]);
    return;
  }

  const reader = (entry as FileSystemDirectoryEntry).createReader();
  // Each call returns only some of the entries.
  const read = (): Promise<FileSystemEntry[]> => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
  let batch = await read();
  if (batch.length === 0) found.push([`${path}/`, new Blob()]);
  for (; batch.length > 0; batch = await read()) await Promise.all(batch.map((child) => collect(child, found)));
}

/** Queues uploads into a folder. Unless the bucket keeps versions, they ask before they replace an object. */
export async function uploadFiles(bucket: string, prefix: string, files: readonly LocalFile[]): Promise<void> {
  if (files.length === 0) return;
  const [versioning] = await Promise.allSettled([keepsVersions(bucket)]);
  const mayReplace = versioning.status === "fulfilled" && versioning.value;
  tasks.add(files.map(([path, file]) => new Upload(bucket, prefix + path, file, mayReplace || path.endsWith("/"))));
}
