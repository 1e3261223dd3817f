// The time range that the search screen begins with. Counting takes longer with each record, so a large topic opens on
// its newest records.
import { useState } from "preact/hooks";
import { search } from "../api/search";
import { units } from "../lib/format";
import { useTask } from "../lib/resource";
import { replaceParams } from "../lib/router";
import { sortedTime } from "../records/row";
import { queryOf, resolve, type Search, timeOf } from "./state";

/** Two cores search this many records for a substring in about half a second. */
export const manyRecords = 5_000_000;

const windows = ["-7d", "-1d", "-6h", "-1h", "-15m", "-5m"];

/** Returns the start of the longest range that has at most manyRecords, which is empty for all time. */
async function firstRange(asked: Search, signal: AbortSignal): Promise<string> {
  const fits = async (from: string) => {
    const body = { query: queryOf(await resolve({ ...asked, from })), size: 0, track_total_hits: manyRecords + 1 };
    const response = await search(asked.topic, body, signal);
    return !response.timed_out && (response.hits.total?.value ?? 0) <= manyRecords;
  };
  if (await fits("")) return "";
  // A record with a wrong time in the future must not hide the others.
  const past = queryOf(await resolve({ ...asked, to: String(Date.now()) }));
  const body = { query: past, size: 1, _source: false, sort: [{ [asked.timeField]: "desc" }] };
  const newest = sortedTime((await search(asked.topic, body, signal)).hits.hits[0]?.sort);
  const idle = newest === undefined ? 0 : Date.now() - newest;
  let from = "";
  for (const window of windows) {
    from = idle < 5 * units.m ? window : String(Math.max((timeOf(window) ?? 0) - idle, 0));
    if (await fits(from)) break;
  }
  return from;
}

let lastChosen = "";

/** Returns the start of a range if the user has set it. One that the console has chosen suits only its own topic. */
export const usersStart = (from: string) => (from === lastChosen ? "" : from);

/**
 * Puts that range into the URL, unless the URL already asks for something. It returns the start that it chose, which is
 * empty if it chose none, and undefined until it has decided.
 */
export function useFirstRange(asked: Search): string | undefined {
  const open = !asked.text && !asked.from && !asked.to && !asked.pinned && asked.filters.length === 0;
  const [chosen, setChosen] = useState(open ? undefined : "");
  useTask(async (signal) => {
    if (!open) return;
    const from = await firstRange(asked, signal).catch(() => ""); // the search itself shows the error
    if (signal.aborted) return;
    const now = new URLSearchParams(location.search);
    if (from && !now.has("from") && !now.has("to")) replaceParams({ from });
    lastChosen = from;
    setChosen(from);
  }, []);
  return chosen;
}
