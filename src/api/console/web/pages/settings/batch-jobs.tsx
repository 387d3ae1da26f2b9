/** Batch jobs: their state, cancelling, and starting one from its definition. */
import { useQuery } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import { useState } from "react";
import type { JobMetric } from "#base/responses/buckets.ts";
import { useRights } from "../../api/account.ts";
import { admin, adminText } from "../../api/admin.ts";
import { Card, Table } from "../../ui/card.tsx";
import { Button, Time } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Choice, Field } from "../../ui/fields.tsx";
import { formatCount } from "../../ui/format.ts";
import { runChange } from "../../ui/queries.ts";
import { Failure, Loaded } from "../../ui/states.tsx";

const JOBS_SHOWN = 20;
const TYPES = ["expire", "replicate", "keyrotate"] as const;

async function readJobs() {
  const { jobs } = await admin("GET", "list-jobs");
  const newest = (jobs ?? []).sort((a, b) => b.started.localeCompare(a.started)).slice(0, JOBS_SHOWN);
  const statusOf = (jobId: string) => admin("GET", "status-job", { query: { jobId } });
  return await Promise.all(newest.map(async (job) => ({ ...job, metric: (await statusOf(job.id)).LastMetric })));
}

export function BatchJobs() {
  const rights = useRights();
  const query = useQuery({ queryKey: ["batch-jobs"], queryFn: readJobs, refetchInterval: 5_000 });
  const [dialog, open] = useDialog();

  const rows = (query.data ?? []).map(({ id, type, started, metric }) => {
    const { objects = 0, objectsFailed = 0 } = metric.expired ?? metric.rotation ?? metric.replicate ?? {};
    const cancel = !metric.failed && !metric.complete && (
      <Button
        small
        denied={rights.denied("admin:CancelBatchJob")}
        onClick={() => runChange(admin("DELETE", "cancel-job", { query: { id } }))}
      >
        Cancel
      </Button>
    );

    return [
      id,
      id,
      type,
      <Time key="at" ms={Date.parse(started)} />,
      <JobState key="state" metric={metric} />,
      formatCount(objects),
      formatCount(objectsFailed),
      cancel,
    ] as const;
  });

  const start = () => open((close) => <NewJob onClose={close} />);

  return (
    <Card
      title="Batch jobs"
      aside={
        <Button icon={Plus} denied={rights.denied("admin:StartBatchJob")} onClick={start}>
          Start job
        </Button>
      }
    >
      <Loaded query={query} needs="admin:ListBatchJobs">
        {() => (
          <Table
            label="Batch jobs"
            titles={["Job", "Type", "Started", "State", ">Objects", ">Failed", ""]}
            rows={rows}
            empty="A batch job deletes, copies or re-encrypts many objects once."
          />
        )}
      </Loaded>
      {dialog}
    </Card>
  );
}

function JobState({ metric }: { metric: JobMetric }) {
  const tag = (tone: string, text: string) => (
    <span className={`tag ${tone}`} title={metric.failure}>
      {text}
    </span>
  );

  if (metric.failed) return tag("red", "Failed");
  return metric.complete ? tag("green", "Done") : tag("gold", "Running");
}

function NewJob({ onClose }: { onClose: () => void }) {
  const [jobType, setType] = useState<string>(TYPES[0]);
  const [drafts, setDrafts] = useState<Record<string, string>>({});

  const template = useQuery({
    queryKey: ["job-template", jobType],
    queryFn: () => adminText("GET", "generate-job", { query: { jobType } }),
  });

  const body = drafts[jobType] ?? template.data ?? "";

  return (
    <FormDialog
      name="start-batch-job"
      large
      title="Start a batch job"
      action="Start"
      onSubmit={() => admin("POST", "start-job", { body })}
      onClose={onClose}
    >
      <Choice label="Template" value={jobType} onChange={setType} options={TYPES.map((type) => [type, type])} />
      {template.error && <Failure error={template.error} needs="admin:GenerateBatchJob" />}
      <Field
        label="Definition in YAML"
        mono
        required
        rows={16}
        value={body}
        onChange={(text) => setDrafts({ ...drafts, [jobType]: text })}
      />
    </FormDialog>
  );
}
