/** Shared links. Each is an access key whose description is the path of its object or folder (`api/links.ts`). */

import { Folder, Inbox, Link } from "lucide-react";
import type { AccessKey } from "#base/responses/identities.ts";
import { deleteAccessKey, expiryOf, LINK_NAME } from "../../api/access-keys.ts";
import { splitKey } from "../../api/objects.ts";
import { Button, Icon, Name, SearchBox } from "../../ui/controls.tsx";
import { type Column, DataTable } from "../../ui/data-table.tsx";
import { ConfirmDialog, useDialog } from "../../ui/dialog.tsx";
import { matchesFilter } from "../../ui/format.ts";
import { PageHead } from "../../ui/page.tsx";
import { href, useParam } from "../../ui/route.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Expiry, OwnerSelect, useAccessKeys } from "./keys-page.tsx";

export function LinksPage() {
  const [user] = useParam("user");
  const [filter, setFilter] = useParam("filter");
  const [dialog, open] = useDialog();

  const end = (key: AccessKey) => open((close) => <EndLinkDialog of={key} onClose={close} />);

  const columns: Column<AccessKey>[] = [
    { title: "File or folder", sortBy: ({ description }) => description ?? "", cell: sharedPathOf },
    { title: "Expires", className: "soft optional", width: 170, sortBy: expiryOf, cell: (key) => <Expiry of={key} /> },
    {
      title: "End",
      className: "num",
      width: 96,
      cell: (key) => (
        <Button small onClick={() => end(key)}>
          End
        </Button>
      ),
    },
  ];

  const table = (all: readonly AccessKey[]) => {
    const rows = all.filter(
      ({ name = "", description = "" }) => LINK_NAME.test(name) && matchesFilter(description, filter),
    );
    if (rows.length > 0)
      return <DataTable label="Shared links" rows={rows} columns={columns} keyOf={({ accessKey }) => accessKey} />;

    return (
      <Empty
        icon={Link}
        title={filter === "" ? "No files are shared" : "No link matches"}
        text="Choose Share on a file or a folder, or request files for a folder. Each link is listed here until it expires."
      >
        <a className="btn" href="#/buckets">
          Go to the buckets
        </a>
      </Empty>
    );
  };

  return (
    <>
      <PageHead title="Shared links" />
      <div className="tools">
        <SearchBox label="Filter by file" value={filter} onChange={setFilter} />
        <OwnerSelect />
      </div>
      <Loaded query={useAccessKeys(user)} needs="admin:ListServiceAccounts">
        {table}
      </Loaded>
      {dialog}
    </>
  );
}

function sharedPathOf({ description = "", sharesFolder = false }: AccessKey) {
  const [folder, name] = splitKey(description);
  const isFolder = description.endsWith("/");
  const isUpload = isFolder && !sharesFolder;
  const icon = isFolder ? Folder : Link;

  return (
    <span className="name">
      <Icon of={isUpload ? Inbox : icon} />
      <a
        href={isFolder ? href(`/buckets/${description}`) : href(`/buckets/${folder}`, { open: name })}
        aria-label={description}
      >
        <span className="optional soft">
          <Name>{folder}</Name>
        </span>
        <Name>{name}</Name>
      </a>
      {isUpload && <span className="tag">Upload</span>}
    </span>
  );
}

function EndLinkDialog({ of: { accessKey, description = "" }, onClose }: { of: AccessKey; onClose: () => void }) {
  return (
    <ConfirmDialog
      name="end-link"
      title="End this link?"
      action="End link"
      onSubmit={() => deleteAccessKey(accessKey)}
      onClose={onClose}
    >
      <p className="soft">
        The link to <Name>{description}</Name> stops working at once. No file is deleted.
      </p>
    </ConfirmDialog>
  );
}
