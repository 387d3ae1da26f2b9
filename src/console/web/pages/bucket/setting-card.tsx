/** One setting with its own form. It shows what the server has until the person changes it, and again after saving. */
import type { UseQueryResult } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { useRights } from "../../api/account.ts";
import { Card } from "../../ui/card.tsx";
import { Form } from "../../ui/dialog.tsx";
import { Loaded } from "../../ui/states.tsx";

export function SettingCard<Stored, Draft>(props: {
  /** The name of the form. */
  name?: string;
  title: string;
  query: UseQueryResult<Stored>;
  permission: readonly [action: string, bucket?: string];
  initial: (stored: Stored) => Draft;
  save: (draft: Draft) => Promise<unknown>;
  children: (draft: Draft, set: (draft: Draft) => void) => ReactNode;
}) {
  const { title, query, permission } = props;
  const denied = useRights().denied(...permission);
  const [draft, setDraft] = useState<Draft | null>(null);
  const [isSaved, setSaved] = useState(false);
  const submit = async () => {
    // A form may not show every detail of a document, so an untouched one must not overwrite it.
    if (draft !== null) await props.save(draft);
    await query.refetch();
    setDraft(null);
    setSaved(true);
  };
  const state =
    draft !== null ? <span className="tag gold">Not saved</span> : isSaved && <span className="tag green">Saved</span>;
  return (
    <Card title={title} className="setting" aside={<span role="status">{state}</span>}>
      <Loaded query={query} needs={permission[0].replace(/:(Put|Set)/, ":Get")}>
        {(stored) => (
          <Form name={props.name} action="Save" onSubmit={submit} denied={denied} needs={permission[0]}>
            {props.children(draft ?? props.initial(stored), setDraft)}
          </Form>
        )}
      </Loaded>
    </Card>
  );
}
