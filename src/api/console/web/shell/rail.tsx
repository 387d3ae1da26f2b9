/** The navigation rail. On small screens it is a bar with a menu. */

import { EllipsisVertical, KeyRound, LogOut, Menu, Palette, X } from "lucide-react";
import { Fragment, useState } from "react";
import { useRights } from "../api/account.ts";
import { background } from "../api/background.ts";
import { hello } from "../api/server.ts";
import { type Session, session } from "../api/session.ts";
import { useFullSummary } from "../api/status.ts";
import { Button, classes, Icon, Name } from "../ui/controls.tsx";
import { Dialog, useDialog } from "../ui/dialog.tsx";
import { Checkbox, Choice } from "../ui/fields.tsx";
import { plural } from "../ui/format.ts";
import { useListener } from "../ui/listeners.ts";
import { ActionMenu } from "../ui/menu.tsx";
import { useStore } from "../ui/use-store.ts";
import { ChangeSecretDialog } from "./change-secret.tsx";
import { isOffered, PAGES, type Page } from "./pages.ts";
import { Jump } from "./palette.tsx";
import { prefer, preferences } from "./preferences.ts";
import { signOut } from "./sign-out.ts";
import { StateCard } from "./state-card.tsx";

export function Rail({ current }: { current: string }) {
  const { name, region } = hello.get();
  const [isOpen, setOpen] = useState(false);
  useListener("hashchange", () => setOpen(false));

  return (
    <header className={classes("rail", isOpen && "open")}>
      <div className="brand">
        <i className="mark" />
        <b>sherd</b>
        <span>{[name, region].filter(Boolean).join(" · ")}</span>
      </div>
      <Button
        className="menu push"
        icon={isOpen ? X : Menu}
        label="Menu"
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}
      />
      <div className="rail-links">
        <Jump />
        <Navigation current={current} onChoose={() => setOpen(false)} />
        <div className="rail-foot">
          <StateCard />
          <AccountMenu />
        </div>
      </div>
    </header>
  );
}

function Navigation({ current, onChoose }: { current: string; onChoose: () => void }) {
  const rights = useRights();
  const problems = useFullSummary()?.problems.length ?? 0;

  const offered = PAGES.filter((page) => isOffered(page, rights));

  const linkOf = ({ id, title, icon }: Page) => (
    <a key={id} href={`#/${id}`} aria-current={id === current ? "page" : undefined} onClick={onChoose}>
      <Icon of={icon} />
      {title}
      {id === "health" && problems > 0 && (
        <span className="count" title={plural(problems, "problem")} aria-hidden>
          {problems}
        </span>
      )}
    </a>
  );

  return (
    <nav className="nav" aria-label="Main">
      {[...Map.groupBy(offered, ({ group }) => group)].map(([group, pages]) => (
        <Fragment key={group}>
          <h2>{group}</h2>
          {pages.map(linkOf)}
        </Fragment>
      ))}
    </nav>
  );
}

const KINDS = { builtin: "User", ldap: "Directory account", openid: "Single sign-on", "access key": "Access key" };

function AccountMenu() {
  const { name, kind } = useStore(session) as Session;
  const isAdministrator = useRights().may("admin:CreateUser");
  const [dialog, open] = useDialog();

  const initials = (name.match(/[\p{L}\p{N}]+/gu) ?? []).slice(0, 2).map(([first]) => first);

  return (
    <div className="me">
      <span className="avatar" aria-hidden>
        {initials.join("").toUpperCase()}
      </span>
      <span className="who">
        <b>
          <Name>{name}</Name>
        </b>
        <span>{isAdministrator && kind !== "access key" ? "Administrator" : KINDS[kind]}</span>
      </span>
      <ActionMenu
        label="Account and appearance"
        icon={EllipsisVertical}
        className="plain small only push"
        actions={[
          { label: "Appearance", icon: Palette, run: () => open((close) => <Appearance onClose={close} />) },
          kind === "builtin" && {
            label: "Change secret key",
            icon: KeyRound,
            run: () => open((close) => <ChangeSecretDialog name={name} onClose={close} />),
          },
          { label: "Sign out", icon: LogOut, run: () => background(signOut()) },
          kind !== "access key" && {
            label: "Sign out everywhere",
            icon: LogOut,
            run: () => background(signOut({ everywhere: true })),
          },
        ]}
      />
      {dialog}
    </div>
  );
}

function Appearance({ onClose }: { onClose: () => void }) {
  const { theme, density, shortcuts } = useStore(preferences);

  return (
    <Dialog title="Appearance" onClose={onClose}>
      <Choice
        label="Theme"
        value={theme}
        onChange={(theme) => prefer({ theme })}
        options={[
          ["system", "System"],
          ["light", "Light"],
          ["dark", "Dark"],
        ]}
      />
      <Choice
        label="Rows"
        value={density}
        onChange={(density) => prefer({ density })}
        options={[
          ["compact", "Compact"],
          ["comfortable", "Comfortable"],
        ]}
      />
      <Checkbox label="Single-key shortcuts" checked={shortcuts} onChange={(shortcuts) => prefer({ shortcuts })} />
    </Dialog>
  );
}
