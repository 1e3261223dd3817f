// The list of a combobox: the focus stays in the input, and the arrow keys move through the list.
import { useId, useLayoutEffect, useState } from "preact/hooks";

export interface Choice {
  label: string;
  note?: string;
  choose: () => void;
}

/** With first -1, no choice is active until the user moves to one, and Enter is left to the caller. */
export function useChoices(choices: Choice[], first: 0 | -1) {
  const id = useId();
  const [active, setActive] = useState<number>(first);
  useLayoutEffect(() => setActive(first), [choices.map((choice) => choice.label).join("\n")]);
  useLayoutEffect(() => {
    document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: "nearest" });
  }, [active]);

  const onKeyDown = (event: KeyboardEvent) => {
    const chosen = choices[active];
    if (event.key === "ArrowDown" && choices.length > 0) setActive((active + 1) % choices.length);
    else if (event.key === "ArrowUp" && choices.length > 0) setActive((active > 0 ? active : choices.length) - 1);
    else if (event.key === "Enter" && chosen) chosen.choose();
    else return;
    event.preventDefault();
  };
  const input = {
    role: "combobox",
    autocomplete: "off",
    spellcheck: false,
    "aria-autocomplete": "list",
    "aria-expanded": choices.length > 0,
    "aria-controls": id,
    "aria-activedescendant": choices[active] && `${id}-${active}`,
    onKeyDown,
  } as const;
  const list = (
    <div class="choices" id={id} role="listbox" aria-label="Suggestions" hidden={choices.length === 0}>
      {choices.map((choice, index) => (
        <div
          key={index}
          id={`${id}-${index}`}
          role="option"
          tabIndex={-1}
          aria-selected={index === active}
          onMouseDown={(event) => {
            event.preventDefault(); // or the input would lose the focus
            choice.choose();
          }}
        >
          <span>{choice.label}</span>
          <small>{choice.note}</small>
        </div>
      ))}
    </div>
  );
  return { input, list };
}
