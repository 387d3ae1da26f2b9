/** The address and keys of another server, which replication, sites and tiers ask for. */
import { useState } from "react";
import { Field, NewPasswordField } from "../../ui/fields.tsx";

/** For `refusedAt`: the server's refusals that are about these fields. */
export const REMOTE_REFUSALS = {
  "Secret key": /the secret key is wrong/,
  "Access key": /the access key is (?:not known|disabled)/,
  Address: /no S3 server responds|^XMinioAdminBucketRemoteAlreadyExists/,
} as const;

/** Returns what is wrong with the address of another server, or null. */
export function addressProblem(address: string): string | null {
  const isAddress = /^https?:\/\/[^/?#@]+\/?$/.test(address) && URL.canParse(address);
  return isAddress ? null : "Enter the address of the S3 API, with http:// or https:// and without a path.";
}

/** Returns the values, and the fields to render. The secret key of a `stored` server is needed only for a change. */
export function useRemoteFields(stored?: { readonly address: string; readonly accessKey: string }) {
  const [remote, setRemote] = useState({ address: "", accessKey: "", ...stored, secretKey: "" });
  const needsSecret = remote.address !== stored?.address || remote.accessKey !== stored.accessKey;

  const bind = (name: keyof typeof remote) => ({
    required: true,
    value: remote[name],
    onChange: (value: string) => setRemote({ ...remote, [name]: value.trim() }),
  });

  const fields = (
    <>
      <Field
        label="Address"
        placeholder="https://s3.example.com:9000"
        problem={addressProblem(remote.address)}
        autoFocus
        {...bind("address")}
      />
      <div className="pair">
        <Field label="Access key" {...bind("accessKey")} />
        <NewPasswordField
          label="Secret key"
          {...bind("secretKey")}
          required={needsSecret}
          placeholder={needsSecret ? undefined : "Unchanged"}
        />
      </div>
    </>
  );

  return [remote, fields] as const;
}
