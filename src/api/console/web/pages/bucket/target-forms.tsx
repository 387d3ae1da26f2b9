/** The forms that add and edit a replication target. */
import { useState } from "react";
import type { Target } from "#base/responses/buckets.ts";
import { useBucketDetails } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { ApiError, messageOf } from "../../api/errors.ts";
import { s3Endpoint } from "../../api/server.ts";
import { randomText } from "../../api/sign.ts";
import { findText } from "../../api/xml.ts";
import { FormDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field, FieldError } from "../../ui/fields.tsx";
import { BandwidthField, bandwidthOf, bandwidthText } from "../replication/bandwidth-field.tsx";
import { addressProblem, REMOTE_REFUSALS, useRemoteFields } from "../replication/remote-fields.tsx";
import { enableVersioning, readSetting } from "./documents.ts";
import { refusedAt } from "./refusals.ts";
import { putRule, type Switch, Switches } from "./replication-rule.tsx";
import { addressOf, listTargets, NO_TARGET, type RemoteBucket, replicateBack, targetBody } from "./targets.ts";

const REFUSALS = {
  ...REMOTE_REFUSALS,
  Region: /region/,
  "Bucket there": /TargetNotFound|TargetNotVersioned|IdenticalToSource|bucket name|object lock|cannot be set up/,
  "Bandwidth limit in MB/s": /BandwidthLimit/,
};

/** The code of a refusal → the offer to mend its cause. */
const REMEDIES: Readonly<Record<string, string>> = {
  [NO_TARGET]: "Create it there, with versions",
  RemoteTargetNotVersionedError: "Turn versioning on there",
};

/** Returns the entered destination, the fields to render, and a function that stores the target and returns its ARN. */
function useTargetFields(bucket: string, stored?: Target) {
  const [remote, remoteFields] = useRemoteFields(stored && { address: addressOf(stored), ...stored.credentials });
  const [remoteBucket, setRemoteBucket] = useState(stored?.targetbucket ?? bucket);
  const [region, setRegion] = useState(stored?.region ?? "");
  const destination: RemoteBucket = { ...remote, region, bucket: remoteBucket };

  // An offer holds only for the bucket that was refused.
  const where = `${remote.address}/${remoteBucket}`;
  const [lastOffer, setOffer] = useState<{ where: string; label: string; isAccepted: boolean } | null>(null);

  const offer = lastOffer?.where === where ? lastOffer : null;

  const store = async (flags: Readonly<Record<string, boolean>> = {}, more: object = {}): Promise<string> => {
    const set = Object.entries({ ...flags, prepare: offer?.isAccepted }).filter(([, isSet]) => isSet);
    const query = { bucket, ...Object.fromEntries(set.map(([name]) => [name, "true"])) };

    try {
      return await admin("PUT", "set-remote-target", {
        query,
        sealed: { ...targetBody(destination), ...more },
      });
    } catch (error) {
      const label = error instanceof ApiError ? REMEDIES[error.code] : undefined;
      if (label !== undefined) setOffer({ where, label, isAccepted: false });
      return refusedAt(REFUSALS)(error);
    }
  };

  const fields = (
    <>
      {remoteFields}
      <div className="pair">
        <Field label="Bucket there" required value={remoteBucket} onChange={(text) => setRemoteBucket(text.trim())} />
        <Field label="Region" placeholder="us-east-1" value={region} onChange={(text) => setRegion(text.trim())} />
      </div>
      {offer && (
        <Checkbox
          label={offer.label}
          checked={offer.isAccepted}
          onChange={(isAccepted) => setOffer({ ...offer, isAccepted })}
        />
      )}
    </>
  );

  return { destination, fields, store };
}

