/** One bucket: its path, its tabs, and the current tab. */
import { Suspense } from "react";
import { useRights } from "../../api/account.ts";
import { PageHead, Tabs } from "../../ui/page.tsx";
import { href, useRoute } from "../../ui/route.ts";
import { Loading } from "../../ui/states.tsx";
import { BUCKET_TABS } from "./tabs.ts";

export function BucketPage({ bucket, prefix }: { bucket: string; prefix: string }) {
  const rights = useRights();
  const wanted = useRoute().params.get("tab");
  const tab = BUCKET_TABS.find(({ id }) => id === wanted);
  const here = `/buckets/${bucket}/${prefix}`;
  const tabs = [
    { id: "objects", text: "Objects", href: href(here) },
    ...BUCKET_TABS.filter(({ needs }) => needs.some((action) => rights.may(action, bucket))).map(({ id, title }) => ({
      id,
      text: title,
      href: href(here, { tab: id }),
    })),
  ];
  return (
    <>
      <PageHead title={bucket} parents={[{ text: "Buckets", href: "#/buckets" }]} />
      <Tabs label="Bucket" tabs={tabs} current={tab?.id ?? "objects"} />
      <Suspense fallback={<Loading />}>{tab && <tab.component bucket={bucket} />}</Suspense>
    </>
  );
}
