/** Reads and changes which folders of a bucket policy anyone may download from. Pure. */

type OneOrMore = string | readonly string[];

interface Statement {
  readonly Effect?: string;
  readonly Principal?: string | { readonly AWS?: OneOrMore };
  readonly Action?: OneOrMore;
  readonly Resource?: OneOrMore;
  readonly Condition?: unknown;
}

const listOf = (value: OneOrMore | undefined): string[] => [value ?? []].flat();

function parse(text: string): { readonly Statement: readonly Statement[] } {
  const document = text === "" ? { Version: "2012-10-17" } : JSON.parse(text);
  return { ...document, Statement: [document.Statement ?? []].flat() };
}

function allowsAnyone({ Effect, Principal }: Statement): boolean {
  return Effect === "Allow" && listOf(typeof Principal === "string" ? Principal : Principal?.AWS).includes("*");
}

/** Returns whether a statement only lets anyone download. Other statements are only changed in the editor. */
function isPlainDownload(statement: Statement): boolean {
  return (
    allowsAnyone(statement) && statement.Condition === undefined && listOf(statement.Action).join() === "s3:GetObject"
  );
}

/** Returns the ARNs that anyone may download, and the actions that other statements allow anyone. */
export function publicAccessOf(text: string): { readonly arns: string[]; readonly otherActions: string[] } {
  const open = parse(text).Statement.filter(allowsAnyone);
  const others = open.filter((statement) => !isPlainDownload(statement));

  return {
    arns: [...new Set(open.filter(isPlainDownload).flatMap(({ Resource }) => listOf(Resource)))],
    otherActions: [...new Set(others.flatMap(({ Action }) => listOf(Action ?? "several actions")))],
  };
}

/** Returns the policy with `arn` public or not, or "" if no statement is left. */
export function withPublic(text: string, arn: string, isPublic: boolean): string {
  const document = parse(text);
  const Statement = document.Statement.flatMap((statement): Statement[] => {
    if (!isPlainDownload(statement) || !listOf(statement.Resource).includes(arn)) return [statement];
    const Resource = listOf(statement.Resource).filter((one) => one !== arn);
    return Resource.length === 0 ? [] : [{ ...statement, Resource }];
  });

  if (isPublic)
    Statement.push({ Effect: "Allow", Principal: { AWS: ["*"] }, Action: ["s3:GetObject"], Resource: [arn] });
  return Statement.length === 0 ? "" : JSON.stringify({ ...document, Statement });
}
