/** Downloads are plain links, so the browser shows their progress and can resume them. */
import { hexOf, sha256Of } from "../../api/encoding.ts";
import { splitKey } from "../../api/objects.ts";
import { objectUrl, pathOf } from "../../api/s3.ts";
import { currentKeys } from "../../api/session.ts";
import { presignedUrl, uriEncode } from "../../api/sign.ts";
import { downloadUrl } from "../../ui/browser.ts";

/** Returns the parameter that makes the server send an object as an attachment with its own name. */
export function asAttachment(key: string): Record<string, string> {
  return { "response-content-disposition": `attachment; filename*=UTF-8''${uriEncode(splitKey(key)[1])}` };
}

/** Downloads one object or version. */
export async function downloadObject(bucket: string, key: string, versionId?: string): Promise<void> {
  downloadUrl(await objectUrl(bucket, key, { ...asAttachment(key), versionId }));
}

/** Downloads objects of the folder `prefix` as a zip archive, which the server streams. Folders end with "/". */
export async function downloadMany(bucket: string, prefix: string, keys: readonly string[]): Promise<void> {
  const names = keys.map((key) => key.slice(prefix.length));
  const folder = names.length === 1 ? `${names[0]}` : prefix;
  const fields = { prefix, names: JSON.stringify(names), filename: folder.split("/").findLast(Boolean) ?? bucket };

  // A browser sends each line break of a form as CR LF.
  const sent = Object.entries(fields).map(([name, value]) => [name, value.replace(/\r\n?|\n/g, "\r\n")]);
  const hash = hexOf(sha256Of(String(new URLSearchParams(sent))));
  const query = { "x-sherd-archive": "", "X-Amz-Content-Sha256": hash };
  const action = await presignedUrl(await currentKeys(), { method: "POST", path: pathOf(bucket), query }, 60);

  // A form, because a selection is too long for a URL. Its own tab, so that an error does not replace this page.
  const form = Object.assign(document.createElement("form"), {
    method: "post",
    action,
    target: "_blank",
    hidden: true,
  });

  for (const [name, value] of Object.entries(fields))
    form.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
  document.body.append(form);
  form.submit();
  form.remove();
}
