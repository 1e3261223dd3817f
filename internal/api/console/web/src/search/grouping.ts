// The patterns of a search, and those among them that are new.
import type { Scalar } from "../lib/json";
import { extentOf } from "./extent";
import { find, type Snapshot } from "./snapshot";
import { type Filter, filterQuery, patternSuffix, queryOf } from "./state";

/** A bucket of categorize_text. */
interface Bucket {
  key: string;
  doc_count: number;
  /** The patterns that have taken some of the lines that this one matches. */
  except?: string[];
  first: { value: Scalar | null };
  trend?: { buckets: { key: Scalar; doc_count: number }[] };
}

interface Categories {
  buckets: Bucket[];
  sum_other_doc_count: number;
  doc_count_error_upper_bound: number;
}

export interface Pattern extends Pick<Bucket, "key" | "except"> {
  records: number;
  trend: number[];
  first?: number;
  /** It is new, but like earlier messages. */
  variant?: boolean;
}

interface Grouped {
  patterns: Pattern[];
  /** The records of the patterns that are not listed. */
  others: number;
  /** The records that lack the field. */
  without: number;
  failures: string[];
}

const maxPatterns = 500;
/** Each costs a search of the earlier records. */
const maxVariants = 100;
const trendSteps = 24;
const tooMany = "There are too many different messages, so rare ones are not counted. Narrow the search.";

/** Returns the filters that find the records of a pattern. */
export const filtersOf = ({ key, except = [] }: Pattern, field: string): Filter[] =>
  [key, ...except].map((value, at) => ({ field: field + patternSuffix, value, exclude: at > 0 }));

const firstOf = ({ first }: Bucket) => (first.value === null ? undefined : Number(String(first.value)));

async function categorize(of: Snapshot, options: object, aggs: object, signal: AbortSignal) {
  const first = { min: { field: of.timeField } };
  const patterns = { categorize_text: { size: maxPatterns, ...options }, aggs: { first, ...aggs } };
  const body = { query: queryOf(of), size: 0, track_total_hits: true, timeout: "30s", aggs: { patterns } };
  const { response, failures } = await find(of, body, signal);
  const found = response.aggregations?.patterns as Categories | undefined;
  const { buckets = [], sum_other_doc_count: others = 0 } = found ?? {};
  const grouped = buckets.reduce((sum, bucket) => sum + bucket.doc_count, others);
  return {
    buckets,
    others,
    without: (response.hits.total?.value ?? 0) - grouped,
    failures: found?.doc_count_error_upper_bound ? [...failures, tooMany] : failures,
  };
}

/** Lists the most frequent patterns first. order decides which are left out if there are too many. */
export async function patternsOf(of: Snapshot, field: string, signal: AbortSignal, order?: object): Promise<Grouped> {
  const { timeField, start, end, now } = of;
  const extent = start === undefined ? await extentOf(of, signal) : { first: start, last: end ?? now };
  const { first: min = now, last: max = now } = extent ?? {};
  const step = Math.max(Math.ceil((max + 1 - min) / trendSteps), 1);
  const histogram = { field: timeField, fixed_interval: `${step}ms`, offset: `+${((min % step) + step) % step}ms` };
  const trend = { date_histogram: { ...histogram, min_doc_count: 1 } };
  const { buckets, ...rest } = await categorize(of, { field, order }, { trend }, signal);
  const patterns = buckets.map((bucket): Pattern => {
    const steps = new Array<number>(trendSteps).fill(0);
    for (const part of bucket.trend?.buckets ?? []) {
      const at = Math.round((Number(String(part.key)) - min) / step);
      if (at >= 0 && at < trendSteps) steps[at] = part.doc_count;
    }
    return { key: bucket.key, except: bucket.except, records: bucket.doc_count, trend: steps, first: firstOf(bucket) };
  });
  return { patterns: patterns.sort((a, b) => b.records - a.records), ...rest };
}

/**
 * Lists the patterns of the time range that no earlier record has. Grouping the earlier records too settles that for most. The
 * others have joined a wider pattern there, so their own records are looked up.
 */
export async function newPatterns(of: Snapshot, field: string, signal: AbortSignal): Promise<Grouped> {
  const order = { first: "desc" };
  const [range, all] = await Promise.all([
    patternsOf(of, field, signal, order),
    categorize({ ...of, start: undefined }, { field, order }, {}, signal),
  ]);
  const firsts = new Map(all.buckets.map((bucket) => [bucket.key, firstOf(bucket)]));
  const fresh = range.patterns.filter((p) => (firsts.get(p.key) ?? -Infinity) >= (of.start ?? 0));
  const joined = range.patterns.filter((p) => !firsts.has(p.key));
  const variants = await neverBefore(of, field, joined.slice(-maxVariants), signal);
  const unchecked = joined.length > maxVariants ? [tooMany] : [];
  return {
    ...range,
    patterns: [...fresh, ...variants.patterns.map((p) => ({ ...p, variant: true }))],
    failures: [...new Set([...range.failures, ...all.failures, ...variants.failures, ...unchecked])],
  };
}

async function neverBefore(of: Snapshot, field: string, patterns: Pattern[], signal: AbortSignal) {
  if (patterns.length === 0) return { patterns, failures: [] };
  const query = queryOf({ ...of, start: undefined, end: of.start });
  const earlier = { filters: { filters: patterns.map((p) => filterQuery(filtersOf(p, field))) } };
  const { response, failures } = await find(of, { query, size: 0, timeout: "30s", aggs: { earlier } }, signal);
  const found = response.aggregations?.earlier as { buckets: { doc_count: number }[] } | undefined;
  return { patterns: patterns.filter((_, at) => !found?.buckets[at]?.doc_count), failures };
}
