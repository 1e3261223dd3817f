import type { ComponentChildren, InputHTMLAttributes, VNode } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { sentence } from "../lib/format";
import { reloadAll } from "../lib/resource";
import { useUrl } from "../lib/router";
import { store } from "../lib/store";
import { Button, Notice, type Parent } from "./basics";
import { toast } from "./toast";

// The dialog lives outside the page, so that it survives the refresh of the row that opened it.
const shown = store<VNode | undefined>(undefined);

export const openDialog = (dialog: VNode) => shown.set(dialog);

/** No dialog outlives its page: it would act on something that is no longer on the screen. */
export function DialogHost() {
  const url = useUrl();
  useLayoutEffect(() => {
    addEventListener("popstate", closeDialog);
    return () => {
      removeEventListener("popstate", closeDialog);
      closeDialog();
    };
  }, [url.pathname, url.searchParams.get("name")]);
  return shown.use() ?? null;
}

/** Closes through the element, which returns the focus to where it was. */
export function closeDialog() {
  document.querySelector("dialog")?.close();
  shown.set(undefined);
}

export const Cancel = () => <Button onClick={closeDialog}>Cancel</Button>;

export function Dialog({ title, wide, children }: Parent & { title: string; wide?: boolean }) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    element.current?.showModal();
    const find = (selector: string) => element.current?.querySelector<HTMLElement>(selector);
    (find("[data-focus=true]") ?? find("input, select, textarea"))?.focus();
  }, []);
  return (
    <dialog ref={element} class={wide ? "wide" : ""} aria-labelledby={id} onCancel={closeDialog}>
      <div class="dialog-head">
        <h2 id={id}>{title}</h2>
        <Button kind="quiet" icon="close" label="Close" onClick={closeDialog} />
      </div>
      {children}
    </dialog>
  );
}

/** Returns the text of a form's field; a checkbox that is not checked has none. */
export type Values = (name: string) => string;

interface FormProps extends Parent {
  submit: string;
  danger?: boolean;
  disabled?: boolean;
  beside?: ComponentChildren;
  onSubmit: (values: Values, data: FormData) => Promise<unknown>;
}

/** Shows what onSubmit throws, and keeps the input. */
export function Form({ submit, danger, disabled, beside, onSubmit, children }: FormProps) {
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({});
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    if (state.busy) return;
    const data = new FormData(event.currentTarget as HTMLFormElement);
    setState({ busy: true });
    onSubmit((name) => String(data.get(name) ?? ""), data).then(
      () => setState({}),
      (error: Error) => setState({ error }),
    );
  };
  return (
    <form class="form" onSubmit={send}>
      {children}
      {state.error && <Notice tone="bad">{sentence(state.error.message)}</Notice>}
      <div class="form-actions">
        {beside}
        <button
          type="submit"
          class={`button ${danger ? "destroy" : "primary"}`}
          disabled={disabled}
          aria-busy={state.busy}
        >
          {submit}
        </button>
      </div>
    </form>
  );
}

interface FormDialogProps extends Omit<FormProps, "onSubmit" | "beside"> {
  title: string;
  wide?: boolean;
  /** The page shows nothing that the dialog changes, so it does not load again. */
  keepsPage?: boolean;
  /** Makes the change, and returns what to tell the user. */
  onSubmit: (values: Values, data: FormData) => Promise<string>;
}

export function FormDialog({ title, wide, keepsPage, onSubmit, ...form }: FormDialogProps) {
  const change = async (values: Values, data: FormData) => {
    const own = shown.get();
    const done = await onSubmit(values, data);
    if (shown.get() === own) closeDialog(); // the user may have opened another meanwhile
    toast(done);
    if (!keepsPage) reloadAll();
  };
  return (
    <Dialog title={title} wide={wide}>
      <Form {...form} onSubmit={change} beside={<Cancel />} />
    </Dialog>
  );
}

interface Confirmation {
  title: string;
  submit: string;
  body: ComponentChildren;
  run: (values: Values) => Promise<unknown>;
  done: string;
  harmless?: boolean;
  /** A name that the user must type, before data is lost. */
  retype?: string;
}

export function confirm({ title, submit, body, run, done, harmless, retype }: Confirmation) {
  const onSubmit = async (values: Values) => {
    if (retype !== undefined && values("name") !== retype) throw new Error("The name does not match");
    await run(values);
    return done;
  };
  openDialog(
    <FormDialog title={title} submit={submit} danger={!harmless} onSubmit={onSubmit}>
      <div class="prose">{body}</div>
      {retype !== undefined && <Input label={`Type ${retype} to confirm`} name="name" required />}
    </FormDialog>,
  );
}

interface FieldProps {
  label: string;
  hint?: string;
}

export function Field({ label, hint, children }: FieldProps & { children: (id: string) => VNode }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children(id)}
      {hint && <small>{hint}</small>}
    </div>
  );
}

export const Input = ({ label, hint, ...input }: FieldProps & InputHTMLAttributes<HTMLInputElement>) => (
  <Field label={label} hint={hint}>
    {(id) => <input id={id} autocomplete="off" spellcheck={false} {...input} />}
  </Field>
);

interface SelectProps extends FieldProps {
  name?: string;
  /** Values with their labels. */
  options: [string, string][];
  value?: string;
  onChange?: (value: string) => void;
}

export const Select = ({ label, hint, options, onChange, ...select }: SelectProps) => (
  <Field label={label} hint={hint}>
    {(id) => (
      <select id={id} {...select} onChange={(event) => onChange?.(event.currentTarget.value)}>
        {options.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    )}
  </Field>
);

export const Checkbox = ({
  children,
  ...input
}: Parent & { name: string; value?: string; defaultChecked?: boolean }) => (
  <label class="checkbox">
    <input {...input} type="checkbox" />
    <span>{children}</span>
  </label>
);
