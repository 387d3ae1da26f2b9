/** The check of a bucket's notification rules. */
import { expect, test } from "bun:test";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { readStoredNotification, storedNotification } from "#domain/bucket/notification.ts";

function documentOf(...events: string[]) {
  const queues = events.map(
    (event) =>
      `<QueueConfiguration><Queue>arn:minio:sqs::hook:webhook</Queue><Event>${event}</Event></QueueConfiguration>`,
  );
  const text = `<NotificationConfiguration>${queues.join("")}</NotificationConfiguration>`;
  return parseXmlDocument(Buffer.from(text), "NotificationConfiguration");
}

test("rules whose target is gone can be removed one by one, but none can be added", async () => {
  const stored = storedNotification(documentOf("s3:ObjectCreated:*", "s3:ObjectRemoved:*"), () => true);
  const current = await readStoredNotification(stored, () => Promise.resolve());
  const store = (event: string) => storedNotification(documentOf(event), () => false, current);

  expect(Buffer.from(store("s3:ObjectRemoved:*")).toString()).toContain("s3:ObjectRemoved:*");
  expect(() => store("s3:ObjectAccessed:*")).toThrow("does not exist");
});
