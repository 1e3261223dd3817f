// The period that the matches of a search lie in. One line from a device without a clock must not stretch it to 1970.
import type { Timeline } from "../api/search";
import { units } from "../lib/format";
import { sortedTime } from "../records/row";
import { find, type Snapshot } from "./snapshot";
import { queryOf } from "./state";

interface Extent {
  first: number;
  last: number;
}

const year = 365 * units.d;
const slices = 30;

/** Over more than a year, it leaves out the few matches beyond a long gap. */
export async function extentOf(snapshot: Snapshot, signal: AbortSignal): Promise<Extent | undefined> {
  let extent = await firstAndLast(snapshot, signal);
  for (let round = 0; round < 3 && extent && extent.last - extent.first > year; round++) {
    const busiest = await busiestPart({ ...snapshot, start: extent.first, end: extent.last + 1 }, extent, signal);
    if (!busiest) break;
    extent = await firstAndLast({ ...snapshot, ...busiest }, signal);
  }
  return extent;
}

async function firstAndLast(snapshot: Snapshot, signal: AbortSignal): Promise<Extent | undefined> {
  const [first, last] = await Promise.all(
    ["asc", "desc"].map(async (order) => {
      const body = { query: queryOf(snapshot), size: 1, _source: false, sort: [{ [snapshot.timeField]: order }] };
      const { hits, _chronik } = (await find(snapshot, body, signal)).response;
      return sortedTime(hits.hits[0]?.sort ?? _chronik.search_after);
    }),
  );
  return first !== undefined && last !== undefined && last >= first ? { first, last } : undefined;
}

/** Splits an extent wherever a third of it is empty. It returns the part with most of the matches, if there are several. */
async function busiestPart(snapshot: Snapshot, { first, last }: Extent, signal: AbortSignal) {
  const step = Math.ceil((last - first) / slices);
  const date_histogram = { field: snapshot.timeField, fixed_interval: `${step}ms`, min_doc_count: 1 };
  const body = { query: queryOf(snapshot), size: 0, aggs: { coarse: { date_histogram } } };
  const coarse = (await find(snapshot, body, signal)).response.aggregations?.coarse as Timeline | undefined;
  const parts: { start: number; end: number; count: number }[] = [];
  for (const { key, doc_count } of coarse?.buckets ?? []) {
    const [start, part] = [Number(String(key)), parts.at(-1)];
    if (part && start - part.end < (step * slices) / 3)
      Object.assign(part, { end: start + step, count: part.count + doc_count });
    else parts.push({ start, end: start + step, count: doc_count });
  }
  const total = parts.reduce((sum, part) => sum + part.count, 0);
  const busiest = parts.find((part) => part.count > total / 2 && part.count < total);
  return busiest && { start: Math.max(busiest.start, first), end: Math.min(busiest.end, last + 1) };
}
