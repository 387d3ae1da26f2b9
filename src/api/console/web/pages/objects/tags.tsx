/** The tags of one object, and the dialog that adds tags to many. */

import { useState } from "react";
import { useRights } from "../../api/account.ts";
import { putTags } from "../../api/objects.ts";
import { queueTagging } from "../../tasks/bulk.ts";
import { Form, FormDialog } from "../../ui/dialog.tsx";
import { notify } from "../../ui/toasts.tsx";
import type { SubjectDialogProps } from "./object-dialogs.tsx";
import { PairFields, type Pairs } from "./pair-fields.tsx";

const TAGS_MAX = 10;
const LENGTH_MAX = { name: 128, value: 256 };

function tagProblem(text: string, part: "name" | "value"): string | null {
  if (text.length > LENGTH_MAX[part]) return `Use at most ${LENGTH_MAX[part]} characters.`;
  return /^[\p{L}\p{M}\p{N}\p{Z}+\-=._:/@]*$/u.test(text)
    ? null
    : "Use only letters, digits, spaces and + - = . _ : / @";
}

export function TagsForm({ bucket, objectKey, tags }: { bucket: string; objectKey: string; tags: Pairs }) {
  const denied = useRights().denied("s3:PutObjectTagging", `${bucket}/${objectKey}`);
  const [draft, setDraft] = useState<Pairs | null>(null);

  const pairs = draft ?? tags;

  const save = async () => {
    await putTags(bucket, objectKey, pairs);
    notify("The tags are saved.");
  };

  return (
    <div className="panel-body">
      <Form
        name="file-tags"
        action="Save tags"
        onSubmit={save}
        denied={denied}
        needs={`s3:PutObjectTagging on ${bucket}/${objectKey}`}
      >
        {pairs.length === 0 && <p className="soft">This file has no tags.</p>}
        <PairFields
          pairs={pairs}
          onChange={setDraft}
          adds="Add tag"
          max={TAGS_MAX}
          problemOf={tagProblem}
          denied={denied}
        />
      </Form>
    </div>
  );
}

export function TagDialog({ bucket, entries, what, onStarted, onClose }: SubjectDialogProps) {
  const [pairs, setPairs] = useState<Pairs>([["", ""]]);

  const start = async () => {
    if (pairs.length > 0) queueTagging(bucket, entries, pairs, what);
    onStarted();
  };

  return (
    <FormDialog name="tag-files" title={`Tag ${what}`} action="Add tags" onSubmit={start} onClose={onClose}>
      <p className="soft">A tag with the same name gets the new value. Other tags stay.</p>
      <PairFields pairs={pairs} onChange={setPairs} adds="Add another" max={TAGS_MAX} problemOf={tagProblem} />
    </FormDialog>
  );
}
