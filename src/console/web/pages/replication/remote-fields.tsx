/** The address and keys of another server, which replication, sites and tiers ask for. */
import { useState } from "react";
import { Field } from "../../ui/fields.tsx";

/** Returns the entered values, and the fields to render. */
export function useRemoteFields() {
  const [remote, setRemote] = useState({ address: "", accessKey: "", secretKey: "" });
  const bind = (name: keyof typeof remote) => ({
    required: true,
    value: remote[name],
    onChange: (value: string) => setRemote({ ...remote, [name]: value.trim() }),
  });
  const isAddress = /^https?:\/\/[^/?#@]+\/?$/.test(remote.address) && URL.canParse(remote.address);
  const fields = (
    <>
      <Field
        label="Address"
        placeholder="https://s3.example.com:9000"
        problem={isAddress ? null : "Enter the address of the S3 API, with http:// or https:// and without a path."}
        autoFocus
        {...bind("address")}
      />
      <div className="pair">
        <Field label="Access key" {...bind("accessKey")} />
        <Field label="Secret key" type="password" autoComplete="new-password" {...bind("secretKey")} />
      </div>
    </>
  );
  return [remote, fields] as const;
}
