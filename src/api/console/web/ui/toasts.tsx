/** Short notifications about finished actions. An error that belongs to a form or a list is shown there instead. */
import { X } from "lucide-react";
import { Store } from "../api/store.ts";
import { useStore } from "./use-store.ts";

const SHOWN_MS = 10_000;
const SHOWN_MAX = 3;

interface Toast {
  readonly id: number;
  readonly text: string;
  readonly isError?: boolean;
  readonly action?: { readonly label: string; readonly run: () => void };
}

const toasts = new Store<readonly Toast[]>([]);
let lastId = 0;

function dismiss(id: number): void {
  toasts.set(toasts.get().filter((toast) => toast.id !== id));
}

/** Shows a notification for ten seconds. One with an error or an action stays until it is dismissed. */
export function notify(text: string, options: Omit<Toast, "id" | "text"> = {}): void {
  const id = ++lastId;
  const others = toasts.get().filter((toast) => toast.text !== text);
  toasts.set([...others, { id, text, ...options }].slice(-SHOWN_MAX));

  if (options.isError !== true && options.action === undefined) setTimeout(() => dismiss(id), SHOWN_MS);
}

export function Toasts() {
  return (
    <div className="above-tray">
      <div className="toasts" role="status">
        {useStore(toasts).map((toast) => (
          <ToastView key={toast.id} toast={toast} />
        ))}
      </div>
    </div>
  );
}

function ToastView({ toast: { id, text, isError, action } }: { toast: Toast }) {
  const act = () => {
    dismiss(id);
    action?.run();
  };

  return (
    <div className="toast">
      <span className={isError ? "bad" : undefined}>{text}</span>
      {action && (
        <button type="button" className="btn small" onClick={act}>
          {action.label}
        </button>
      )}
      <button type="button" className="btn plain small only push" aria-label="Dismiss" onClick={() => dismiss(id)}>
        <X className="icon" aria-hidden />
      </button>
    </div>
  );
}
