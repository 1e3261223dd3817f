import { useLayoutEffect, useState } from "preact/hooks";
import { store } from "./store";

const changes = store(0);

/** Has every resource load again, after a change. */
export const reloadAll = () => changes.set(changes.get() + 1);
export const useReloads = changes.use;

/** Ends early when signal aborts. */
export const sleep = (ms: number, signal: AbortSignal) =>
  new Promise<void>((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    signal.addEventListener("abort", wake);
  });

/** Runs work until the component is removed or deps change. */
export function useTask(work: (signal: AbortSignal) => Promise<void>, deps: unknown[]) {
  useLayoutEffect(() => {
    const control = new AbortController();
    void work(control.signal);
    return () => control.abort();
  }, deps);
}

export interface Resource<T> {
  /** Stays while the next load runs and if it fails, so that the page does not flicker. */
  data?: T;
  error?: Error;
  /** Neither data nor error belong to the current deps yet. */
  loading: boolean;
}

interface Schedule {
  /** Loads again this many ms after each response, while the page is visible. */
  every?: number;
  delay?: number;
}

export function useResource<T>(
  load: (signal: AbortSignal) => Promise<T>,
  deps: unknown[],
  { every, delay }: Schedule = {},
): Resource<T> {
  const key = JSON.stringify(deps);
  const [state, setState] = useState<{ key?: string; data?: T; error?: Error }>({});
  useTask(
    async (signal) => {
      if (delay) await sleep(delay, signal);
      while (!signal.aborted) {
        const outcome = await load(signal).then(
          (data) => ({ data, error: undefined }),
          (error: Error) => ({ error }),
        );
        if (!signal.aborted) setState((old) => ({ ...old, ...outcome, key }));
        if (!every) return;
        do await sleep(every, signal);
        while (document.hidden && !signal.aborted);
      }
    },
    [key, every, useReloads()],
  );
  return { data: state.data, error: state.error, loading: state.key !== key };
}

/** The schedule of figures that change by themselves. */
export const live: Schedule = { every: 3000 };