export function NewTarget({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const { destination, fields, store } = useTargetFields(bucket);
  const [id] = useState(() => randomText(20));
  const [storedArn, setStoredArn] = useState<string | null>(null);
  const [prefix, setPrefix] = useState("");
  const [enabled, setEnabled] = useState<Switch[]>(["ExistingObjectReplication", "DeleteMarkerReplication"]);
  const [copiesBack, setCopiesBack] = useState(false);
  const [ownAddress, setOwnAddress] = useState(s3Endpoint);
  const needsVersioning = useBucketDetails(bucket)?.versioning === false;

  const submit = async () => {
    if (findText(await readSetting(bucket, "versioning"), "Status") !== "Enabled") await enableVersioning(bucket);

    // If only the way back has failed, the target exists, and another attempt may bring other keys.
    const arn = await (storedArn === null
      ? store()
      : store({ update: true, creds: true, region: true }, { arn: storedArn }));
    const rule = { id, arn, prefix, enabled };
    await putRule(bucket, rule).catch(refusedAt(REFUSALS));
    setStoredArn(arn);
    if (!copiesBack) return;

    await replicateBack({ bucket, address: ownAddress }, destination, rule).catch((error: unknown) => {
      const outcome = "Copying there has started, but copying back has not.";
      if (!messageOf(error).includes(`${new URL(ownAddress).host} cannot be used`))
        throw new Error(`${outcome} ${messageOf(error)}`);
      throw new FieldError("How it reaches this server", `${outcome} The other server cannot use this address.`);
    });
  };

  return (
    <FormDialog
      name="add-replication-target"
      title={`Replicate ${bucket}`}
      action="Start replicating"
      onSubmit={submit}
      onClose={onClose}
    >
      {fields}
      <Field label="Folder or prefix" hint="Empty: the whole bucket." mono value={prefix} onChange={setPrefix} />
      <Switches enabled={enabled} onChange={setEnabled} />
      <Checkbox
        label="Also copy back"
        hint="The other server gets the same rule, and a new access key for this bucket. It must be sherd or MinIO, and the keys above must be those of its administrator."
        checked={copiesBack}
        onChange={setCopiesBack}
      />
      {copiesBack && (
        <Field
          label="How it reaches this server"
          required
          problem={addressProblem(ownAddress)}
          value={ownAddress}
          onChange={(text) => setOwnAddress(text.trim())}
        />
      )}
      {needsVersioning && <p className="outcome">Replication needs versioning, so this turns it on for {bucket}.</p>}
    </FormDialog>
  );
}

/** The target keeps its ARN, and with that its rules and its backlog. */
export function EditTarget({ bucket, target, onClose }: { bucket: string; target: Target; onClose: () => void }) {
  const { destination, fields, store } = useTargetFields(bucket, target);
  const [bandwidth, setBandwidth] = useState(bandwidthText(target.bandwidthlimit));

  const isMoved = destination.address !== addressOf(target) || destination.bucket !== target.targetbucket;

  const submit = async () => {
    if (isMoved && destination.secretKey === "")
      throw new FieldError("Secret key", "Enter the secret key again for the new target.");

    const current = (await listTargets(bucket)).find(({ arn }) => arn === target.arn);
    if (current === undefined || settingsOf(current) !== settingsOf(target))
      throw new Error("Somebody has changed this target in the meantime.");

    const changes = {
      update: true,
      creds: destination.secretKey !== "",
      region: destination.region !== (target.region ?? ""),
      bandwidth: bandwidth !== bandwidthText(target.bandwidthlimit),
    };

    await store(changes, { arn: target.arn, bandwidthlimit: bandwidthOf(bandwidth) });
  };

  return (
    <FormDialog
      name="edit-replication-target"
      title="Edit the target"
      action="Save target"
      onSubmit={submit}
      onClose={onClose}
    >
      {fields}
      <BandwidthField hint="At least 100. Empty: no limit." value={bandwidth} onChange={setBandwidth} />
      <p className="outcome">
        The rules stay, and so does everything that waits to be sent.
        {isMoved && " If the new target lacks what was sent before, start a resync afterwards."}
      </p>
    </FormDialog>
  );
}

function settingsOf(target: Target): string {
  const { region, targetbucket, credentials, bandwidthlimit } = target;
  return JSON.stringify([addressOf(target), region, targetbucket, credentials.accessKey, bandwidthlimit]);
}
