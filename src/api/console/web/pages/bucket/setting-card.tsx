/**
 * One setting with its own form. It shows what the server has until the person changes it, and again after saving.
 * Nothing is saved if somebody else has changed the setting since the person began.
 */
import type { UseQueryResult } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { useRights } from "../../api/account.ts";
import { Card } from "../../ui/card.tsx";
import { Form } from "../../ui/dialog.tsx";
import { Loaded } from "../../ui/states.tsx";

export function SettingCard<Stored, Draft>(props: {
  /** The name of the form. */
  name: string;
  title: string;
  query: UseQueryResult<Stored>;
  permission: readonly [action: string, bucket?: string];
  /** Drafts are compared as JSON. */
  initial: (stored: Stored) => Draft;
  /** `stored` has just been read, so that the parts which the form does not show can be kept. */
  save: (draft: Draft, stored: Stored) => Promise<unknown>;
  children: (draft: Draft, set: (draft: Draft) => void) => ReactNode;
}) {
  const { title, query, permission } = props;
  const denied = useRights().denied(...permission);
  const [edit, setEdit] = useState<{ base: Draft; draft: Draft } | null>(null);
  const [isSaved, setSaved] = useState(false);

  const save = async (base: Draft, draft: Draft) => {
    const stored = (await query.refetch({ throwOnError: true })).data as Stored;
    const current = JSON.stringify(props.initial(stored));
    // A form may not show every detail of a document, so an unchanged one must not overwrite it.
    if (current === JSON.stringify(draft)) return;

    if (current !== JSON.stringify(base)) {
      setEdit(null);
      throw new Error("Somebody has changed this in the meantime. Nothing was saved, and the form shows their change.");
    }

    await props.save(draft, stored);
  };

  const submit = async () => {
    setSaved(false);
    if (edit !== null) await save(edit.base, edit.draft);

    await query.refetch();
    setEdit(null);
    setSaved(true);
  };

  const fields = (stored: Stored) => {
    const base = edit === null ? props.initial(stored) : edit.base;
    return props.children(edit === null ? base : edit.draft, (draft) => setEdit({ base, draft }));
  };

  const state =
    edit !== null ? <span className="tag gold">Not saved</span> : isSaved && <span className="tag green">Saved</span>;

  return (
    <Card title={title} className="setting" aside={<span role="status">{state}</span>}>
      <Loaded query={query} needs={permission[0].replace(/:(Put|Set)/, ":Get")}>
        {(stored) => (
          <Form name={props.name} action="Save" onSubmit={submit} denied={denied} needs={permission[0]}>
            {fields(stored)}
          </Form>
        )}
      </Loaded>
    </Card>
  );
}
