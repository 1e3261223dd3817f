// A search as the URL has it, and the query that it stands for.
import type { Snapshot } from "../api/search";
import { units } from "../lib/format";
import { isObject, type Scalar, stringify, tryParse } from "../lib/json";

/** A value that the user has clicked. It is sent as a term query, so no character in it can change the query. */
export interface Filter {
  field: string;
  value: Scalar;
  exclude: boolean;
}

export interface Search {
  /** A name, a list or a pattern. */
  topic: string;
  text: string;
  filters: Filter[];
  /** Empty, a time in ms, or a time before now such as -15m. */
  from: string;
  to: string;
  oldestFirst: boolean;
  /** Of a shared link: it leaves out the records that came later. */
  snapshot?: Snapshot;
}

export const encodeFilter = ({ field, value, exclude }: Filter) => (exclude ? "-" : "") + stringify([field, value]);

function decodeFilter(text: string): Filter[] {
  const pair = tryParse(text.replace(/^-/, ""));
  const [field, value] = Array.isArray(pair) ? pair : [];
  const valid = typeof field === "string" && value != null && !Array.isArray(value) && !isObject(value);
  return valid ? [{ field, value, exclude: text.startsWith("-") }] : [];
}

export function searchOf(params: URLSearchParams, topic: string): Search {
  const snapshot = tryParse(params.get("snapshot") ?? "");
  return {
    topic,
    text: params.get("q") ?? "",
    filters: params.getAll("f").flatMap(decodeFilter),
    from: params.get("from") ?? "",
    to: params.get("to") ?? "",
    oldestFirst: params.get("order") === "oldest",
    snapshot: isObject(snapshot) ? (snapshot as Snapshot) : undefined,
  };
}

export function timeOf(text: string): number | undefined {
  const [, amount, unit] = text.match(/^-(\d+)([dhms])$/) ?? [];
  if (unit) return Date.now() - Number(amount) * units[unit as keyof typeof units];
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

const inPhrase = (text: string) => (text.replace(/\\./g, "").match(/"/g)?.length ?? 0) % 2 === 1;

/** Reports whether the text ends in a word that may be unfinished. Numbers, dates and excluded words count as whole. */
export const endsInPrefix = (text: string) =>
  !inPhrase(text) &&
  /(^|\s)\+?([\w.@-]+:)?\p{L}[\p{L}\p{N}_.-]*$/u.test(text) &&
  !/(^|[\s:])(AND|OR|NOT|TO|true|false)$|NOT\s+\S+$|\s-\S+$|^-\S+$|[[{][^\]}]*$/.test(text);

function withClosingParentheses(query: string): string {
  const bare = query.replace(/\\.|"(\\.|[^"\\])*"/g, "");
  return query + ")".repeat(Math.max(bare.split("(").length - bare.split(")").length, 0));
}

/** Makes a valid query of what the user has typed so far. */
function completed(text: string): string {
  if (inPhrase(text)) return /(^|[\s:])"$/.test(text) ? completed(text.slice(0, -1)) : `${text}"`;
  if (endsInPrefix(text)) return `${text.replace(/[.-]+$/, "")}*`;
  return text.replace(/((^|\s+)(AND|OR|NOT|[+-]|[+-]?[\w.@-]+:[<>=]*))+\s*$/, "").trim();
}

/** As the bucket of a facet has it, whatever form the records use. */
const date = /^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z$/;

/** A string is compared as a whole, not by its words. */
const wholeField = (field: string, value: Scalar) =>
  typeof value === "string" && !date.test(value) && !["_key", "_index"].includes(field) ? `${field}.keyword` : field;

/** A single word or phrase may be a pasted key, which the words of a query do not cover. */
function orKey(text: string, query: object): object {
  const [, word, phrase] = text.trim().match(/^(?:([^\s"\\]{1,200})|"([^"\\]{1,200})")$/) ?? [];
  const key = word ?? phrase;
  return key === undefined ? query : { bool: { should: [query, { term: { _key: key } }] } };
}

export function queryOf({ text, filters, from, to }: Search): object {
  const terms = (exclude: boolean) =>
    filters.filter((f) => f.exclude === exclude).map((f) => ({ term: { [wholeField(f.field, f.value)]: f.value } }));
  const filter: object[] = terms(false);
  const query = withClosingParentheses(completed(text));
  if (query) filter.push(orKey(text, { query_string: { query, default_operator: "AND" } }));
  const [gte, lt] = [timeOf(from), timeOf(to)];
  if (gte !== undefined || lt !== undefined) filter.push({ range: { _timestamp: { gte, lt } } });
  return { bool: { filter, must_not: terms(true) } };
}

/** The words to mark in the results. */
export const wordsOf = (text: string): string[] =>
  (
    text.replace(/(^|\s)(-|NOT\s+)\S+|[\w.@-]+:|\b(AND|OR|TO)\b/g, " ").match(/[\p{L}\p{N}][\p{L}\p{N}_.-]*/gu) ?? []
  ).slice(0, 20);
