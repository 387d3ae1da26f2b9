/** Serves a bucket as a static website. Redirects that another client has configured are kept. */
import { childrenOf, element, findText, textOf } from "../../api/xml.ts";
import { Checkbox, Field } from "../../ui/fields.tsx";
import { useSetting, writeSetting, xmlOf } from "./documents.ts";
import { SettingCard } from "./setting-card.tsx";

interface Draft {
  readonly isOn: boolean;
  readonly indexPage: string;
  readonly errorPage: string;
  /** The host to which all requests are redirected, or "". Such a website has no pages. */
  readonly redirectHost: string;
}

function draftOf(stored: Element | null): Draft {
  return {
    isOn: stored !== null,
    indexPage: findText(stored, "Suffix") || "index.html",
    errorPage: findText(stored, "Key"),
    redirectHost: textOf(stored ?? undefined, "RedirectAllRequestsTo", "HostName"),
  };
}

function websiteXml({ indexPage, errorPage }: Draft, stored: Element | null): string {
  const pages = [element("IndexDocument", [element("Suffix", indexPage)])];
  if (errorPage !== "") pages.push(element("ErrorDocument", [element("Key", errorPage)]));

  return element("WebsiteConfiguration", [...pages, ...childrenOf(stored, "RoutingRules").map(xmlOf)]);
}

export function WebsiteCard({ bucket }: { bucket: string }) {
  return (
    <SettingCard
      name="website"
      title="Website"
      query={useSetting(bucket, "website")}
      permission={["s3:PutBucketWebsite", bucket]}
      initial={draftOf}
      save={(draft, stored) => writeSetting(bucket, "website", draft.isOn ? websiteXml(draft, stored) : null)}
    >
      {(draft, set) => (
        <>
          <Checkbox
            label="Serve as a website"
            hint={`Public files appear at ${bucket}.DOMAIN if the server runs with SHERD_WEBSITE_DOMAIN=DOMAIN.`}
            checked={draft.isOn}
            onChange={(isOn) => set({ ...draft, isOn })}
          />
          {draft.isOn && <Pages draft={draft} onChange={set} />}
        </>
      )}
    </SettingCard>
  );
}

function Pages({ draft, onChange }: { draft: Draft; onChange: (draft: Draft) => void }) {
  if (draft.redirectHost !== "") return <p className="soft">All requests are redirected to {draft.redirectHost}.</p>;

  return (
    <>
      <Field
        label="Index page"
        hint="The file that is shown for a folder."
        problem={draft.indexPage.includes("/") ? "Give a file name without a slash." : null}
        mono
        required
        value={draft.indexPage}
        onChange={(indexPage) => onChange({ ...draft, indexPage })}
      />
      <Field
        label="Error page"
        hint="Optional: the path of a file such as 404.html."
        mono
        value={draft.errorPage}
        onChange={(errorPage) => onChange({ ...draft, errorPage })}
      />
    </>
  );
}
