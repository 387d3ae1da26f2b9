/** One bucket: its path, its tabs, and the current tab. */

import { FolderPlus, History, Plug } from "lucide-react";
import { Suspense } from "react";
import { useBucketDetails, useRights } from "../../api/account.ts";
import type { BucketFolder } from "../../api/objects.ts";
import { Button } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { ActionButton, ActionMenu } from "../../ui/menu.tsx";
import { PageHead, Tabs } from "../../ui/page.tsx";
import { href, useRoute } from "../../ui/route.ts";
import { Loading } from "../../ui/states.tsx";
import { ConnectDialog } from "../buckets/connect.tsx";
import { ObjectBrowser } from "../objects/object-browser.tsx";
import { NewFolderDialog, RestoreFolderDialog } from "../objects/object-dialogs.tsx";
import { UploadButton } from "../objects/upload-controls.tsx";
import { BUCKET_TABS } from "./tabs.ts";

export function BucketPage({ bucket, prefix }: BucketFolder) {
  const rights = useRights();
  const wanted = useRoute().params.get("tab");

  const tab = BUCKET_TABS.find(({ id }) => id === wanted);
  const here = `/buckets/${bucket}/${prefix}`;
  const offered = BUCKET_TABS.filter(({ needs }) => needs.some((action) => rights.may(action, bucket)));

  const tabs = [
    { id: "objects", text: "Files", href: href(here) },
    ...offered.map(({ id, title }) => ({ id, text: title, href: href(here, { tab: id }) })),
  ];

  const names = [bucket, ...(tab === undefined ? prefix.split("/").slice(0, -1) : [])];

  const linkOf = (name: string, i: number) => ({
    text: name || "/",
    href: href(`/buckets/${names.slice(0, i + 1).join("/")}/`),
  });

  const parents = names.slice(0, -1).map(linkOf);

  return (
    <>
      <PageHead title={names.at(-1) || "/"} parents={[{ text: "Buckets", href: "#/buckets" }, ...parents]}>
        <Actions bucket={bucket} prefix={prefix} showsObjects={tab === undefined} />
      </PageHead>
      <Tabs label="Bucket" tabs={tabs} current={tab?.id ?? "objects"} />
      <Suspense fallback={<Loading />}>
        {tab === undefined ? <ObjectBrowser bucket={bucket} prefix={prefix} /> : <tab.component bucket={bucket} />}
      </Suspense>
    </>
  );
}

function Actions({ showsObjects, ...folder }: BucketFolder & { showsObjects: boolean }) {
  const { bucket, prefix } = folder;
  const [dialog, open] = useDialog();
  const denied = useRights().denied("s3:PutObject", `${bucket}/${prefix}*`);
  const hasVersions = useBucketDetails(bucket)?.versioning === true;

  const connect = {
    label: "Connect",
    icon: Plug,
    run: () => open((close) => <ConnectDialog bucket={bucket} onClose={close} />),
  };

  const newFolder = {
    label: "New folder",
    icon: FolderPlus,
    denied,
    run: () => open((close) => <NewFolderDialog {...folder} onClose={close} />),
  };

  const restore = {
    label: "Restore this folder as of…",
    icon: History,
    denied,
    run: () => open((close) => <RestoreFolderDialog {...folder} onClose={close} />),
  };

  return (
    <>
      <ActionMenu
        label="Actions for this folder"
        className="only menu"
        actions={[connect, showsObjects && newFolder, showsObjects && hasVersions && restore]}
      />
      {showsObjects && hasVersions && (
        <Button
          kind="plain"
          className="optional"
          icon={History}
          label={restore.label}
          denied={denied}
          onClick={restore.run}
        />
      )}
      <ActionButton className="optional" action={connect} />
      <ActionButton className="optional" action={showsObjects && newFolder} />
      {showsObjects && <UploadButton {...folder} />}
      {dialog}
    </>
  );
}
