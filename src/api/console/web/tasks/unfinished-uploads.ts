/** Remembers multipart uploads in the browser, so that they can be resumed after a crash. It stores no secrets. */
import { orElse } from "../api/errors.ts";
import { s3 } from "../api/s3.ts";
import { session } from "../api/session.ts";
import { Store } from "../api/store.ts";

export interface UnfinishedUpload {
  readonly bucket: string;
  readonly key: string;
  readonly size: number;
  readonly partBytes: number;
  readonly uploadId: string;
}

const storageKey = (): string => `sherd-uploads ${location.pathname} ${session.get()?.parent}`;

function stored(): UnfinishedUpload[] {
  return JSON.parse(localStorage.getItem(storageKey()) ?? "[]");
}

/** Those that an earlier page left behind, and that have not been taken up again. Filled by `loadInterrupted`. */
export const interrupted = new Store<readonly UnfinishedUpload[]>([]);

/** Reads what earlier pages of the signed-in person left behind. */
export function loadInterrupted(): void {
  interrupted.set(stored());
}

/** Finds an upload of a file of this size to this key. Its parts must be verified before they are used. */
export function takeUnfinished(bucket: string, key: string, size: number): UnfinishedUpload | undefined {
  const found = stored().find((one) => one.bucket === bucket && one.key === key && one.size === size);
  interrupted.set(interrupted.get().filter(({ uploadId }) => uploadId !== found?.uploadId));
  return found;
}

export function rememberUpload(upload: UnfinishedUpload): void {
  localStorage.setItem(storageKey(), JSON.stringify([...stored(), upload]));
}

export function forgetUpload({ uploadId }: Pick<UnfinishedUpload, "uploadId">): void {
  const isOther = (one: UnfinishedUpload): boolean => one.uploadId !== uploadId;
  localStorage.setItem(storageKey(), JSON.stringify(stored().filter(isOther)));
  interrupted.set(interrupted.get().filter(isOther));
}

/** Removes the parts from the server. Those that this person may not remove expire there. */
export async function abortUpload(upload: UnfinishedUpload): Promise<void> {
  const { bucket, key, uploadId } = upload;
  const aborting = s3("DELETE", bucket, { key, query: { uploadId } });
  await orElse(aborting, null, "NoSuchUpload", "NoSuchBucket", "AccessDenied");
  forgetUpload(upload);
}
