// The total, the histogram and the facets: a second request, so that the rows never wait for it.

import { type Filtered, failuresOf, search, type Terms, type Timeline } from "../api/search";
import { units } from "../lib/format";
import type { Scalar } from "../lib/json";
import { sortedTime } from "../records/row";
import { exactField, type Fields } from "./fields";
import { queryOf, type Search, timeOf } from "./state";

export interface Bar {
  start: number;
  end: number;
  count: number;
  parts: Map<string, number>;
}

export interface Overview {
  total: number;
  bars: Bar[];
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

/** A range without a start is that of the matching records. One with only a fixed start ends at the last of them. */
async function boundsOf(asked: Search, body: object, signal: AbortSignal): Promise<[number, number] | undefined> {
  const [from, to] = [timeOf(asked.from), timeOf(asked.to)];
  if (from !== undefined && (to !== undefined || asked.from.startsWith("-")))
    return [from, Math.max((to ?? Date.now()) - 1, from)];
  const [first, last] = await Promise.all(
    ["asc", "desc"].map(async (order) => {
      const { hits } = await search(
        asked.topic,
        { ...body, size: 1, _source: false, sort: [{ [asked.timeField]: order }] },
        signal,
      );
      return sortedTime(hits.hits[0]?.sort);
    }),
  );
  return first !== undefined && last !== undefined && last >= first ? [from ?? first, last] : undefined;
}

export async function loadOverview(
  asked: Search,
  fields: Fields | undefined,
  facets: string[],
  by: string | undefined,
  signal: AbortSignal,
): Promise<Overview> {
  // A facet counts its values regardless of those that are selected in it, so that the user can select more.
  const selected = asked.filters.filter((f) => !f.exclude && facets.includes(f.field));
  const within = async (except: string | undefined, inner?: object) => ({
    filter: await queryOf({
      ...asked,
      text: "",
      from: "",
      to: "",
      filters: selected.filter((f) => f.field !== except),
    }),
    aggs: inner && { inner },
  });
  const aggs: Record<string, object> = { timeline: await within(undefined) };
  for (const [at, name] of facets.entries()) {
    const size = 5 + selected.filter((f) => f.field === name).length;
    aggs[at] = await within(name, { terms: { field: exactField(fields, name), size } });
  }
  const bounds = await boundsOf(asked, { query: await queryOf(asked), max_offset: asked.snapshot }, signal);
  const span = bounds ? bounds[1] - bounds[0] : 0;
  const step = steps.find((one) => span / one < maxBars && (one >= s || span > 0)) ?? Math.ceil(span / maxBars / d) * d;
  if (bounds) {
    const [min, max] = bounds.map((time) => Math.floor(time / step) * step) as typeof bounds;
    aggs.timeline = await within(undefined, {
      date_histogram: {
        field: asked.timeField,
        fixed_interval: `${step}ms`,
        min_doc_count: 0,
        extended_bounds: { min, max },
        hard_bounds: { min, max: max + step }, // excludes its end; a wrong timestamp must not add years of bars
      },
      aggs: by ? { by: { terms: { field: exactField(fields, by), size: 8 } } } : undefined,
    });
  }
  const query = await queryOf({ ...asked, filters: asked.filters.filter((f) => !selected.includes(f)) });
  const response = await search(asked.topic, { query, max_offset: asked.snapshot, size: 0, aggs }, signal);
  const timeline = response.aggregations?.timeline as Filtered<Timeline> | undefined;
  return {
    total: timeline?.doc_count ?? 0,
    bars: (timeline?.inner?.buckets ?? []).map((bucket) => ({
      start: Number(String(bucket.key)),
      end: Number(String(bucket.key)) + step,
      count: bucket.doc_count,
      parts: new Map(bucket.by?.buckets.map((part) => [String(bucketValue(part)), part.doc_count])),
    })),
    facets: new Map(facets.map((field, at) => [field, response.aggregations?.[at] as Filtered<Terms> | undefined])),
    failures: failuresOf(response),
    warnings: response._chronik.warnings ?? [],
  };
}
