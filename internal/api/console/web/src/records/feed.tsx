// A list of records that grows at its end by pages, and at its top by a tail. Searches and scans share it.
import { useRef, useState } from "preact/hooks";
import { count, plural } from "../lib/format";
import { useKeys } from "../lib/keys";
import { reloadAll, sleep, useReloads, useTask } from "../lib/resource";
import { isReturning } from "../lib/router";
import { Button, Notice } from "../ui/basics";
import { idOf, maxRows, type Row } from "./row";

export interface Batch {
  rows: Row[];
  /** Why records may be missing. */
  failures: string[];
}

/** lost has those of the failures that a later round of the tail will not make up for. */
type Fetched = Batch & { lost: string[] };

/** Keeps its own position. A call that throws has not moved it. */
export interface Source {
  page(signal: AbortSignal): Promise<Fetched & { more: boolean }>;
  /** Returns what has arrived since the first page or the last call, newest first. */
  news(signal: AbortSignal): Promise<Fetched & { skipped: number }>;
}

/** A source throws this if its position is in a topic that no longer exists. */
export class Replaced extends Error {
  constructor() {
    super("The topic was deleted and created again");
  }
}

export interface Feed<S> extends Batch {
  /** Where the rows came from: while the next search loads, that of the last one. */
  source?: S;
  more: boolean;
  skipped: number;
  /** The failures of the first page, or of the tail's last round. */
  behind?: string[];
  error?: Error;
  /** The tail has pushed rows out, so the next page would leave a gap. */
  trimmed?: boolean;
}

const tailPause = 1000;
/** A tail takes this many records in each round, and counts the others. */
export const tailRows = 200;

const union = (a: string[], b: string[]) => [...new Set([...a, ...b])].slice(0, 1000);

/** The last lists, with all their pages, so that Back returns to the same rows. */
const recent = new Map<string, Feed<Source>>();

function remember(key: string, feed: Feed<Source>) {
  recent.delete(key);
  recent.set(key, feed);
  for (const old of [...recent.keys()].slice(0, -5)) recent.delete(old);
}

/** open is called again when key changes. Stopping the tail keeps its rows. */
export function useFeed<S extends Source>(open: () => S, key: string, tailing: boolean) {
  const [feed, setFeed] = useState<Feed<S> & { key?: string }>({ rows: [], failures: [], more: false, skipped: 0 });
  const [paging, setPaging] = useState(false);
  const life = useRef(AbortSignal.abort());
  const failed = (signal: AbortSignal, error: unknown) => {
    if (!signal.aborted) setFeed((old) => ({ ...old, key, error: error as Error }));
  };
  const current = useRef<S | undefined>(undefined);

  useTask(
    async (signal) => {
      life.current = signal;
      const before = isReturning() && (recent.get(location.pathname + key) as Feed<S> | undefined);
      if (before) {
        current.current = before.source;
        return setFeed({ ...before, key });
      }
      try {
        const source = open();
        current.current = source;
        const page = await source.page(signal);
        if (!signal.aborted) setFeed({ ...page, failures: page.lost, behind: page.failures, source, key, skipped: 0 });
      } catch (error) {
        failed(signal, error);
      }
    },
    [key, useReloads()],
  );

  const source = feed.source === current.current ? feed.source : undefined;
  if (source && feed.key === key && !feed.error) remember(location.pathname + key, feed);
  useTask(
    async (signal) => {
      while (tailing && source && !signal.aborted) {
        try {
          const news = await source.news(life.current); // not signal: a round that has moved the position must arrive
          setFeed((old) => {
            if (old.source !== source) return old;
            const known = new Set(old.rows.map(idOf));
            const rows = [...news.rows.filter((row) => !known.has(idOf(row))), ...old.rows];
            const trimmed = old.trimmed || rows.length > maxRows;
            const failures = union(news.lost, old.failures);
            return {
              ...old,
              rows: rows.slice(0, maxRows),
              trimmed,
              failures,
              behind: news.failures,
              skipped: old.skipped + news.skipped,
              error: undefined,
            };
          });
        } catch (error) {
          if (error instanceof Replaced) reloadAll();
          else failed(signal, error);
        }
        await sleep(tailPause, signal);
      }
    },
    [source, tailing],
  );

  const loadMore = async () => {
    if (!source || paging) return;
    const signal = life.current;
    setPaging(true);
    try {
      const page = await source.page(signal);
      if (signal.aborted) return;
      setFeed((old) => ({
        ...old,
        more: page.more,
        rows: [...old.rows, ...page.rows],
        failures: union(old.failures, page.failures),
        error: undefined,
      }));
    } catch (error) {
      failed(signal, error);
    } finally {
      setPaging(false);
    }
  };
  const failures = union(feed.behind ?? [], feed.failures);
  return { ...feed, failures, loading: feed.key !== key, paging, loadMore };
}

export const removedSince = (left: number, counted: number) =>
  `Only ${count(left)} of the ${count(counted)} records that were counted are left. The others have been deleted since, for example by retention or compaction, or the parsing rules have changed.`;

export const Incomplete = ({ failures }: { failures: string[] }) =>
  failures.length > 0 ? (
    <Notice tone="warn">
      <b>These results are incomplete.</b>
      <ul>
        {failures.slice(0, 4).map((failure) => (
          <li key={failure}>{failure}</li>
        ))}
        {failures.length > 4 && <li>and {count(failures.length - 4)} more</li>}
      </ul>
    </Notice>
  ) : null;

export const Skipped = ({ records }: { records: number }) =>
  records > 0 ? (
    <Notice tone="warn">
      The tail shows up to {tailRows} records a second, and has skipped {plural(records, "record")}.
    </Notice>
  ) : null;

export function More({ feed, label }: { feed: ReturnType<typeof useFeed>; label: string }) {
  if (!feed.more && !feed.trimmed) return null;
  return (
    <div class="card-foot center">
      {feed.trimmed || feed.rows.length >= maxRows ? (
        <span class="muted">The list holds {count(maxRows)} records. Narrow it down to see others.</span>
      ) : (
        <Button onClick={feed.loadMore}>{feed.paging ? "Loading…" : label}</Button>
      )}
    </div>
  );
}

export function TailButton({ tailing, toggle }: { tailing: boolean; toggle: () => void }) {
  useKeys({ t: toggle });
  return (
    <Button icon={tailing ? "pause" : "play"} pressed={tailing} onClick={toggle}>
      Live tail
    </Button>
  );
}
