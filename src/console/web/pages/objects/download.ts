/** Downloads are plain links, so the browser shows their progress and can resume them. */
import { background } from "../../api/background.ts";
import { splitKey } from "../../api/objects.ts";
import { objectUrl } from "../../api/s3.ts";
import { s3Endpoint } from "../../api/server.ts";
import { uriEncode } from "../../api/sign.ts";
import { copyText, downloadUrl } from "../../ui/browser.ts";
import { notify } from "../../ui/toasts.tsx";

/** Returns the parameter that makes the server send an object as an attachment with its own name. */
export function asAttachment(key: string): Record<string, string> {
  return { "response-content-disposition": `attachment; filename*=UTF-8''${uriEncode(splitKey(key)[1])}` };
}

/** Downloads one object or version. */
export async function downloadObject(bucket: string, key: string, versionId?: string): Promise<void> {
  downloadUrl(await objectUrl(bucket, key, { ...asAttachment(key), versionId }));
}

/** Downloads several objects of the folder `prefix`. Keys that end with "/" are folders. */
export async function downloadMany(bucket: string, prefix: string, keys: readonly string[]): Promise<void> {
  if (keys.length <= 10 && !keys.some((key) => key.endsWith("/"))) {
    for (const key of keys) await downloadObject(bucket, key);
    return;
  }
  const source = `s3://${bucket}/${keys.length === 1 ? keys[0] : prefix}`.replaceAll("'", "'\\''");
  const command = `aws --endpoint-url ${s3Endpoint()} s3 sync '${source}' .`;
  notify("Download folders with a client.", {
    action: { label: "Copy the command", run: () => background(copyText(command)) },
  });
}
