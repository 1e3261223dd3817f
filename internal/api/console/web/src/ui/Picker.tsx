import { useState } from "preact/hooks";
import { useResource } from "../lib/resource";
import { Failure } from "./basics";
import { type Choice, useChoices } from "./choices";
import { closeDialog, Dialog } from "./Dialog";

interface Props {
  title: string;
  placeholder: string;
  find: (text: string, signal: AbortSignal) => Promise<Choice[]>;
}

/** A dialog that narrows a list down as the user types. */
export function Picker({ title, placeholder, find }: Props) {
  const [text, setText] = useState("");
  const found = useResource((signal) => find(text.trim(), signal), [text]);
  const choices = (found.data ?? []).map((choice) => ({
    ...choice,
    choose() {
      closeDialog();
      choice.choose();
    },
  }));
  const { input, list } = useChoices(choices, 0);
  return (
    <Dialog title={title}>
      <div class="picker" aria-busy={found.loading}>
        <input
          {...input}
          aria-label={placeholder}
          placeholder={placeholder}
          onInput={(event) => setText(event.currentTarget.value)}
        />
        <Failure error={found.error} />
        {list}
        {found.data?.length === 0 && <p class="nothing">Nothing matches.</p>}
      </div>
    </Dialog>
  );
}
