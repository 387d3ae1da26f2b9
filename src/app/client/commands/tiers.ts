/** The commands `ilm tier …` and `ilm restore`. */
import { UsageError } from "#app/config/usage-error.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { counted } from "#base/core/formats/counted.ts";
import { writeElement } from "#base/core/formats/xml.ts";
import { AdminApi } from "../admin-api.ts";
import { type Call, ClientError } from "../call.ts";
import { md5Header, unless } from "../connection.ts";
import { asAsked, placeInBucket } from "../places.ts";
import { headOf } from "./list.ts";

const POLL_MS = 1_000;
/** The types of tier, and the field that has their settings. */
const BLOCKS = new Map(Object.entries({ minio: "MinIO", s3: "S3" } as const));

export async function add(call: Call): Promise<void> {
  const Type = call.operand(0).toLowerCase();
  const Name = call.operand(2).toUpperCase();
  const block = BLOCKS.get(Type);
  if (block === undefined) throw new UsageError("the type of a tier is minio or s3");

  const backend = {
    Endpoint: Type === "s3" ? (call.text("endpoint") ?? "https://s3.amazonaws.com") : call.required("endpoint"),
    AccessKey: call.required("access-key"),
    SecretKey: call.required("secret-key"),
    Bucket: call.required("bucket"),
    Prefix: call.text("prefix"),
    Region: call.text("region"),
    StorageClass: call.text("storage-class"),
  };
  const tier = { Version: "v1", Type, Name, [block]: backend };
  await new AdminApi(call, call.operand(1)).sendSealed("PUT", "tier", { force: String(call.has("force")) }, tier);

  const { Endpoint: tierEndpoint, Bucket: bucket, Prefix: prefix } = backend;
  await call.say(`Added the tier ${Name}.`, { tierName: Name, tierType: Type, tierEndpoint, bucket, prefix });
}

export async function change(call: Call, verb: "check" | "update" | "rm"): Promise<void> {
  const api = new AdminApi(call);
  const tierName = call.operand(1).toUpperCase();
  if (!/^\w[^/]*$/.test(tierName)) throw new UsageError(`"${call.operand(1)}" is not the name of a tier`);

  if (verb === "update") {
    const keys = { access: call.required("access-key"), secret: call.required("secret-key") };
    await api.sendSealed("POST", `tier/${tierName}`, {}, keys);
  } else if (verb === "rm") {
    // Versions that are in the tier can then no longer be read.
    const force = call.has("force");
    if (force && !call.has("dangerous")) throw new UsageError("removing a tier that has data needs --dangerous too");
    await api.send("DELETE", `tier/${tierName}`, { force: String(force) });
  } else {
    await api.send("GET", `tier/${tierName}`);
  }

  const outcome = { check: "works", update: "has the new keys", rm: "is removed" }[verb];
  await call.say(`The tier ${tierName} ${outcome}.`, { tierName, tierType: "", tierEndpoint: "", bucket: "" });
}

export async function list(call: Call): Promise<void> {
  const tiers = await new AdminApi(call).get("tier");
  const lines = tiers.map((tier) => {
    const { Endpoint, Bucket, Prefix = "" } = tier[BLOCKS.get(tier.Type ?? "") ?? "S3"] ?? {};
    return `${tier.Name}  ${tier.Type}  ${Endpoint === undefined ? "" : `${Endpoint}/${Bucket}/${Prefix}`}`;
  });
  await call.say(lines.length === 0 ? "There are no tiers." : lines, { tiers });
}

export async function info(call: Call): Promise<void> {
  const all = await new AdminApi(call).get("tier-stats");
  const tiers = all.filter(({ Name }) => call.operand(1) === "" || Name === call.operand(1).toUpperCase());

  const lines = tiers.map(
    ({ Name, Stats }) => `${Name}  ${bytesText(Stats.totalSize)}  ${counted(Stats.numVersions, "version")}`,
  );
  await call.say(lines, { tiers });
}

/** Restores a version from its tier, and waits until the copy is on the drives. */
export async function restore(call: Call): Promise<void> {
  const place = asAsked(call, placeInBucket(call, call.operand(0)));
  const { server, bucket, key, versionId } = place;
  const body = Buffer.from(writeElement(["RestoreRequest", [["Days", call.integer("days") ?? 1]]]));
  const request = {
    method: "POST",
    bucket,
    key,
    query: { restore: "", versionId },
    headers: md5Header(body),
    body,
  } as const;
  await unless("RestoreAlreadyInProgress", server.call(request));

  for (;;) {
    const state = (await headOf(place))?.headers.get("x-amz-restore");
    if (state === undefined) throw new ClientError("the object was not restored: see the server's log");
    if (state.includes('ongoing-request="false"')) break;
    await call.shell.clock.sleep(POLL_MS, call.shell.signal);
  }
  await call.say(`Restored ${call.operand(0)}.`, { restored: 1 });
}
