/** Form fields. A problem is shown beside its field, and keeps the form from being submitted. */
import {
  type ComponentProps,
  createContext,
  type ReactNode,
  type SyntheticEvent,
  useContext,
  useEffect,
  useId,
  useRef,
  useState,
} from "react";
import { classes } from "./controls.tsx";

/** Thrown by a form's `onSubmit` when the server has refused the value of one field. It is shown beside that field. */
export class FieldError extends Error {
  constructor(
    readonly label: string,
    message: string,
  ) {
    super(message);
  }
}

/** Why the last submission of the enclosing form failed, if it was because of one field. */
export const RefusedField = createContext<FieldError | null>(null);

interface FieldProps extends Omit<ComponentProps<"input">, "onChange" | "value" | "ref"> {
  label: string;
  value: string;
  onChange?: (value: string) => void;
  hint?: ReactNode;
  /** What is wrong with the value. For an empty field, it is shown only after an attempt to submit. */
  problem?: string | null;
  mono?: boolean;
  /** Makes it a text area of this height. */
  rows?: number;
  /** Controls inside the field, after the text. */
  children?: ReactNode;
}

export function Field({ label, value, onChange, hint, problem, mono, children, ...rest }: FieldProps) {
  const id = useId();
  const control = useRef<HTMLInputElement & HTMLTextAreaElement>(null);
  const [wasSubmitted, setSubmitted] = useState(false);
  const wrong = problem || (rest.required && value === "" ? "This field is required." : "");
  useEffect(() => control.current?.setCustomValidity(wrong), [wrong]);

  const refused = useContext(RefusedField);
  const refusal = refused?.label === label ? refused.message : "";
  const shown = (value !== "" || wasSubmitted ? wrong : "") || refusal;

  const onInvalid = (event: SyntheticEvent<HTMLInputElement>) => {
    if (wrong === "") return; // the browser explains its own constraints, such as `min`

    event.preventDefault();
    setSubmitted(true);
    event.currentTarget.form?.querySelector<HTMLElement>(":invalid")?.focus();
  };

  const Control = (rest.rows === undefined ? "input" : "textarea") as "input";

  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      <span className={classes("input", mono && "mono", shown && "invalid")}>
        <Control
          id={id}
          ref={control}
          value={value}
          readOnly={onChange === undefined}
          autoComplete="off"
          autoCapitalize="none"
          spellCheck={false}
          aria-invalid={shown !== ""}
          aria-describedby={`${id}-note`}
          onChange={(event) => onChange?.(event.target.value)}
          onInvalid={onInvalid}
          {...rest}
        />
        {children}
      </span>
      <span id={`${id}-note`} className={shown ? "problem" : "hint"} hidden={!shown && !hint}>
        {shown || hint}
      </span>
    </div>
  );
}

/** A field whose label only screen readers get. */
export function BareField({
  label,
  onChange,
  mono,
  ...rest
}: Omit<FieldProps, "hint" | "problem" | "rows" | "children">) {
  return (
    <span className={classes("input", mono && "mono")}>
      <input aria-label={label} onChange={(event) => onChange?.(event.target.value)} {...rest} />
    </span>
  );
}

/** A secret that the browser must not fill in with the person's own password. */
export function NewPasswordField(props: FieldProps) {
  return <Field type="password" autoComplete="new-password" {...props} />;
}

interface OptionsProps<T extends string> {
  label: string;
  value: T;
  onChange: (value: T) => void;
  /** Pairs of a value and its text. */
  options: readonly (readonly [T, string])[];
}

/** One of many options, in a drop-down list. */
export function Select<T extends string>({ label, value, onChange, options }: OptionsProps<T>) {
  const id = useId();

  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      <span className="input">
        <select id={id} value={value} onChange={(event) => onChange(event.target.value as T)}>
          {options.map(([one, text]) => (
            <option key={one} value={one}>
              {text}
            </option>
          ))}
        </select>
      </span>
    </div>
  );
}

/** One of a few options, side by side. Those in `disabled` cannot be chosen. */
export function Choice<T extends string>(props: OptionsProps<T> & { disabled?: readonly T[] }) {
  const { label, value, onChange, options, disabled } = props;
  const name = useId();

  return (
    <fieldset className="choice">
      <legend className="label">{label}</legend>
      {options.map(([one, text]) => (
        <label key={one}>
          <input
            type="radio"
            name={name}
            checked={one === value}
            disabled={disabled?.includes(one)}
            onChange={() => onChange(one)}
          />
          {text}
        </label>
      ))}
    </fieldset>
  );
}

export function Checkbox(props: {
  label: string;
  hint?: string;
  checked: boolean;
  disabled?: boolean;
  onChange: (checked: boolean) => void;
}) {
  const { label, hint, onChange, ...rest } = props;

  return (
    <label className="tick">
      <input type="checkbox" onChange={(event) => onChange(event.target.checked)} {...rest} />
      <span>
        {label}
        {hint && <small>{hint}</small>}
      </span>
    </label>
  );
}
