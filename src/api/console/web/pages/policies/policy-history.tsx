/** The earlier documents of a policy, and the difference between two of them. */
import { useQuery } from "@tanstack/react-query";
import { History } from "lucide-react";
import type { Revision } from "#base/responses/identities.ts";
import { adminQuery } from "../../api/admin.ts";
import { Button, Name, Time } from "../../ui/controls.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { diffLines } from "./line-diff.ts";
import { policyText } from "./policy-text.ts";

const SIGNS = { same: " ", removed: "−", added: "+", skipped: " " };

/** The changed lines, with two lines around them. */
export function Difference({ before, after }: { before: string; after: string }) {
  return (
    <div className="snippet diff">
      <pre tabIndex={0}>
        {diffLines(before, after).map(({ kind, text }, i) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: lines have no other identity
          <span key={i} className={kind}>{`${SIGNS[kind]} ${text}\n`}</span>
        ))}
      </pre>
    </div>
  );
}

/**
 * Shows the earlier documents of a policy. `onRestore` gets the text of an earlier document, to put it into the editor.
 */
export function PolicyHistory(props: { name: string; stored: string; onRestore: (text: string) => void }) {
  const { name, stored, onRestore } = props;
  const history = useQuery(adminQuery("sherd/policy-history", { name }));

  const show = (revisions: readonly Revision[]) => {
    if (revisions.length === 0)
      return (
        <Empty
          icon={History}
          title="No change is recorded"
          text="The last 20 changes of a policy are kept, and can be undone here."
        />
      );

    const texts = [stored, ...revisions.map(({ document }) => policyText(document))];

    return (
      <ol className="page revisions">
        {revisions.map(({ replacedMs, replacedBy }, i) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: two changes can have the same time
          <li key={i} className="stack">
            <div className="row wrap">
              <h2>
                <Time ms={replacedMs} />
              </h2>
              <span className="soft">
                changed by <Name>{replacedBy}</Name>
              </span>
              <Button small className="push" onClick={() => onRestore(texts[i + 1] ?? "")}>
                Edit the version before this
              </Button>
            </div>
            <Difference before={texts[i + 1] ?? ""} after={texts[i] ?? ""} />
          </li>
        ))}
      </ol>
    );
  };

  return (
    <Loaded query={history} needs="admin:GetPolicy">
      {show}
    </Loaded>
  );
}
