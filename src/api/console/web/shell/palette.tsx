/** Ctrl K: goes to a page, a bucket, a folder or an object. It also takes `s3://bucket/key`. */

import { useQuery } from "@tanstack/react-query";
import { Database, File, Folder, type LucideIcon, Plus, Search, Settings, ShieldCheck, User } from "lucide-react";
import { type KeyboardEvent, useRef, useState } from "react";
import { useAccount, useRights } from "../api/account.ts";
import { listPage, splitKey } from "../api/objects.ts";
import { Icon, Name } from "../ui/controls.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { matchesFilter } from "../ui/format.ts";
import { useListener } from "../ui/listeners.ts";
import { href, navigate } from "../ui/route.ts";
import { useShortcuts } from "../ui/shortcuts.ts";
import { isOffered, PAGES } from "./pages.ts";

const SHOWN_MAX = 12;
/** How long after `g` the second key of a shortcut is awaited. */
const SECOND_KEY_MS = 1_500;
const SHORTCUTS = [
  ["Ctrl K", "Go to or find"],
  ["/", "Filter the list"],
  ["g, then b, h, t or p", "Buckets, Health, Trace, Policies"],
  ["↑ ↓ Home End", "Move in a list"],
  ["Enter", "Open"],
  ["Backspace", "Go up one folder"],
  ["Space, Ctrl A", "Select one row, or all loaded rows"],
  ["u", "Upload"],
  ["r", "Refresh the folder"],
  ["d, s", "Download or share the open file"],
  ["← →", "Open the previous or the next file"],
  ["Delete", "Delete the selection"],
  ["Esc", "Close"],
] as const;

interface Target {
  readonly text: string;
  readonly icon: LucideIcon;
  readonly href: string;
}

/** The button in the rail, and the shortcuts that work on every page. */
export function Jump() {
  const [shown, setShown] = useState<"palette" | "shortcuts" | null>(null);
  const goPressedMs = useRef(Number.NEGATIVE_INFINITY);
  const go = (id: string) => () => performance.now() - goPressedMs.current < SECOND_KEY_MS && navigate(`#/${id}`);

  useShortcuts({
    g: () => (goPressedMs.current = performance.now()),
    b: go("buckets"),
    h: go("health"),
    t: go("trace"),
    p: go("policies"),
    "?": () => setShown("shortcuts"),
  });

  useListener("keydown", (event) => {
    if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    setShown("palette");
  });

  return (
    <>
      <button type="button" className="jump" onClick={() => setShown("palette")}>
        <Icon of={Search} />
        Go to or find…<kbd>Ctrl K</kbd>
      </button>
      {shown === "palette" && <Palette onClose={() => setShown(null)} />}
      {shown === "shortcuts" && (
        <Dialog title="Keyboard shortcuts" onClose={() => setShown(null)}>
          <dl className="pairs">
            {SHORTCUTS.flatMap(([keys, what]) => [
              <dt key={keys}>
                <kbd>{keys}</kbd>
              </dt>,
              <dd key={what}>{what}</dd>,
            ])}
          </dl>
        </Dialog>
      )}
    </>
  );
}

function useTargets(text: string): Target[] {
  const [, name = "", prefix] = /^(?:s3:\/\/)?([^/]*)(?:\/(.*))?$/s.exec(text) ?? [];
  const rights = useRights();
  const named = useNamedTargets(text !== "");
  const entries = useEntryTargets(name, prefix);
  if (prefix !== undefined) return entries;

  const found = named.filter((target) => matchesFilter(target.text, name)).slice(0, SHOWN_MAX);
  if (text === "") return found;

  if (rights.may("admin:ListUsers"))
    found.push({ text: `Find the user “${text}”`, icon: User, href: href("/users", { filter: text }) });
  if (rights.may("admin:ListUserPolicies"))
    found.push({ text: `Find the policy “${text}”`, icon: ShieldCheck, href: href("/policies", { filter: text }) });
  return found;
}

