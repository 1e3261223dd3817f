import { useLayoutEffect, useState } from "preact/hooks";

/** A value outside the component tree. A component that calls use() renders again when it changes. */
export function store<T>(value: T) {
  const listeners = new Set<(value: T) => void>();
  return {
    get: () => value,
    set(next: T) {
      value = next;
      for (const listener of listeners) listener(next);
    },
    use(): T {
      const [, render] = useState(value);
      useLayoutEffect(() => {
        listeners.add(render);
        render(value);
        return () => void listeners.delete(render);
      }, []);
      return value;
    },
  };
}
