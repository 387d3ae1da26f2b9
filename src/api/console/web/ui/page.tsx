/** The head of a page, and its tabs. */
import { ArrowLeft, ChevronRight } from "lucide-react";
import { Fragment, type ReactNode, useEffect } from "react";
import { hello } from "../api/server.ts";
import { Icon, Name } from "./controls.tsx";
import { visibleName } from "./format.ts";
import { ActionMenu } from "./menu.tsx";
import { navigate } from "./route.ts";

const PARENTS_SHOWN_MAX = 4;

export interface Link {
  readonly text: string;
  readonly href: string;
}

/** Sets the title of the browser's tab. */
export function useTitle(title: string): void {
  useEffect(() => {
    document.title = [title, hello.get().name, "sherd"].filter(Boolean).join(" · ");
  }, [title]);
}

/** The title, after the `parents` that lead to it. `children` are the page's actions. */
export function PageHead(props: { title: string; parents?: readonly Link[]; badge?: ReactNode; children?: ReactNode }) {
  const { title, parents = [], badge, children } = props;
  const up = parents.at(-1);
  useTitle(title);

  return (
    <header className="head">
      {up === undefined ? (
        <h1>{title}</h1>
      ) : (
        <>
          <a className="btn plain only back" href={up.href} aria-label={`Up to ${up.text}`}>
            <Icon of={ArrowLeft} />
          </a>
          <nav className="crumbs" aria-label="Location">
            <Parents parents={parents} />
            <h1 aria-current="page">
              <Name>{title}</Name>
            </h1>
          </nav>
        </>
      )}
      {badge}
      <span className="push">{children}</span>
    </header>
  );
}

/** The links that lead to a page. The middle of a long path is folded into a menu. */
function Parents({ parents }: { parents: readonly Link[] }) {
  const crumb = ({ text, href }: Link) => (
    <Fragment key={href}>
      <a href={href}>
        <Name>{text}</Name>
      </a>
      <Icon of={ChevronRight} />
    </Fragment>
  );

  if (parents.length <= PARENTS_SHOWN_MAX) return parents.map(crumb);

  const folded = parents.slice(2, -1).map(({ text, href }) => ({
    id: href,
    label: visibleName(text),
    run: () => navigate(href),
  }));

  return (
    <>
      {parents.slice(0, 2).map(crumb)}
      <ActionMenu label="Folders in between" className="plain small only optional" actions={folded} />
      <Icon of={ChevronRight} />
      {parents.slice(-1).map(crumb)}
    </>
  );
}

export interface Tab extends Link {
  readonly id: string;
  readonly count?: ReactNode;
}

/** Shows a row of tabs. Tabs are links, so that each has an address. */
export function Tabs({ label, tabs, current }: { label: string; tabs: readonly Tab[]; current: string }) {
  return (
    <nav className="tabs" aria-label={label}>
      {tabs.map(({ id, text, href, count }) => (
        <a key={id} href={href} aria-current={id === current ? "page" : undefined}>
          {text} {count !== undefined && <span className="n">{count}</span>}
        </a>
      ))}
    </nav>
  );
}
