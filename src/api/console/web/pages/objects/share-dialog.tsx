/** The dialogs that make a link to a file or a folder, and a link to upload into a folder. */
import { CircleCheck } from "lucide-react";
import { type ReactNode, useState } from "react";
import { useRights } from "../../api/account.ts";
import { createDownloadLink, createUploadLink, type SharedLink } from "../../api/links.ts";
import { splitKey } from "../../api/objects.ts";
import { copyText } from "../../ui/browser.ts";
import { CopyButton, Icon, Name } from "../../ui/controls.tsx";
import { Dialog, Form } from "../../ui/dialog.tsx";
import { Choice, Field } from "../../ui/fields.tsx";
import { formatMoment, visibleName } from "../../ui/format.ts";
import { href } from "../../ui/route.ts";
import { asAttachment } from "./download.ts";

/** In hours. An access key expires after less than 365 days. */
const DURATIONS = [
  ["1", "1 hour"],
  ["24", "1 day"],
  ["168", "7 days"],
  ["720", "30 days"],
  ["8736", "1 year"],
] as const;
/** In MiB. A form is one request, and S3 limits that to 5 GiB. */
const SIZES = [
  ["10", "10 MiB"],
  ["100", "100 MiB"],
  ["1024", "1 GiB"],
  ["5120", "5 GiB"],
] as const;
const LOOPBACK_HOST = /^(localhost|127(\.\d+){3}|\[::1\])$/;

export function ShareDialog(props: { bucket: string; objectKey: string; onClose: () => void }) {
  const { bucket, objectKey, onClose } = props;
  const effect = objectKey.endsWith("/")
    ? "see and download everything in this folder, also what is added later"
    : "see and download the file";

  return (
    <Dialog title={`Share ${visibleName(splitKey(objectKey)[1])}`} onClose={onClose}>
      <p className="soft">Anyone who has the link can {effect}. They need no account.</p>
      <LinkForm
        name="share-link"
        create={(seconds) => createDownloadLink(bucket, objectKey, asAttachment(objectKey), seconds)}
        onClose={onClose}
      >
        <PublicHint bucket={bucket} purpose="share it for ever" />
      </LinkForm>
    </Dialog>
  );
}

export function UploadLinkDialog({ bucket, prefix, onClose }: { bucket: string; prefix: string; onClose: () => void }) {
  const [mebibytes, setMebibytes] = useState<string>("1024");

  return (
    <Dialog title="Request files" onClose={onClose}>
      <p className="soft">
        Anyone who has the link can add files to <Name>{`${bucket}/${prefix}`}</Name>, without an account. They cannot
        download, replace or delete any.
      </p>
      <LinkForm
        name="upload-link"
        create={(seconds) => createUploadLink(bucket, prefix, Number(mebibytes) * 2 ** 20, seconds)}
        onClose={onClose}
      >
        <Choice label="Each file up to" value={mebibytes} onChange={setMebibytes} options={SIZES} />
        <PublicHint bucket={bucket} purpose="let everyone download from a folder" />
      </LinkForm>
    </Dialog>
  );
}

function PublicHint({ bucket, purpose }: { bucket: string; purpose: string }) {
  if (!useRights().may("s3:PutBucketPolicy", bucket)) return null;

  return (
    <p className="quiet">
      To {purpose}, <a href={href(`/buckets/${bucket}/`, { tab: "access" })}>make the folder public</a>.
    </p>
  );
}

function LinkForm(props: {
  name: string;
  create: (seconds: number) => Promise<SharedLink>;
  onClose: () => void;
  children: ReactNode;
}) {
  const [hours, setHours] = useState<string>("168");
  const [link, setLink] = useState<SharedLink & { isCopied: boolean }>();

  const create = async () => {
    const made = await props.create(Number(hours) * 3600);
    // Some browsers refuse the clipboard after a request. The link is shown in any case.
    const [copied] = await Promise.allSettled([copyText(made.url)]);
    setLink({ ...made, isCopied: copied.status === "fulfilled" });
  };

  if (link === undefined)
    return (
      <Form
        name={props.name}
        action="Create and copy link"
        needs="admin:CreateServiceAccount"
        onSubmit={create}
        onCancel={props.onClose}
      >
        <Choice label="Works for" value={hours} onChange={setHours} options={DURATIONS} />
        {props.children}
      </Form>
    );

  return (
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
      {LOOPBACK_HOST.test(new URL(link.url).hostname) && (
        <p className="quiet">
          This address works only on this computer. To share with others, open the console at the server's name.
        </p>
      )}
    </>
  );
}
