/** Settings: the server's configuration, in sections that each have a route `#/settings/<id>`. */
import { RotateCw } from "lucide-react";
import type { ReactNode } from "react";
import { useRights } from "../../api/account.ts";
import { s3Endpoint } from "../../api/server.ts";
import { useServerInfo } from "../../api/status.ts";
import { Card, Facts } from "../../ui/card.tsx";
import { Button } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { formatDuration } from "../../ui/format.ts";
import { PageHead, Tabs } from "../../ui/page.tsx";
import { useChange } from "../../ui/queries.ts";
import { useRoute } from "../../ui/route.ts";
import { Failure, Loaded } from "../../ui/states.tsx";
import { useStore } from "../../ui/use-store.ts";
import { Alerts } from "./alerts.tsx";
import { Backups } from "./backups.tsx";
import { BatchJobs } from "./batch-jobs.tsx";
import { MasterKeys } from "./master-keys.tsx";
import { needsRestart, restartServer } from "./restart.ts";
import { SecurityHeaders, SubSystems } from "./sub-systems.tsx";
import { Tiers } from "./tiers.tsx";

/** Each is a route `#/settings/<id>`. */
export const SECTIONS: readonly { id: string; text: string; needs: readonly string[]; content: ReactNode }[] = [
  {
    id: "general",
    text: "General",
    needs: ["admin:ConfigUpdate"],
    content: (
      <>
        <About />
        <SubSystems
          title="Sign-in providers"
          noun="provider"
          names={/^identity_/}
          empty="Only the server's own users can sign in."
        />
        <SecurityHeaders />
      </>
    ),
  },
  {
    id: "targets",
    text: "Events and audit",
    needs: ["admin:ConfigUpdate"],
    content: (
      <>
        <SubSystems
          title="Event targets"
          noun="target"
          names={/^notify_/}
          empty="Buckets can send their events to webhooks, queues and databases."
        />
        <SubSystems
          title="Audit and log receivers"
          noun="receiver"
          names={/^(audit|logger)_/}
          empty="A receiver gets a record of every request, or every entry of the log."
        />
      </>
    ),
  },
  { id: "alerts", text: "Alerts", needs: ["admin:ConfigUpdate"], content: <Alerts /> },
  { id: "keys", text: "Encryption", needs: ["admin:KMSKeyStatus", "admin:ConfigUpdate"], content: <MasterKeys /> },
  { id: "tiers", text: "Tiers", needs: ["admin:ListTier"], content: <Tiers /> },
  { id: "jobs", text: "Batch jobs", needs: ["admin:ListBatchJobs"], content: <BatchJobs /> },
  { id: "backup", text: "Backup", needs: ["admin:ExportIAM", "admin:ConfigUpdate"], content: <Backups /> },
];

export function SettingsPage() {
  const rights = useRights();
  const wanted = useRoute().segments[1];

  const sections = SECTIONS.filter(({ needs }) => needs.some((action) => rights.may(action)));
  const section = sections.find(({ id }) => id === wanted) ?? sections[0];
  const tabs = sections.map(({ id, text }) => ({ id, text, href: `#/settings/${id}` }));

  return (
    <>
      <RestartBanner />
      <PageHead title="Settings" />
      <Tabs label="Settings" tabs={tabs} current={section?.id ?? ""} />
      <div className="page tab" key={section?.id}>
        {section?.content}
      </div>
    </>
  );
}

function RestartBanner() {
  const restart = useChange(restartServer);
  const denied = useRights().denied("admin:ServiceRestart");
  if (!useStore(needsRestart)) return null;

  return (
    <>
      <div className="banner" role="status">
        <span>
          {restart.isPending ? "The server is restarting." : "Saved. The change takes effect after a restart."}
        </span>
        <Button small denied={denied} disabled={restart.isPending} onClick={() => restart.mutate()}>
          Restart now
        </Button>
      </div>
      {restart.error && <Failure error={restart.error} />}
    </>
  );
}

function About() {
  const denied = useRights().denied("admin:ServiceRestart");
  const [dialog, open] = useDialog();

  const ask = () =>
    open((close) => (
      <FormDialog name="restart" title="Restart all nodes?" action="Restart" onSubmit={restartServer} onClose={close}>
        <p>Requests in flight are finished first. New ones fail until the nodes are back.</p>
      </FormDialog>
    ));

  return (
    <Card
      title="This deployment"
      aside={
        <Button icon={RotateCw} denied={denied} onClick={ask}>
          Restart
        </Button>
      }
    >
      <p className="soft">
        Parity, compression, limits and addresses are set by flags or variables when the server starts.
      </p>
      <Loaded query={useServerInfo()} needs="admin:ServerInfo">
        {({ servers, region, deploymentID, backend }) => (
          <Facts
            of={{
              Version: [...new Set(servers.map(({ version }) => version).filter(Boolean))].join(", "),
              Uptime: formatDuration(1000 * (servers[0]?.uptime ?? 0)),
              "S3 address": s3Endpoint(),
              Region: region ?? "None",
              Nodes: servers.length,
              Parity: backend.standardSCParity,
              "Deployment ID": <code>{deploymentID}</code>,
              Licences: (
                <a
                  href={document.querySelector<HTMLLinkElement>("link[rel=license]")?.href}
                  target="_blank"
                  rel="noreferrer"
                >
                  Libraries and fonts of the console
                </a>
              ),
            }}
          />
        )}
      </Loaded>
      {dialog}
    </Card>
  );
}
