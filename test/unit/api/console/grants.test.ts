/** The console's policies for buckets and folders, judged by the server's code, and its settings for clients. */
import { expect, test } from "bun:test";
import { folderOf, grantOfPolicy, policyNameOf } from "#api/console/web/api/grants.ts";
import { CLIENT_SETTINGS } from "#api/console/web/pages/buckets/client-settings.ts";
import { examplePathOf, pathPatternsOf, rulesOf, simulate } from "#api/console/web/pages/policies/simulation.ts";
import { policyDocument } from "#domain/iam/policies.ts";
import { type Grant, grantsIn, policyOf } from "#domain/iam/policy/grant-policy.ts";
import { isPlainName } from "#domain/iam/users.ts";

const VARIABLE = ["$", "{aws:username}"].join("");
const reading = (folder: string): Grant => ({ bucket: "media", folder, access: "read" });

/** Returns which of listing, reading and writing the grants allow at a path. */
function allowedAt(grants: readonly Grant[], path: string): string {
  const rules = rulesOf("", JSON.stringify(policyDocument(JSON.stringify(policyOf(grants)))));
  const actions = { list: "s3:ListBucket", read: "s3:GetObject", write: "s3:PutObject" };
  return Object.entries(actions)
    .filter(([, action]) => simulate(rules, { user: "anna", action, path }).verdict === "allow")
    .map(([word]) => word)
    .join();
}

test("each grant reaches its own place, and no neighbour of it", () => {
  const grants: Grant[] = [
    reading(folderOf(" /docs")),
    { bucket: "media", folder: "in/box/", access: "write" },
    { bucket: "logs", folder: "", access: "read" },
  ];
  const expected = {
    "media/docs/a": "list,read",
    "media/docs-internal/a": "",
    "media/in/box/a/b": "list,read,write",
    "media/in/": "",
    "media/": "",
    "logs/in/box/a": "list,read",
    "logs-old/a": "",
  };
  for (const [path, allowed] of Object.entries(expected))
    expect([path, allowedAt(grants, path)]).toEqual([path, allowed]);
});

test("wildcards and variables in the name of a folder are only text", () => {
  const neighbours = { "*/": "other/", "a?/": "ab/", [`${VARIABLE}/`]: "anna/", "$*}/": "$x}/" };
  for (const [folder, neighbour] of Object.entries(neighbours)) {
    const grants = [reading(folder)];
    expect([folder, allowedAt(grants, `media/${folder}a`)]).toEqual([folder, "list,read"]);
    expect([folder, allowedAt(grants, `media/${neighbour}a`)]).toEqual([folder, ""]);
    expect(grantsIn(policyOf(grants))).toEqual(grants);

    const [place = ""] = pathPatternsOf(rulesOf("", JSON.stringify(policyOf(grants))));
    expect(examplePathOf(place, "anna")).toStartWith(`media/${folder}`);
  }
});

test("a policy is taken for grants in any order of its statements, but not once a person has changed it", () => {
  const grant = reading("docs/");
  const { Version, Statement } = policyOf([grant]);
  const name = policyNameOf(grant);
  expect(grantOfPolicy(name, { Statement: Statement.toReversed(), Version })).toEqual(grant);

  const deny = { Effect: "Deny", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::media/docs/secret"] };
  expect(grantOfPolicy(name, { Version, Statement: [...Statement, deny] })).toBeNull();
  expect(grantOfPolicy(name, policyOf([reading("other/")]))).toBeNull();
  expect(grantOfPolicy("editors", { Version, Statement })).toBeNull();
  for (const document of [null, {}, { Statement: [null] }]) expect(grantsIn(document)).toBeNull();
});

test("a policy for writing is no grant without its Deny, because it can then destroy versions", () => {
  const { Version, Statement } = policyOf([{ bucket: "media", folder: "", access: "write" }]);
  expect(grantsIn({ Version, Statement: Statement.filter(({ Effect }) => Effect === "Allow") })).toBeNull();
});

test("different folders have different names of policies, which the server accepts", () => {
  const folders = [
    "",
    "a/b/",
    "a_b/",
    "a b/",
    "a//b/",
    "a,b/",
    "ü/",
    "ö/",
    `${"x".repeat(900)}/`,
    `${"x".repeat(901)}/`,
  ];
  const names = folders.map((folder) => policyNameOf(reading(folder)));
  expect(names.slice(0, 2)).toEqual(["read_media", "read_media_a_b"]);
  expect(new Set(names).size).toBe(folders.length);
  for (const name of names) expect(isPlainName(name) && !/[\s,]/.test(name)).toBe(true);
});

test("the settings for clients carry any secret that a person has chosen", () => {
  const secretAccessKey = `it's "$HOME" \\ #1`;
  const place = { endpoint: "http://nas:9000", region: "us-east-1", bucket: "media", folder: "" };
  const settings = (client: string) =>
    CLIENT_SETTINGS[client]?.({ ...place, accessKeyId: "KEY", secretAccessKey }) ?? "";

  const shell = Bun.spawnSync(["sh", "-c", `${settings(".env")}\nprintf %s "$AWS_SECRET_ACCESS_KEY"`]);
  expect(shell.stdout.toString()).toBe(secretAccessKey);
  expect(Bun.YAML.parse(settings("Kubernetes Secret"))).toMatchObject({
    kind: "Secret",
    stringData: { AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_ENDPOINT_URL: place.endpoint },
  });
  for (const client of ["boto3", "JavaScript", "Go", "Java"])
    expect(settings(client)).toContain(JSON.stringify(secretAccessKey));
});

test("the settings for a bucket replace neither root's alias nor that of another bucket", () => {
  const place = { endpoint: "http://nas:9000", region: "us-east-1", bucket: "example.org", folder: "" };
  const connection = { ...place, accessKeyId: "KEY", secretAccessKey: "SECRET" };

  expect(CLIENT_SETTINGS["mc"]?.(connection).split("\n")).toEqual([
    "mc alias set sherd-example_org http://nas:9000 KEY SECRET",
    "mc ls sherd-example_org/example.org/",
  ]);
  expect(CLIENT_SETTINGS["rclone"]?.(connection)).toStartWith("[sherd-example_org]\n");
});
