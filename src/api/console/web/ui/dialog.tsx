/** Modal dialogs. React Aria traps the focus and gives it back. A dialog is open while it is rendered. */
import { X } from "lucide-react";
import { type ReactNode, type SyntheticEvent, useState } from "react";
import { Dialog as AriaDialog, Heading, Modal, ModalOverlay } from "react-aria-components";
import { Button, classes, IconButton } from "./controls.tsx";
import { Field, FieldError, RefusedField } from "./fields.tsx";
import { useChange } from "./queries.ts";
import { Failure } from "./states.tsx";

export interface DialogProps {
  title: ReactNode;
  /** Without it, the dialog cannot be closed. A click outside never closes it, so that nothing typed is lost. */
  onClose?: () => void;
  large?: boolean;
  children?: ReactNode;
}

export function Dialog({ title, onClose, large, children }: DialogProps) {
  return (
    <ModalOverlay className="veil" isOpen onOpenChange={() => onClose?.()}>
      <Modal>
        <AriaDialog className={classes("dialog", large && "large")}>
          <header>
            <Heading slot="title">{title}</Heading>
            {onClose && <IconButton icon={X} label="Close" className="push" onClick={onClose} />}
          </header>
          {children}
        </AriaDialog>
      </Modal>
    </ModalOverlay>
  );
}

export interface FormProps {
  /** Unique in the console. A tidy rule requires browser tests that submit the form under this name. */
  name: string;
  /** The text of the submit button. */
  action: string;
  /** If it throws, the error is shown and the input stays. */
  onSubmit: () => Promise<unknown>;
  onCancel?: () => void;
  /** The work is done and its result is shown, so there is nothing to cancel. */
  isDone?: boolean;
  isDanger?: boolean;
  /** The permission that the change needs. */
  needs?: string;
  /** Why the person may not submit (`Rights.denied`). */
  denied?: string;
  children?: ReactNode;
}

/** A form that makes a change on the server, and then reads the page again. */
export function Form({ name, action, onSubmit, onCancel, isDone, isDanger, needs, denied, children }: FormProps) {
  const change = useChange(onSubmit);
  const refused = change.error instanceof FieldError ? change.error : null;

  const submit = (event: SyntheticEvent) => {
    event.preventDefault();
    event.stopPropagation(); // React passes events on from a dialog to the form that opened it
    if (!change.isPending) change.mutate();
  };

  return (
    <form name={name} className="stack" onSubmit={submit}>
      <RefusedField value={refused}>{children}</RefusedField>
      {change.error && !refused && <Failure error={change.error} needs={needs} />}
      <footer className="row">
        {onCancel && <Button onClick={onCancel}>{isDone ? "Close" : "Cancel"}</Button>}
        <Button type="submit" kind={isDanger ? "danger" : "primary"} denied={denied} disabled={change.isPending}>
          {action}
        </Button>
      </footer>
    </form>
  );
}

/** A form in a dialog. It closes when `onSubmit` succeeds, unless `staysOpen` is set. */
export function FormDialog(props: DialogProps & Omit<FormProps, "onCancel"> & { staysOpen?: boolean }) {
  const { title, large, onClose, onSubmit, staysOpen, ...form } = props;

  const submit = async () => {
    await onSubmit();
    if (!staysOpen) onClose?.();
  };

  return (
    <Dialog title={title} large={large} onClose={onClose}>
      <Form {...form} onSubmit={submit} onCancel={onClose} />
    </Dialog>
  );
}

/** Asks before something is destroyed. With `typed`, the person must type that name. */
export function ConfirmDialog({ typed, children, ...dialog }: Parameters<typeof FormDialog>[0] & { typed?: string }) {
  const [text, setText] = useState("");

  return (
    <FormDialog isDanger {...dialog}>
      {children}
      {typed !== undefined && (
        <Field
          label={`Type ${typed} to confirm`}
          value={text}
          onChange={setText}
          problem={text === typed ? null : "This does not match yet."}
          autoFocus
        />
      )}
    </FormDialog>
  );
}

/** Opens a dialog: `open((close) => <X onClose={close} />)`. */
export type OpenDialog = (render: (close: () => void) => ReactNode) => void;

/** Returns the open dialog, to be rendered, and the function that opens one. */
export function useDialog(): [ReactNode, OpenDialog] {
  const [dialog, setDialog] = useState<ReactNode>(null);
  return [dialog, (render) => setDialog(render(() => setDialog(null)))];
}
