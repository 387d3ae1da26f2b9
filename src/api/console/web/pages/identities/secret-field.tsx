/** The field in which a person may choose a secret key. Empty means a random one. */
import { NewPasswordField } from "../../ui/fields.tsx";

export function SecretField({ value, onChange }: { value: string; onChange?: (value: string) => void }) {
  return (
    <NewPasswordField
      label="Own secret key"
      hint="Optional. Without it, a random one is generated."
      problem={value !== "" && value.length < 8 ? "Use at least 8 characters." : null}
      value={value}
      onChange={onChange}
    />
  );
}
