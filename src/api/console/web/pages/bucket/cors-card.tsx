/** A bucket's CORS rules: which web sites may call it from a browser. */
import { Plus } from "lucide-react";
import { useState } from "react";
import { useRights } from "../../api/account.ts";
import { childrenOf, element, parseXml, textsOf } from "../../api/xml.ts";
import { Card } from "../../ui/card.tsx";
import { Button, Chip, Name } from "../../ui/controls.tsx";
import { FormDialog, useDialog } from "../../ui/dialog.tsx";
import { Checkbox, Field } from "../../ui/fields.tsx";
import { Loaded } from "../../ui/states.tsx";
import { changeRule, useSetting, xmlOf } from "./documents.ts";
import { RuleList } from "./rule-list.tsx";
import { changed, replaceChildren } from "./rule-xml.ts";

const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE"];

/** The values of each element of a rule, as they are typed: separated by white space or commas. */
type Draft = Readonly<Record<(typeof ELEMENTS)[number], string>>;
const ELEMENTS = ["AllowedOrigin", "AllowedMethod", "AllowedHeader", "ExposeHeader", "MaxAgeSeconds"] as const;

/** An upload in parts needs POST, DELETE to abort it, and the ETag of each part. */
const PRESETS = {
  Downloads: { AllowedMethod: "GET, HEAD", AllowedHeader: "*", ExposeHeader: "ETag, Content-Range, Accept-Ranges" },
  "Uploads from browsers": { AllowedMethod: METHODS.join(", "), AllowedHeader: "*", ExposeHeader: "ETag" },
} as const;

const NEW_DRAFT: Draft = { AllowedOrigin: "", ...PRESETS.Downloads, MaxAgeSeconds: "3600" };

export function CorsCard({ bucket }: { bucket: string }) {
  const denied = useRights().denied("s3:PutBucketCORS", bucket);
  const [dialog, open] = useDialog();
  const add = () => open((close) => <RuleDialog bucket={bucket} onClose={close} />);

  return (
    <Card
      title="CORS"
      aside={
        <Button icon={Plus} denied={denied} onClick={add}>
          Add CORS rule
        </Button>
      }
    >
      <Loaded query={useSetting(bucket, "cors")} needs={`s3:GetBucketCORS on ${bucket}`}>
        {(root) =>
          root === null ? (
            <p className="soft">
              Without a rule, the server's setting decides which web sites may call this bucket from a browser. With
              rules, only the sites that they name may.
            </p>
          ) : (
            <RuleList
              bucket={bucket}
              setting="cors"
              rules={childrenOf(root, "CORSRule")}
              denied={denied}
              describe={describe}
              edit={(rule, close) => <RuleDialog bucket={bucket} rule={rule} onClose={close} />}
            />
          )
        }
      </Loaded>
      {dialog}
    </Card>
  );
}

function describe(rule: Element) {
  const origins = textsOf(rule, "AllowedOrigin");

  return (
    <>
      Pages of{" "}
      <b>
        <Name>{origins.includes("*") ? "any site" : origins.join(", ")}</Name>
      </b>{" "}
      may send {textsOf(rule, "AllowedMethod").join(", ")}.
    </>
  );
}

