/** The routes below `#/buckets`: the list of buckets, or one of them. */
import { useRoute } from "../../ui/route.ts";
import { BucketPage } from "../bucket/bucket-page.tsx";
import { BucketList } from "./bucket-list.tsx";

export function BucketsPage() {
  const [, bucket = "", ...folders] = useRoute().segments;
  const path = folders.join("/");
  const prefix = path === "" || path.endsWith("/") ? path : `${path}/`;
  return bucket === "" ? <BucketList /> : <BucketPage key={bucket} bucket={bucket} prefix={prefix} />;
}
