/** One line for administrators whose drives come from MinIO, with the list of differences behind it. */
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { TakeoverReport } from "#base/responses/settings.ts";
import { useRights } from "../../api/account.ts";
import { adminQuery } from "../../api/admin.ts";
import { Button, Name } from "../../ui/controls.tsx";
import { Dialog, useDialog } from "../../ui/dialog.tsx";

const STORAGE_KEY = `sherd-takeover ${location.pathname}`;

export function TakeoverNotice() {
  const [dialog, open] = useDialog();
  // The findings that were dismissed. Other findings show the line again.
  const [dismissed, setDismissed] = useState(() => localStorage.getItem(STORAGE_KEY));

  const { data } = useQuery({
    ...adminQuery("sherd/takeover"),
    enabled: useRights().may("admin:ServerInfo"),
    staleTime: "static",
    refetchInterval: ({ state }) => state.data?.isComplete === false && 2_000,
  });

  const findings = JSON.stringify(data?.ignored);
  if (!data?.isComplete || findings === dismissed || (!data.isFromMinio && data.ignored.length === 0)) return null;

  const dismiss = () => {
    localStorage.setItem(STORAGE_KEY, findings);
    setDismissed(findings);
  };

  return (
    <div className={data.ignored.length > 0 ? "banner" : "banner calm"}>
      <span>
        {data.isFromMinio && "sherd serves these drives from MinIO as they are. "}
        {data.ignored.length > 0 && "Some stored settings have no effect."}
      </span>
      <Button small onClick={() => open((close) => <Differences report={data} onClose={close} />)}>
        What is different
      </Button>
      <Button kind="plain" small onClick={dismiss}>
        Dismiss
      </Button>
      {dialog}
    </div>
  );
}

function Differences({ report: { ignored }, onClose }: { report: TakeoverReport; onClose: () => void }) {
  return (
    <Dialog title="What is different from MinIO" onClose={onClose}>
      <ul className="points soft">
        <li>Nothing was copied or converted. Objects, versions, users, policies and access keys are the same.</li>
        <li>Stored settings for parity, compression and the region apply, unless a variable overrides them.</li>
        <li>Batch jobs that MinIO had not finished must be started again.</li>
        <li>Charts begin with the first start of sherd.</li>
      </ul>
      {ignored.length > 0 && (
        <>
          <p className="label">Stored settings that had no effect when this node started</p>
          <ul className="points">
            {ignored.map(({ bucket, settings }) => (
              <li key={`${bucket} ${settings}`}>
                {bucket === undefined ? "Server" : `Bucket ${bucket}`}: <Name>{settings}</Name>
              </li>
            ))}
          </ul>
        </>
      )}
      <p className="quiet">
        <code>sherd plan</code> reports this in full, and changes nothing.
      </p>
    </Dialog>
  );
}
