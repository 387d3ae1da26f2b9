/** The first versions of a bucket that a replication target lacks. */
import { useQuery } from "@tanstack/react-query";
import type { WaitingVersion } from "#base/responses/buckets.ts";
import { admin, adminLines } from "../../api/admin.ts";
import { Table } from "../../ui/card.tsx";
import { Name, Time } from "../../ui/controls.tsx";
import { Dialog, FormDialog } from "../../ui/dialog.tsx";
import { Loaded } from "../../ui/states.tsx";

const VERSIONS_SHOWN = 50;

interface Props {
  bucket: string;
  arn: string;
  onClose: () => void;
}

/** Queries the first lines of a stream. */
function useFirst<M extends string, P extends string>(method: M, path: P, { bucket, arn }: Props) {
  return useQuery({
    queryKey: [path, bucket, arn],
    queryFn: async ({ signal }) => {
      const found = [];
      for await (const line of adminLines(method, path, { query: { bucket, arn }, signal }))
        if (found.push(line) === VERSIONS_SHOWN) break;
      return found;
    },
  });
}

function Extent({ count }: { count: number }) {
  if (count === 0) return <p className="soft">There are none now.</p>;
  return count === VERSIONS_SHOWN && <p className="quiet">These are the first {count}.</p>;
}

export function Waiting(props: Props) {
  const query = useFirst("POST", "replication/diff", props);

  const rowOf = ({ object, versionId, replTimestamp, deletemarker, dStatus }: WaitingVersion) => {
    const written = deletemarker ? "Delete marker" : "Version";
    const change = dStatus === undefined ? written : "Deleted version";

    return [
      object + versionId,
      <Name key="name">{object}</Name>,
      change,
      <Time key="since" ms={Date.parse(replTimestamp)} />,
    ] as const;
  };

  return (
    <Dialog large title="Versions that wait to be sent" onClose={props.onClose}>
      <Loaded query={query} needs="admin:ReplicationDiff">
        {(versions) => (
          <>
            <Table label="Waiting versions" titles={["File", "Change", "Since"]} rows={versions.map(rowOf)} />
            <Extent count={versions.length} />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

export function Refused(props: Props) {
  const { bucket, arn, onClose } = props;
  const query = useFirst("GET", "replication/failed", props);

  const retry = () => admin("POST", "replication/retry", { query: { bucket, arn } });

  return (
    <FormDialog
      name="retry-refused"
      large
      title="Versions that the target has refused"
      action="Retry all"
      onSubmit={retry}
      onClose={onClose}
    >
      <Loaded query={query} needs="admin:ReplicationDiff">
        {(versions) => (
          <>
            <Table
              label="Refused versions"
              titles={["File", "Reason"]}
              rows={versions.map(({ key, versionId, reason }) => [
                key + versionId,
                <Name key="name">{key}</Name>,
                reason,
              ])}
            />
            <Extent count={versions.length} />
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
