/** The field in which a person may choose a secret key. Empty means a random one. */
import { Field } from "../../ui/fields.tsx";

export function SecretField({ value, onChange }: { value: string; onChange?: (value: string) => void }) {
  return (
    <Field
      label="Own secret key"
      type="password"
      autoComplete="new-password"
      hint="Optional. Without it, a random one is generated."
      problem={value !== "" && value.length < 8 ? "Use at least 8 characters." : null}
      value={value}
      onChange={onChange}
    />
  );
}
