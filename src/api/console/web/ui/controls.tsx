/** Buttons, icons and other small controls. */
import { Check, Copy, type LucideIcon, Search } from "lucide-react";
import { type ComponentProps, type ReactNode, useEffect, useRef, useState } from "react";
import { background } from "../api/background.ts";
import { copyText } from "./browser.ts";
import { formatExactTime, formatTime, visibleName } from "./format.ts";
import { useShortcuts } from "./shortcuts.ts";
import { notify } from "./toasts.tsx";

/** Joins the class names that are set. */
export function classes(...names: (string | false | null | undefined)[]): string {
  return names.filter(Boolean).join(" ");
}

/** A decorative icon. */
export function Icon({ of: Shape, className }: { of: LucideIcon; className?: string }) {
  return <Shape className={classes("icon", className)} aria-hidden />;
}

export interface ButtonProps extends ComponentProps<"button"> {
  kind?: "primary" | "plain" | "danger";
  small?: boolean;
  icon?: LucideIcon;
  /** The name of a button that has only an icon. */
  label?: string;
  /** Why the person may not use it (`Rights.denied`). The button stays focusable, and says so when it is pressed. */
  denied?: string;
}

export function Button({ kind, small, icon, label, denied, className, children, onClick, ...rest }: ButtonProps) {
  const refuse: typeof onClick = (event) => {
    event.preventDefault();
    notify(denied ?? "", { isError: true });
  };

  return (
    <button
      type="button"
      className={classes("btn", kind, small && "small", children === undefined && "only", className)}
      aria-label={label}
      aria-disabled={denied === undefined ? undefined : true}
      title={denied ?? label}
      onClick={denied === undefined ? onClick : refuse}
      {...rest}
    >
      {icon && <Icon of={icon} />}
      {children}
    </button>
  );
}

/** A small button without a border, which has only an icon. */
export function IconButton(props: ButtonProps & { label: string }) {
  return <Button kind="plain" small {...props} />;
}

/** Copies `text`, and confirms that with a tick. */
export function CopyButton({ text, ...rest }: ButtonProps & { text: string }) {
  const [isCopied, setCopied] = useState(false);
  useEffect(() => {
    const timer = isCopied ? setTimeout(() => setCopied(false), 2_000) : undefined;
    return () => clearTimeout(timer);
  }, [isCopied]);

  const copy = () => background(copyText(text).then(() => setCopied(true)));
  return <Button icon={isCopied ? Check : Copy} onClick={copy} {...rest} />;
}

/** Text to paste somewhere else. */
export function Snippet({ text, label }: { text: string; label: string }) {
  return (
    <div className="snippet">
      <pre tabIndex={0}>{text}</pre>
      <CopyButton small text={text} label={`Copy ${label}`} />
    </div>
  );
}

/** A filter that is on or off. */
export function Chip(props: { isOn: boolean; onChange: (isOn: boolean) => void; children: ReactNode }) {
  return (
    <button type="button" className="chip" aria-pressed={props.isOn} onClick={() => props.onChange(!props.isOn)}>
      {props.children}
    </button>
  );
}

/** The filter of a page. The key `/` focuses it. */
export function SearchBox(props: {
  label: string;
  value: string;
  onChange: (value: string) => void;
  onEnter?: () => void;
}) {
  const input = useRef<HTMLInputElement>(null);
  useShortcuts({ "/": () => input.current?.focus() });

  return (
    <label className="input search">
      <Icon of={Search} />
      <input
        ref={input}
        type="search"
        aria-label={props.label}
        placeholder={props.label}
        value={props.value}
        spellCheck={false}
        onChange={(event) => props.onChange(event.target.value)}
        onKeyDown={(event) => event.key === "Enter" && props.onEnter?.()}
      />
    </label>
  );
}

/** A time in the browser's zone, with UTC in the tooltip. `isExact` adds the seconds. */
export function Time({ ms, isExact }: { ms: number; isExact?: boolean }) {
  if (!Number.isFinite(ms)) return null;

  const utc = new Date(ms).toISOString();
  return (
    <time dateTime={utc} title={utc}>
      {isExact ? formatExactTime(ms) : formatTime(ms)}
    </time>
  );
}

/** A name that somebody else may have chosen. */
export function Name({ children }: { children: string }) {
  return <bdi>{visibleName(children)}</bdi>;
}
