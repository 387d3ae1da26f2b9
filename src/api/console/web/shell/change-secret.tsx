/** Lets a user replace their own secret key. A session may not do that, so the request is signed with the old key. */
import { useState } from "react";
import { adminWith } from "../api/admin.ts";
import { signInWithKey } from "../api/session.ts";
import { isWrongSecret } from "../sign-in/form.ts";
import { FormDialog } from "../ui/dialog.tsx";
import { Field, FieldError, NewPasswordField } from "../ui/fields.tsx";
import { notify } from "../ui/toasts.tsx";

export function ChangeSecretDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const [old, setOld] = useState("");
  const [secretKey, setSecretKey] = useState("");
  const [repeated, setRepeated] = useState("");

  const change = async () => {
    try {
      await adminWith({ accessKeyId: name, secretAccessKey: old }, "PUT", "add-user", {
        query: { accessKey: name },
        sealed: { secretKey },
      });
    } catch (error) {
      throw isWrongSecret(error) ? new FieldError("Current secret key", "This is not your secret key.") : error;
    }

    await signInWithKey(name, secretKey); // the session has ended with the old secret
    notify("Your secret key is changed.");
  };

  return (
    <FormDialog name="change-secret" title="Change your secret key" action="Change" onSubmit={change} onClose={onClose}>
      <p className="soft">Your other sessions and your shared links end. Your access keys go on working.</p>
      <Field
        label="Current secret key"
        type="password"
        autoComplete="current-password"
        value={old}
        onChange={setOld}
        required
        autoFocus
      />
      <NewPasswordField
        label="New secret key"
        value={secretKey}
        onChange={setSecretKey}
        problem={secretKey.length < 8 ? "Use at least 8 characters." : null}
      />
      <NewPasswordField
        label="Repeat it"
        value={repeated}
        onChange={setRepeated}
        problem={repeated === secretKey ? null : "The two do not match."}
      />
    </FormDialog>
  );
}