/** Returns the pages, actions and buckets that the person may go to. */
function useNamedTargets(withSettings: boolean): Target[] {
  const rights = useRights();
  const buckets = useAccount().data?.Buckets ?? [];

  const { data: sections = [] } = useQuery({
    queryKey: ["settings sections"],
    queryFn: async () => (await import("../pages/settings/settings-page.tsx")).SECTIONS,
    enabled: rights.may("admin:ConfigUpdate"),
    staleTime: "static",
  });

  const pages = PAGES.filter((page) => isOffered(page, rights));
  const settings = sections.filter((section) => withSettings && isOffered(section, rights));

  return [
    ...pages.map(({ id, title, icon }) => ({ text: title, icon, href: `#/${id}` })),
    rights.mayAnywhere("s3:CreateBucket") && { text: "Create bucket", icon: Plus, href: "#/buckets?create=1" },
    rights.may("admin:CreatePolicy") && { text: "Create policy", icon: Plus, href: "#/policies?new=1" },
    ...settings.map(({ id, text }) => ({ text: `Settings: ${text}`, icon: Settings, href: `#/settings/${id}` })),
    ...buckets.map(({ name }) => ({ text: name, icon: Database, href: href(`/buckets/${name}/`) })),
  ].filter((target) => target !== false);
}

/** Returns the folders and files that begin with `prefix`. It is undefined until a slash has been typed. */
function useEntryTargets(bucket: string, prefix: string | undefined): Target[] {
  const rights = useRights();
  const { data } = useQuery({
    queryKey: ["palette", bucket, prefix],
    queryFn: ({ signal }) => listPage(bucket, { prefix: prefix ?? "", max: SHOWN_MAX }, {}, signal),
    enabled: bucket !== "" && prefix !== undefined && rights.may("s3:ListBucket", bucket, prefix),
    gcTime: 0,
  });

  const typedFolder = prefix === "" || prefix?.endsWith("/") ? [{ kind: "folder", key: prefix }] : [];
  const others = (data?.entries ?? []).filter(({ key }) => key !== typedFolder[0]?.key);

  return [...typedFolder, ...others].map(({ kind, key }) => {
    const text = `${bucket}/${key}`;
    if (kind === "folder") return { text, icon: Folder, href: href(`/buckets/${text}`) };

    const [folder, name] = splitKey(key);
    return { text, icon: File, href: href(`/buckets/${bucket}/${folder}`, { open: name }) };
  });
}

function Palette({ onClose }: { onClose: () => void }) {
  const [text, setText] = useState("");
  const [wanted, setWanted] = useState(0);
  const targets = useTargets(text);

  const index = Math.min(wanted, targets.length - 1);

  const choose = (target: Target | undefined) => {
    if (target === undefined) return;
    navigate(target.href);
    onClose();
  };

  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === "Enter") choose(targets[index]);
    else if (event.key === "ArrowDown") setWanted((index + 1) % targets.length || 0);
    else if (event.key === "ArrowUp") setWanted((index + targets.length - 1) % targets.length || 0);
    else return;
    event.preventDefault();
  };

  return (
    <Dialog title="Go to or find" onClose={onClose}>
      <span className="input">
        <Icon of={Search} />
        <input
          autoFocus
          role="combobox"
          aria-label="Page, bucket or path"
          aria-expanded
          aria-controls="targets"
          aria-activedescendant={index < 0 ? undefined : `target-${index}`}
          placeholder="A page, a bucket, or bucket/folder/file"
          spellCheck={false}
          value={text}
          onKeyDown={onKeyDown}
          onChange={(event) => {
            setText(event.target.value);
            setWanted(0);
          }}
        />
      </span>
      <div id="targets" className="targets" role="listbox" aria-label="Results">
        {targets.map((target, i) => (
          // biome-ignore lint/a11y/useKeyWithClickEvents: the text field handles the keyboard
          <div
            key={target.href}
            id={`target-${i}`}
            className="item name"
            role="option"
            tabIndex={-1}
            aria-selected={i === index}
            onClick={() => choose(target)}
          >
            <Icon of={target.icon} />
            <Name>{target.text}</Name>
          </div>
        ))}
      </div>
    </Dialog>
  );
}