/** Edits `rule`, or adds one. */
function RuleDialog({ bucket, rule, onClose }: { bucket: string; rule?: Element; onClose: () => void }) {
  const stored = rule && draftOf(rule);
  const [draft, setDraft] = useState(stored ?? NEW_DRAFT);

  const methods = wordsOf(draft.AllowedMethod);

  const isChanged = (name: keyof Draft) => draft[name] !== stored?.[name];

  const bind = (name: keyof Draft, problemOf: (text: string) => string | null) => ({
    value: draft[name],
    problem: isChanged(name) ? problemOf(draft[name]) : null,
    onChange: (text: string) => setDraft({ ...draft, [name]: text }),
  });

  const toggle = (method: string, isOn: boolean) => {
    const chosen = METHODS.filter((one) => (one === method ? isOn : methods.includes(one)));
    setDraft({ ...draft, AllowedMethod: chosen.join(", ") });
  };

  const submit = async () => {
    if (methods.length === 0) throw new Error("Choose at least one method.");

    const to = changed(rule ?? parseXml(element("CORSRule", [])), (copy) => {
      for (const name of ELEMENTS.filter(isChanged)) {
        const children = wordsOf(draft[name]).map((word) => element(name, word));
        replaceChildren(copy, name, children);
      }
    });
    await changeRule(bucket, "cors", { from: rule && xmlOf(rule), to });
  };

  return (
    <FormDialog
      name="cors-rule"
      title={`${rule ? "Edit" : "Add"} a CORS rule`}
      action="Save rule"
      onSubmit={submit}
      onClose={onClose}
    >
      <Field
        label="Origins"
        placeholder="https://app.example.com"
        hint="One site on each line, or * for all. Their requests still need a key, a link or a public folder."
        mono
        rows={2}
        required
        autoFocus
        {...bind("AllowedOrigin", originsProblem)}
      />
      <Presets draft={draft} onChange={setDraft} />
      <fieldset className="ticks">
        <legend className="label">Methods</legend>
        {METHODS.map((one) => (
          <Checkbox key={one} label={one} checked={methods.includes(one)} onChange={(isOn) => toggle(one, isOn)} />
        ))}
      </fieldset>
      <Field label="Headers that pages may send" mono {...bind("AllowedHeader", allowedHeadersProblem)} />
      <Field label="Headers that pages may read" mono {...bind("ExposeHeader", exposedHeadersProblem)} />
      <Field label="Seconds that browsers remember this" inputMode="numeric" {...bind("MaxAgeSeconds", ageProblem)} />
    </FormDialog>
  );
}

function Presets({ draft, onChange }: { draft: Draft; onChange: (draft: Draft) => void }) {
  const isUsed = (preset: Partial<Draft>) => ELEMENTS.every((name) => (preset[name] ?? draft[name]) === draft[name]);

  return (
    <div className="row wrap">
      <span className="label">Preset</span>
      {Object.entries(PRESETS).map(([name, preset]) => (
        <Chip key={name} isOn={isUsed(preset)} onChange={() => onChange({ ...draft, ...preset })}>
          {name}
        </Chip>
      ))}
    </div>
  );
}

function draftOf(rule: Element): Draft {
  const joined = (name: string) => textsOf(rule, name).join(name === "AllowedOrigin" ? "\n" : ", ");
  return Object.fromEntries(ELEMENTS.map((name) => [name, joined(name)])) as Draft;
}

function wordsOf(text: string): string[] {
  return text.split(/[\s,]+/).filter((word) => word !== "");
}

/**
 * Returns an error text unless all origins are valid. A browser sends its origin in one form only. The server would
 * store any other, and it would never match.
 */
function originsProblem(text: string): string | null {
  const isOrigin = (word: string): boolean => {
    if (word.includes("*")) return /^[^*]*\*[^*/]*$/.test(word);
    if (word.startsWith("http")) return URL.canParse(word) && new URL(word).origin === word;
    return /^[a-z][a-z0-9+.-]*:\/\/[^/]+$/.test(word) || word === "null";
  };

  const origins = wordsOf(text);
  if (origins.length > 0 && origins.every(isOrigin)) return null;
  return "Write an origin like https://app.example.com: in lower case, without a path or a final slash.";
}

function allowedHeadersProblem(text: string): string | null {
  const isPattern = (word: string) => /^[\w.-]*\*?[\w.-]*$/.test(word);
  return wordsOf(text).every(isPattern) ? null : "Enter names of headers, each with at most one *.";
}

function exposedHeadersProblem(text: string): string | null {
  return wordsOf(text).every((word) => /^[\w.-]+$/.test(word)) ? null : "Enter names of headers, without *.";
}

function ageProblem(text: string): string | null {
  return /^\d{0,9}$/.test(text) ? null : "Enter a whole number.";
}
