/**
 * Makes a link to one object. Each link is signed by an access key of its own that can read only this object, so it
 * outlives the session, and deleting the key ends it.
 */
import { CircleCheck } from "lucide-react";
import { useState } from "react";
import { arnOf, createAccessKey } from "../../api/access-keys.ts";
import { orElse } from "../../api/errors.ts";
import { splitKey } from "../../api/objects.ts";
import { pathOf } from "../../api/s3.ts";
import { hello, serverNowMs } from "../../api/server.ts";
import { type Session, session } from "../../api/session.ts";
import { presignedUrl, randomText } from "../../api/sign.ts";
import { copyText } from "../../ui/browser.ts";
import { CopyButton, Icon } from "../../ui/controls.tsx";
import { Dialog, Form } from "../../ui/dialog.tsx";
import { Choice, Field } from "../../ui/fields.tsx";
import { formatMoment, visibleName } from "../../ui/format.ts";
import { asAttachment } from "./download.ts";

const DURATIONS = [
  ["3600", "1 hour"],
  ["86400", "1 day"],
  ["259200", "3 days"],
  ["604800", "7 days"],
] as const;
const DESCRIPTION_MAX = 256;

async function createLink(bucket: string, key: string, seconds: number) {
  const path = `${bucket}/${key}`;
  const expiresMs = serverNowMs() + seconds * 1000;
  const policy = {
    Version: "2012-10-17",
    Statement: [{ Effect: "Allow", Action: ["s3:GetObject"], Resource: [arnOf(path)] }],
  };
  const description = path.length > DESCRIPTION_MAX ? `${path.slice(0, DESCRIPTION_MAX - 1).toWellFormed()}…` : path;
  const own = await orElse(
    createAccessKey({ name: `link-${randomText(8)}`, description, policy, expiresMs }),
    null,
    "AccessDenied",
  );
  const current = session.get() as Session;
  const request = { method: "GET", path: pathOf(bucket, key), query: asAttachment(key) };
  const origin = URL.parse(hello.get().s3Address ?? "")?.origin;
  const url = new URL(await presignedUrl(own ?? current.keys, request, seconds, origin), location.href).href;
  return { url, hasOwnKey: own !== null, expiresMs: own === null ? Math.min(expiresMs, current.expiresMs) : expiresMs };
}

export function ShareDialog({
  bucket,
  objectKey,
  onClose,
}: {
  bucket: string;
  objectKey: string;
  onClose: () => void;
}) {
  const [seconds, setSeconds] = useState<(typeof DURATIONS)[number][0]>("604800");
  const [link, setLink] = useState<Awaited<ReturnType<typeof createLink>> & { isCopied: boolean }>();
  const create = async () => {
    const made = await createLink(bucket, objectKey, Number(seconds));
    // Some browsers refuse the clipboard after a request. The link is shown in any case.
    const [copied] = await Promise.allSettled([copyText(made.url)]);
    setLink({ ...made, isCopied: copied.status === "fulfilled" });
  };
  return (
    <Dialog title={`Share ${visibleName(splitKey(objectKey)[1])}`} onClose={onClose}>
      <p className="soft">Anyone who has the link can download the file, without an account.</p>
      {link === undefined ? (
        <Form action="Create and copy link" onSubmit={create} onCancel={onClose}>
          <Choice label="Works for" value={seconds} onChange={setSeconds} options={DURATIONS} />
        </Form>
      ) : (
        <>
          <Field label="Link" mono value={link.url} autoFocus onFocus={(event) => event.target.select()}>
            <CopyButton kind="plain" small text={link.url} label="Copy link" />
          </Field>
          <p className="note" role="status">
            <Icon of={CircleCheck} className="ok" />
            <span className="soft">
              {link.isCopied && "The link is copied. "}It works until {formatMoment(link.expiresMs)}.{" "}
              {link.hasOwnKey
                ? "You can end it earlier under Shared links."
                : "You may not create access keys, so it also ends when you sign out."}
            </span>
          </p>
        </>
      )}
    </Dialog>
  );
}
