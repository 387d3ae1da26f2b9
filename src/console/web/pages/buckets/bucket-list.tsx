/** The list of buckets. */
import { useAccount } from "../../api/account.ts";
import { DataTable } from "../../ui/data-table.tsx";
import { PageHead } from "../../ui/page.tsx";
import { href } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";
import { CreateBucketForm } from "./create-bucket.tsx";

export function BucketList() {
  return (
    <>
      <PageHead title="Buckets" />
      <CreateBucketForm />
      <Loaded query={useAccount()}>
        {({ Buckets }) => (
          <DataTable
            label="Buckets"
            rows={Buckets ?? []}
            keyOf={({ name }) => name}
            columns={[{ title: "Name", cell: ({ name }) => <a href={href(`/buckets/${name}/`)}>{name}</a> }]}
          />
        )}
      </Loaded>
    </>
  );
}
