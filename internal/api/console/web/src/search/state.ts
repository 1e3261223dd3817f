// A search as the URL has it, and the query that it stands for.
import { type Reading, readingOf } from "../api/search";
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
  /** The field that from and to apply to, and that orders the records. */
  timeField: string;
  oldestFirst: boolean;
  /** Replaced and deleted versions of documents are found too. */
  history: boolean;
  /** Of a copied link, which leaves out the records that came later. See snapshot.ts. */
  pinned?: { offsets: string; now?: number };
}

/** A search whose meaning no longer depends on the clock. */
export interface Resolved extends Search {
  reading: Reading;
  now: number;
  start?: number;
  end?: number;
}

/** The time of the event. For a record without this field, it is the record's timestamp. */
export const eventTime = "@timestamp";

export const encodeFilter = ({ field, value, exclude }: Filter) => (exclude ? "-" : "") + stringify([field, value]);

function decodeFilter(text: string): Filter[] {
  const pair = tryParse(text.replace(/^-/, ""));
  const [field, value] = Array.isArray(pair) ? pair : [];
  const valid = typeof field === "string" && value != null && !Array.isArray(value) && !isObject(value);
  return valid ? [{ field, value, exclude: text.startsWith("-") }] : [];
}

export function searchOf(params: URLSearchParams, topic: string): Search {
  const offsets = params.get("snapshot");
  return {
    topic,
    text: params.get("q") ?? "",
    filters: params.getAll("f").flatMap(decodeFilter),
    from: params.get("from") ?? "",
    to: params.get("to") ?? "",
    timeField: params.get("time") ?? eventTime,
    oldestFirst: params.get("order") === "oldest",
    history: params.has("history"),
    pinned: offsets ? { offsets, now: timeOf(params.get("now") ?? "") } : undefined,
  };
}

export const isRelative = (time: string) => /^-\d+(ms|[dhms])$/.test(time);

export function timeOf(text: string, now = Date.now()): number | undefined {
  if (!isRelative(text)) return /^-?\d+$/.test(text) ? Number(text) : undefined;
  const unit = text.replace(/^-\d+/, "") as keyof typeof units | "ms";
  return now + Number.parseInt(text, 10) * (unit === "ms" ? 1 : units[unit]);
}

export async function resolve(search: Search): Promise<Resolved> {
  const now = search.pinned?.now ?? Date.now();
  const [start, end] = [timeOf(search.from, now), timeOf(search.to, now)];
  return { ...search, reading: await readingOf(search.text), now, start, end };
}

/** As the bucket of a facet has it, whatever form the records use. */
const date = /^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z$/;

/** After the name of a field, it asks for the records of a pattern. */
export const patternSuffix = "._pattern";

/** A string is compared as a whole, not by its words. */
export const wholeField = (field: string, value: Scalar) =>
  typeof value === "string" &&
  !date.test(value) &&
  !["_key", "_index"].includes(field) &&
  !field.endsWith(patternSuffix)
    ? `${field}.keyword`
    : field;

/** A single word or phrase may be a pasted key, which the words of a query do not cover. */
function pastedKey(text: string): string | undefined {
  const [, word, phrase] = text.trim().match(/^(?:([^\s"\\]{1,200})|"([^"\\]{1,200})")$/) ?? [];
  return word ?? phrase;
}

function orKey(text: string, query: object): object {
  const key = pastedKey(text);
  return key === undefined ? query : { bool: { should: [query, { term: { _key: key } }] } };
}

const termOf = ({ field, value }: Filter) => ({ term: { [wholeField(field, value)]: value } });

/** The values that a user has selected, by field. A record needs one value of each field. */
function selections(filters: Filter[]): Filter[][] {
  const selected = filters.filter((f) => !f.exclude);
  return [...new Set(selected.map((f) => f.field))].map((field) => selected.filter((f) => f.field === field));
}

export function filterQuery(filters: Filter[], others: object[] = []): object {
  const selected = selections(filters).map((values) => ({ bool: { should: values.map(termOf) } }));
  return { bool: { filter: [...selected, ...others], must_not: filters.filter((f) => f.exclude).map(termOf) } };
}

export function queryOf({ text, reading: { query }, filters, start, end, timeField }: Resolved): object {
  const others: object[] = query ? [orKey(text, { query_string: { query, default_operator: "AND" } })] : [];
  if (start !== undefined || end !== undefined)
    others.push({ range: { [timeField]: { gte: start, lt: end, format: "epoch_millis" } } });
  return filterQuery(filters, others);
}

/** The options of a search that every request for its records needs. */
export const optionsOf = ({ history }: Search) => (history ? { history } : {});

/** A line break gets its code, because the input field of a query would drop it. */
const escaped = (text: string, special: RegExp) =>
  text.replace(special, (c) => ({ "\n": "\\u000a", "\r": "\\u000d" })[c] ?? `\\${c}`);

/**
 * The text and the filters as one query string that finds what `queryOf` finds. FIELD:VALUE is not taken for a key: if it
 * is one, the saved search warns of the unknown field.
 */
export async function queryStringOf({ text, filters }: Search): Promise<string> {
  const clause = ({ field, value }: Filter) =>
    `${escaped(wholeField(field, value), /[^\p{L}\p{N}_.@]/gu)}:"${escaped(String(value), /["\\\r\n]/g)}"`;
  const clauses = [
    ...selections(filters).map((values) =>
      values.length > 1 ? `(${values.map(clause).join(" OR ")})` : values.map(clause).join(),
    ),
    ...filters.filter((f) => f.exclude).map((f) => `NOT ${clause(f)}`),
  ];
  const [query, key] = [(await readingOf(text)).query, pastedKey(text)];
  const typed = query && key !== undefined && !/^[^"]*:/.test(text) ? `(${query}) OR _key:"${key}"` : query;
  return [typed && (clauses.length > 0 ? `(${typed})` : typed), ...clauses].filter(Boolean).join(" AND ");
}

/**
 * Returns what to put into the search field for a query string. It undoes the key that `queryStringOf` adds, which would
 * change the meaning of any further word. A space at the end completes the last word, so that it is not a prefix.
 */
export function typedFor(query: string): string {
  const [, words, key] = query.match(/^\((.+)\) OR _key:"([^"\\]+)"$/) ?? [];
  if (key === undefined) return query && `${query} `;
  if (words === `${key}*`) return key;
  return words === key || words === `"${key}"` ? `${words} ` : `(${query}) `;
}

/** The key that a search may be for: that of its filter, of _key:KEY, or its only word. */
export function keyOf({ text, filters }: Search): string | undefined {
  const [, word, phrase] = text.trim().match(/^(?:_key:)?(?:([^\s"\\]+)|"([^"\\]+)")$/) ?? [];
  const filter = filters.find((f) => f.field === "_key" && !f.exclude);
  return filter ? String(filter.value) : (word ?? phrase);
}
