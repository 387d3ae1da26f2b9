import { expect, test } from "bun:test";
import { withoutSecrets } from "#api/admin/remote-targets.ts";
import { targetArns } from "#domain/bucket/replication.ts";
import { parseTargets } from "#features/replication/targets.ts";

test.each(["Targets", "targets"])("the targets of a bucket are read from the field %s", (field) => {
  const arn = "arn:minio:replication::1c82471d:photos";
  const document = Buffer.from(JSON.stringify({ [field]: [{ arn, endpoint: "paris:9000", targetbucket: "photos" }] }));

  expect(parseTargets(document)).toMatchObject([{ arn, bucket: "photos", endpoint: { origin: "http://paris:9000" } }]);
  expect([...targetArns(document)]).toEqual([arn]);
  expect(Buffer.from(withoutSecrets(document)).toString()).toContain(arn);
});
