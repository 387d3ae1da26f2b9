/** A bucket's lifecycle rules as sentences, and the state of their last run. */
import { useQuery } from "@tanstack/react-query";
import { CalendarClock, Plus } from "lucide-react";
import type { BucketStatus } from "#base/responses/lifecycle.ts";
import { useRights } from "../../api/account.ts";
import { adminQuery } from "../../api/admin.ts";
import { childrenOf } from "../../api/xml.ts";
import { Card, Facts } from "../../ui/card.tsx";
import { Button, Time } from "../../ui/controls.tsx";
import { useDialog } from "../../ui/dialog.tsx";
import { formatBytes, formatCount, formatDuration, plural } from "../../ui/format.ts";
import { Failure, Loaded } from "../../ui/states.tsx";
import { useSetting } from "./documents.ts";
import { EditRule, NewRule } from "./lifecycle-forms.tsx";
import { Preview, RuleSentence } from "./lifecycle-preview.tsx";
import { useBucketState } from "./lifecycle-state.ts";
import { RulesTab } from "./rule-list.tsx";

const NO_RULES = {
  icon: CalendarClock,
  title: "Files stay until they are deleted",
  text: "A rule deletes old files or versions, or moves them to a tier.",
};

export function LifecycleTab({ bucket }: { bucket: string }) {
  const rights = useRights();
  const denied = rights.denied("s3:PutLifecycleConfiguration", bucket);
  const state = useBucketState(bucket);
  const [dialog, open] = useDialog();

  const add = (
    <Button
      kind="primary"
      icon={Plus}
      denied={denied}
      onClick={() => open((close) => <NewRule bucket={bucket} onClose={close} />)}
    >
      Add rule
    </Button>
  );

  return (
    <>
      <Loaded query={useSetting(bucket, "lifecycle")} needs={`s3:GetLifecycleConfiguration on ${bucket}`}>
        {(root) => (
          <RulesTab
            bucket={bucket}
            setting="lifecycle"
            rules={childrenOf(root, "Rule")}
            denied={denied}
            describe={(rule) => <RuleSentence rule={rule} state={state} />}
            edit={(rule, close) => <EditRule bucket={bucket} rule={rule} onClose={close} />}
            preview={(rule) => <Preview bucket={bucket} rule={rule} />}
            add={add}
            empty={NO_RULES}
          >
            {rights.may("admin:DataUsageInfo") && <Passes bucket={bucket} />}
          </RulesTab>
        )}
      </Loaded>
      {dialog}
    </>
  );
}

function PassTag({ status: { running, last, isOverdue, failingTransitions } }: { status: BucketStatus }) {
  if (failingTransitions || running?.failed || last?.failed) return <span className="tag red">Failing</span>;
  if (isOverdue) return <span className="tag gold">Overdue</span>;
  return (running ?? last)?.isDryRun ? <span className="tag">Dry run</span> : null;
}

function Passes({ bucket }: { bucket: string }) {
  const query = useQuery({ ...adminQuery("lifecycle/status", { bucket }), refetchInterval: 5_000 });

  const status = query.data?.find((row) => "hasStarted" in row);
  const { hasStarted = true, nextMs = null, running = null, last = null, failingTransitions: failing } = status ?? {};
  const pass = running ?? last;

  return (
    <Card title={running ? "Running now" : "Last run"} note={status && <PassTag status={status} />}>
      {query.error && <Failure error={query.error} retry={query.refetch} />}
      {!hasStarted && (
        <p className="mending">
          These rules were found on the drives. They remove nothing until they start. Saving any rule starts them all.
        </p>
      )}
      <Facts
        of={{
          Started: pass ? <Time ms={pass.startedMs} /> : "Not yet",
          "Files checked": pass && formatCount(pass.keys),
          Deleted: pass && `${plural(pass.versions, "version")}, ${formatBytes(pass.bytes)}`,
          "Marked as deleted": pass && formatCount(pass.markersAdded),
          Failed: pass?.failed ? `${formatCount(pass.failed)}: ${pass.failure}` : null,
          "Not moved": failing
            ? `At least ${plural(failing.keys, "file")}, due for up to ${formatDuration(failing.ageMs)}. ${failing.failure}`
            : null,
          [hasStarted ? "Next run" : "Rules start"]: nextMs !== null && <Time ms={nextMs} />,
        }}
      />
    </Card>
  );
}
