// The total, the histogram and the facets: a second request, so that the rows never wait for it.

import type { Filtered, Terms, Timeline } from "../api/search";
import { plural, units } from "../lib/format";
import type { Scalar } from "../lib/json";
import { exactField, type Fields } from "./fields";
import { useResource } from "../lib/resource";
import type { Hits } from "./hits";
import { find, type Snapshot } from "./snapshot";
import { filterQuery, isRelative, queryOf } from "./state";
import { extentOf } from "./extent";

export interface Bar {
  start: number;
  end: number;
  count: number;
  parts: Map<string, number>;
}

export interface Overview {
  /** That of the snapshot. */
  tailed: number;
  total: number;
  bars: Bar[];
  /** Says how many of the matches are in no bar, and why. */
  unplotted?: string;
  facets: Map<string, Filtered<Terms> | undefined>;
  failures: string[];
  warnings: string[];
}

const { s, m, h, d } = units;
const steps = [
  1,
  10,
  100,
  s,
  2 * s,
  5 * s,
  10 * s,
  30 * s,
  m,
  2 * m,
  5 * m,
  10 * m,
  30 * m,
  h,
  3 * h,
  6 * h,
  12 * h,
  d,
];
const maxBars = 120;

/** The value of a bucket as a record has it: a boolean's key is 0 or 1, and a date's is a number. */
export function bucketValue({ key, key_as_string }: Terms["buckets"][number]): Scalar {
  return key_as_string === "true" || key_as_string === "false" ? key_as_string === "true" : (key_as_string ?? key);
}

/** The times that the bars cover, and why a match may lie outside them. */
async function boundsOf(snapshot: Snapshot, signal: AbortSignal) {
  const { start, end, now, from } = snapshot;
  if (start !== undefined && (end !== undefined || isRelative(from)))
    return { first: start, last: Math.max((end ?? now) - 1, start), outside: "in the future" };
  const extent = await extentOf(snapshot, signal);
  return extent && { ...extent, first: start ?? extent.first, outside: "missing, or far from the others" };
}

function histogramOf(field: string, first: number, last: number) {
  const span = last - first;
  const step = steps.find((one) => span / one < maxBars && (one >= s || span > 0)) ?? Math.ceil(span / maxBars / d) * d;
  const [min, max] = [Math.floor(first / step) * step, Math.floor(last / step) * step];
  // A sender's clock may be a little ahead, but a wrong timestamp must not add years of bars.
  const hard_bounds = { min, max: max + (maxBars / 10) * step };
  return {
    step,
    request: { field, fixed_interval: `${step}ms`, min_doc_count: 0, extended_bounds: { min, max }, hard_bounds },
  };
}

/** Follows the snapshot of hits. While a tail moves that, it counts every few seconds instead of after each round. */
export function useOverview(
  hits: Hits | undefined,
  tailing: boolean,
  fields: Fields | undefined,
  facets: string[],
  by?: string,
) {
  const aggregated = [...facets, by].map((name) => name && exactField(fields, name));
  return useResource(
    async (signal) => hits?.snapshot && load(hits.snapshot, fields, facets, by, signal),
    [hits?.id, tailing || hits?.snapshot?.now, aggregated],
    // The delay saves a count of all records for each letter that a user types.
    { delay: 100, every: tailing ? 3000 : undefined },
  );
}

async function load(
  snapshot: Snapshot,
  fields: Fields | undefined,
  facets: string[],
  by: string | undefined,
  signal: AbortSignal,
): Promise<Overview> {
  // A facet counts its values regardless of those that are selected in it, so that the user can select more.
  const selected = snapshot.filters.filter((f) => !f.exclude && facets.includes(f.field));
  const within = (except: string | undefined, inner?: object) => ({
    filter: filterQuery(selected.filter((f) => f.field !== except)),
    aggs: inner && { inner },
  });
  const bounds = await boundsOf(snapshot, signal);
  const { step = 0, request } = bounds ? histogramOf(snapshot.timeField, bounds.first, bounds.last) : {};
  const parts = by ? { by: { terms: { field: exactField(fields, by), size: 8 } } } : undefined;
  const aggs: Record<string, object> = {
    timeline: within(undefined, request && { date_histogram: request, aggs: parts }),
  };
  for (const [at, name] of facets.entries()) {
    const size = 5 + selected.filter((f) => f.field === name).length;
    aggs[at] = within(name, { terms: { field: exactField(fields, name), size } });
  }
  const query = queryOf({ ...snapshot, filters: snapshot.filters.filter((f) => !selected.includes(f)) });
  const { response, failures } = await find(snapshot, { query, size: 0, aggs }, signal);
  const timeline = response.aggregations?.timeline as Filtered<Timeline> | undefined;
  const total = timeline?.doc_count ?? 0;
  const bars = (timeline?.inner?.buckets ?? []).map((bucket) => ({
    start: Number(String(bucket.key)),
    end: Number(String(bucket.key)) + step,
    count: bucket.doc_count,
    parts: new Map(bucket.by?.buckets.map((part) => [String(bucketValue(part)), part.doc_count])),
  }));
  const rest = bars.reduce((left, bar) => left - bar.count, total);
  return {
    tailed: snapshot.tailed,
    total,
    bars,
    unplotted:
      rest > 0
        ? `The histogram leaves out ${plural(rest, "record")} whose time is ${bounds?.outside ?? "missing"}.`
        : undefined,
    facets: new Map(facets.map((field, at) => [field, response.aggregations?.[at] as Filtered<Terms> | undefined])),
    failures,
    warnings: response._chronik.warnings ?? [],
  };
}
