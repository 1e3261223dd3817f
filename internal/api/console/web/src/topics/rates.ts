import { useMemo, useRef } from "preact/hooks";
import type { TopicLine } from "../api/types";
import { compact, unknown } from "../lib/format";

/** Returns the records a second of each topic, between the last two responses. */
export function useRates(topics: TopicLine[] | undefined): (topic: TopicLine) => string {
  const last = useRef({ at: 0, produced: new Map<string, number | null>() });
  return useMemo(() => {
    const before = last.current;
    const now = performance.now();
    last.current = { at: now, produced: new Map(topics?.map((topic) => [topic.name, topic.produced])) };
    return ({ name, produced }) => {
      const earlier = before.produced.get(name);
      if (earlier === undefined) return "…";
      return earlier === null || produced === null || produced < earlier
        ? unknown
        : `${compact(((produced - earlier) * 1000) / (now - before.at))}/s`;
    };
  }, [topics?.[0]]);
}
