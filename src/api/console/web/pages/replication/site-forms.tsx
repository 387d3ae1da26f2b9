/** The forms that add, edit, resync and remove a site. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { Site } from "#base/responses/sites.ts";
import { useAccount, useRights } from "../../api/account.ts";
import { admin } from "../../api/admin.ts";
import { s3Endpoint } from "../../api/server.ts";
import { ConfirmDialog, FormDialog } from "../../ui/dialog.tsx";
import { Field, NewPasswordField } from "../../ui/fields.tsx";
import { notify } from "../../ui/toasts.tsx";
import { refusedAt } from "../bucket/refusals.ts";
import { BandwidthField, bandwidthOf, bandwidthText } from "./bandwidth-field.tsx";
import { addressProblem, useRemoteFields } from "./remote-fields.tsx";

const BUCKETS_NAMED_MAX = 20;

/** Reads the list of sites. The response's `name` is the name of this site. */
function readSiteInfo() {
  return admin("GET", "site-replication/info");
}

/** Queries the list of sites, if the person may see it. */
export function useSiteInfo() {
  const enabled = useRights().may("admin:SiteReplicationInfo");
  return useQuery({ queryKey: ["site-info"], queryFn: readSiteInfo, enabled });
}

interface Props {
  site: Site;
  onClose: () => void;
}

export function AddSite({ sites, onClose }: { sites: readonly Site[]; onClose: () => void }) {
  const [{ address, ...keys }, fields] = useRemoteFields();
  const [name, setName] = useState("");
  const [known] = useState(sites.length > 0 ? sites : [{ name: "", endpoint: s3Endpoint() }]);
  const [members, setMembers] = useState(
    known.map((site) => ({ name: site.name, endpoints: site.endpoint, accessKey: "", secretKey: "" })),
  );

  const bind = (at: number, field: keyof (typeof members)[number]) => ({
    required: true,
    value: members[at]?.[field] ?? "",
    onChange: (value: string) => setMembers(members.map((one, i) => (i === at ? { ...one, [field]: value } : one))),
  });

  const submit = async () => {
    const refusals: Record<string, RegExp> = {
      "Name of the new site": /Two sites have the same name/,
      "Secret key": cannotBeAdded(name, "the secret key"),
      "Access key": cannotBeAdded(name, "the access key"),
      Address: cannotBeAdded(name, ""),
    };

    for (const [i, member] of members.entries()) {
      const shownName = known[i]?.name || "this site";
      refusals[`Root password of ${shownName}`] = cannotBeAdded(member.name, "the secret key");
      refusals[`Root user of ${shownName}`] = cannotBeAdded(member.name, "the access key");
    }

    const sealed = [...members, { name, endpoints: address, ...keys }];
    const outcome = await admin("PUT", "site-replication/add", { sealed }).catch(refusedAt(refusals));
    notify(outcome.status);
  };

  return (
    <FormDialog name="add-site" title="Add site" action="Add" onSubmit={submit} onClose={onClose}>
      <p className="soft">The new site gets everything, including all access keys. Joining needs root on every site.</p>
      {fields}
      <Field label="Name of the new site" required value={name} onChange={setName} />
      {known.map((site, i) => (
        <div className="pair" key={site.endpoint}>
          {site.name === "" && <Field label="Name of this site" {...bind(i, "name")} />}
          {site.name === "" && (
            <Field
              label="How others reach this site"
              problem={addressProblem(members[i]?.endpoints ?? "")}
              {...bind(i, "endpoints")}
            />
          )}
          <Field label={`Root user of ${site.name || "this site"}`} {...bind(i, "accessKey")} />
          <NewPasswordField label={`Root password of ${site.name || "this site"}`} {...bind(i, "secretKey")} />
        </div>
      ))}
      <VersioningWarning />
    </FormDialog>
  );
}

function VersioningWarning() {
  const buckets = useAccount().data?.Buckets ?? [];
  const names = buckets.filter(({ details }) => details?.versioning === false).map(({ name }) => name);
  const more = names.length > BUCKETS_NAMED_MAX ? ` and ${names.length - BUCKETS_NAMED_MAX} more` : "";

  return (
    <p className="mending">
      Joining turns on versioning for every bucket, so deletes, overwrites and expiry rules no longer free space. To
      free the space, give each bucket a lifecycle rule for old versions, on every site.
      {names.length > 0 && ` On this site, that affects ${names.slice(0, BUCKETS_NAMED_MAX).join(", ")}${more}.`}
    </p>
  );
}

function cannotBeAdded(name: string, reason: string): RegExp {
  return new RegExp(`The site "${name.replace(/\W/g, "\\$&")}" cannot be added: ${reason}`);
}

export function EditSite({ site, onClose }: Props) {
  const storedBandwidth = bandwidthText(site.defaultbandwidth.bandwidthLimitPerBucket);
  const [address, setAddress] = useState(site.endpoint);
  const [bandwidth, setBandwidth] = useState(storedBandwidth);

  const submit = async () => {
    const { sites = [] } = await readSiteInfo();
    const current = sites.find(({ deploymentID }) => deploymentID === site.deploymentID);
    const currentBandwidth = bandwidthText(current?.defaultbandwidth.bandwidthLimitPerBucket);
    if (current?.endpoint !== site.endpoint || currentBandwidth !== storedBandwidth)
      throw new Error("Somebody has changed this site in the meantime.");

    const sealed = {
      deploymentID: site.deploymentID,
      endpoint: address === site.endpoint ? "" : address,
      defaultbandwidth: { bandwidthLimitPerBucket: bandwidthOf(bandwidth), set: bandwidth !== storedBandwidth },
    };

    const outcome = await admin("PUT", "site-replication/edit", { sealed }).catch(
      refusedAt({ Address: /cannot be reached at|is not the site|change the address/ }),
    );
    notify(outcome.status);
  };

  return (
    <FormDialog name="edit-site" title={`Edit ${site.name}`} action="Save" onSubmit={submit} onClose={onClose}>
      <Field
        label="Address"
        hint="Where the other sites reach it. What waits to be sent is kept."
        required
        autoFocus
        problem={addressProblem(address)}
        value={address}
        onChange={(text) => setAddress(text.trim())}
      />
      <BandwidthField
        hint="Towards this site, for each bucket. Empty: no limit."
        value={bandwidth}
        onChange={setBandwidth}
      />
    </FormDialog>
  );
}

export function ResyncSite({ site: { name, deploymentID }, onClose }: Props) {
  const resync = async () => {
    const options = { query: { operation: "start" }, json: { deploymentID } };
    const outcome = await admin("PUT", "site-replication/resync/op", options);
    notify(`The resync to ${name} has started. ${outcome.errorDetail ?? ""}`, {
      isError: Boolean(outcome.errorDetail),
    });
  };

  return (
    <FormDialog
      name="resync-site"
      title={`Resync ${name}`}
      action={`Resync ${name}`}
      onSubmit={resync}
      onClose={onClose}
    >
      <p>Every file that this site lacks is sent to it again.</p>
    </FormDialog>
  );
}

export function RemoveSite({ site: { name }, onClose }: Props) {
  const remove = async () => {
    const outcome = await admin("PUT", "site-replication/remove", {
      json: { sites: [name] },
    });
    if (outcome.errorDetail) notify(outcome.errorDetail, { isError: true });
  };

  return (
    <ConfirmDialog
      name="remove-site"
      title={`Remove ${name}`}
      action={`Remove ${name}`}
      onSubmit={remove}
      onClose={onClose}
    >
      <p>The site keeps its data, but no longer sends or receives changes.</p>
    </ConfirmDialog>
  );
}
