// The parts of Elasticsearch's search API that the console uses.
import type { JsonObject, Scalar } from "../lib/json";
import { call } from "./client";

/** What a source holds in its field value or value_base64, if the record's value is not a JSON object. */
export type Wrapped = "text" | "binary" | "json" | "tombstone";

export interface Hit {
  _index: string;
  _source: JsonObject;
  fields: {
    _partition: [number];
    _offset: [number];
    _timestamp?: [Scalar];
    _key?: [string];
    _wrapped?: [Wrapped];
    _undecoded?: [string];
    _headers?: { name: string; value: string | null }[];
  };
  sort: Scalar[];
}

export interface Terms {
  buckets: { key: Scalar; key_as_string?: string; doc_count: number }[];
  sum_other_doc_count: number;
  doc_count_error_upper_bound: number;
}

export interface Timeline {
  buckets: { key: number; doc_count: number; by?: Terms }[];
  interval?: string;
}

/** The result of a filter aggregation with one inside it. */
export interface Filtered<T> {
  doc_count: number;
  inner?: T;
}

export interface SearchResponse {
  took: number;
  timed_out: boolean;
  _shards: { failures?: { index: string; shard: number; reason: { reason: string } }[] };
  hits: { total?: { value: number }; hits: Hit[] };
  aggregations?: Record<string, Filtered<Terms | Timeline>>;
  _chronik: {
    /** How far each partition was searched, by topic and partition. */
    snapshot: Record<string, Record<string, number>>;
    /** A topic has documents that can be replaced. */
    versioned?: boolean;
    topic_ids?: Record<string, string>;
    rule_ids?: Record<string, string>;
    /** Hits that the page lacks because their records are gone, and where the next page then begins. */
    removed?: number;
    search_after?: Scalar[];
    unknown_fields?: string[];
    reading?: string;
    warnings?: string[];
    partitions: { lag: number }[];
  };
}

/** Quotes a name that the API would take for many topics. */
export const targetOf = (topics: string) =>
  encodeURIComponent(/^(_all|-[\w.-]*)$/.test(topics) ? `"${topics}"` : topics);

/** The console says when a result is incomplete, so it accepts one that has run out of time. now is for the query's dates. */
export const search = (topics: string, body: object, signal?: AbortSignal, now?: number) =>
  call<SearchResponse>("POST", `search/${targetOf(topics)}?allow_partial_search_results=true`, {
    body,
    signal,
    exact: true,
    headers: now === undefined ? undefined : { "Chronik-Now": String(now) },
  });

/** How the server understands what a user has typed. */
export interface Reading {
  /** A valid query string with that meaning. */
  query: string;
  notices: string[];
  /** To mark in the results. */
  words: string[];
  /** The last word was taken for the start of a word. */
  prefix: boolean;
}

/** A change of the filters or the time range needs no new request. */
let lastRead: { text: string; reading: Promise<Reading> } | undefined;

/** A text that ends in a space is complete. Otherwise the user is still typing. */
export async function readingOf(text: string): Promise<Reading> {
  if (text.trim() === "") return { query: "", notices: [], words: [], prefix: false };
  if (lastRead?.text !== text)
    lastRead = { text, reading: call<Reading>("POST", "query", { body: { text, typing: true } }) };
  try {
    return await lastRead.reading;
  } catch (error) {
    lastRead = undefined;
    throw error;
  }
}

/** Says why a response may lack records. */
export function failuresOf(response: SearchResponse): string[] {
  const failures = (response._shards.failures ?? []).map((f) => `${f.index}, partition ${f.shard}: ${f.reason.reason}`);
  return response.timed_out && failures.length === 0 ? ["The search timed out."] : failures;
}
