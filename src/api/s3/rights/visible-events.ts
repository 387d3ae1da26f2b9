/**
 * Decides what a listener sees of the events that match its filter. An event names a key, like a listing, and has its
 * metadata, like a HEAD. The listener's own node decides, when it sends the event (ADR 0131).
 */

import { OperatingError } from "#base/core/errors.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isAllowed, type UserRights } from "#domain/object/context/user-rights.ts";
import { rightsOf } from "../auth/equal-requests.ts";
import { type Call, pausesOf } from "../call/call.ts";
import { WireError } from "../wire/wire-error.ts";

/** The fields of a listener's line that matter here. `events/event.ts` writes it. */
interface EventLine {
  readonly Records: readonly [
    {
      readonly s3: {
        readonly bucket: { readonly name: string };
        readonly object: { readonly key: string; contentType?: unknown; userMetadata?: unknown };
      };
    },
  ];
}

/**
 * Checks that a listener may see some events. Throws AccessDenied if the listener would get no event about any object,
 * so that it does not wait in vain.
 */
export async function requireSomeEvents({ access, bucket }: Call): Promise<void> {
  if (await access.isAllowedSomewhere(["s3:ListBucket", "s3:GetObject"], bucket)) return;
  throw new WireError("AccessDenied", "Events name objects, so a listener needs s3:ListBucket or s3:GetObject too.");
}

/** Returns what the caller may see of these newline-terminated events. */
export async function visibleEvents(call: Call, lines: string): Promise<string> {
  if (call.access.mayEverything) return lines;

  const pause = pausesOf(call);
  let visible = "";
  for (const line of lines.split("\n").slice(0, -1)) {
    await pause();
    visible += await visibleEvent(call, line);
  }
  return visible;
}

async function visibleEvent(call: Call, line: string): Promise<string> {
  const event = JSON.parse(line) as EventLine;
  const bucket = await bucketNamed(call, event.Records[0].s3.bucket.name);
  if (bucket === null) return "";

  return await call.access.inTurn(() => visiblePart(call, bucket, event, line));
}

function visiblePart(call: Call, bucket: Bucket | string, event: EventLine, line: string): string {
  const { object } = event.Records[0].s3;
  const rights = rightsOf(call.access);
  if (call.bucket === "" && !mayListen(rights, bucket)) return "";
  if (object.key === "") return `${line}\n`; // a bucket was created or removed

  const { key } = object;
  const listing = rights.verdictOn({ action: "s3:ListBucket", bucket, prefix: key });
  const mayRead = isAllowed(rights, { action: "s3:GetObject", bucket, object: { kind: "any version", key } });
  if (mayRead && listing !== "deny") return `${line}\n`;
  if (listing !== "allow") return "";

  object.contentType = undefined;
  object.userMetadata = undefined;
  return `${JSON.stringify(event)}\n`;
}

function mayListen(rights: UserRights, bucket: Bucket | string): boolean {
  return isAllowed(rights, { action: "s3:ListenBucketNotification", orElse: "s3:ListenNotification", bucket });
}

/** Returns the name if the bucket is gone, and null if its policy cannot be read: that must not end the stream. */
async function bucketNamed({ objects }: Call, name: string): Promise<Bucket | string | null> {
  try {
    return (await objects.buckets.get(name)) ?? name;
  } catch (error) {
    if (error instanceof OperatingError) return null;
    throw error;
  }
}
