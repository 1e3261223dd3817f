import { useLayoutEffect, useRef } from "preact/hooks";

/** Binds single keys, which apply unless the user types into a field or a dialog is open. */
export function useKeys(actions: Record<string, () => void>) {
  const latest = useRef(actions);
  latest.current = actions;
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent) => {
      const action = latest.current[event.key];
      const typing = (event.target as Element).closest("input, textarea, select, dialog");
      if (!action || typing || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      action();
    };
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, []);
}

export const focusOn = (selector: string) => document.querySelector<HTMLElement>(selector)?.focus();
