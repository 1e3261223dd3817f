import { useState } from "preact/hooks";
import { get } from "../api/client";
import { count } from "../lib/format";
import { reloadAll, sleep, useTask } from "../lib/resource";
import { store } from "../lib/store";
import { Meter, Notice } from "../ui/basics";

/** The topic whose index the user has just changed. The nodes need a moment before they report that. */
export const changedIndex = store("");

interface Progress {
  offsets: number;
  rebuilding: number;
}

/** Shows how far a topic is indexed again, and searches again when that is done. */
export function Rebuilding({ topic, incomplete }: { topic: string; incomplete: boolean }) {
  const changed = changedIndex.use() === topic;
  const [progress, setProgress] = useState<Progress>();
  useTask(
    async (signal) => {
      let started = changed;
      setProgress(changed ? { offsets: 1, rebuilding: 1 } : undefined);
      while ((changed || incomplete) && !signal.aborted) {
        if (started) await sleep(1500, signal);
        const now = await get<Progress>(`index/${encodeURIComponent(topic)}`, signal).catch(() => undefined);
        if (signal.aborted) return;
        setProgress(now);
        if (!now?.rebuilding) break;
        started = true;
      }
      if (!started || signal.aborted) return;
      if (changed) changedIndex.set("");
      reloadAll();
    },
    [topic, changed, changed || incomplete],
  );
  if (!progress?.rebuilding) return null;
  const done = 1 - progress.rebuilding / progress.offsets;
  return (
    <Notice tone="accent">
      <span role="progressbar" aria-label="Indexing again" aria-valuenow={Math.floor(100 * done)}>
        <Meter part={done} />
      </span>{" "}
      Indexing the records again, the newest first
      {progress.offsets > 1 && `: ${count(progress.rebuilding)} of ${count(progress.offsets)} are left`}.
    </Notice>
  );
}
