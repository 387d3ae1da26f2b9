/** The folders that a person may open in buckets that they may not list as a whole. They are read from the policy. */
import { Folder } from "lucide-react";
import { unescaped } from "#domain/iam/policy/grant-policy.ts";
import { useIdentity, useRights } from "../../api/account.ts";
import { Icon, Name } from "../../ui/controls.tsx";
import { href } from "../../ui/route.ts";

/** The bucket and the folders of an ARN, up to its first wildcard or variable. */
const FIXED_PART = /^arn:aws:s3:::([^*?$/]+\/(?:(?:[^*?$]|\$\{[*?$]\})*\/)?)/;

/** Returns paths like "media/interviews/". */
export function usePermittedFolders(): string[] {
  const rights = useRights();
  const user = useIdentity().data?.AccountName ?? "";

  const paths = rights.statements
    .filter(({ effect }) => effect === "Allow")
    .flatMap(({ resources }) => resources?.list ?? [])
    .map(({ source }) => source.replace(/\$\{aws:username\}/g, () => user))
    .flatMap((arn) => FIXED_PART.exec(arn)?.[1] ?? [])
    .map(unescaped);

  return [...new Set(paths)].sort().filter((path) => {
    const bucket = path.slice(0, path.indexOf("/"));
    return !rights.may("s3:ListBucket", bucket) && rights.may("s3:ListBucket", bucket, path.slice(bucket.length + 1));
  });
}

/** Lists the folders that the person may open, in `bucket` or else in all buckets. */
export function PermittedFolders({ bucket }: { bucket?: string }) {
  const folders = usePermittedFolders().filter((path) => bucket === undefined || path.startsWith(`${bucket}/`));
  if (folders.length === 0) return null;

  return (
    <section className="places">
      <h2>Folders you can open</h2>
      {folders.map((path) => (
        <p className="name" key={path}>
          <Icon of={Folder} className="folder" />
          <a href={href(`/buckets/${path}`)}>
            <Name>{path}</Name>
          </a>
        </p>
      ))}
    </section>
  );
}
