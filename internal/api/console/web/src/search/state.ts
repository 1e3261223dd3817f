// A search as the URL has it, and the query that it stands for.
import { readingOf, type Snapshot } from "../api/search";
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
  /** Of a shared link: it leaves out the records that came later. */
  snapshot?: Snapshot;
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
  const snapshot = tryParse(params.get("snapshot") ?? "");
  return {
    topic,
    text: params.get("q") ?? "",
    filters: params.getAll("f").flatMap(decodeFilter),
    from: params.get("from") ?? "",
    to: params.get("to") ?? "",
    timeField: params.get("time") ?? eventTime,
    oldestFirst: params.get("order") === "oldest",
    snapshot: isObject(snapshot) ? (snapshot as Snapshot) : undefined,
  };
}

export function timeOf(text: string): number | undefined {
  const [, amount, unit] = text.match(/^-(\d+)([dhms])$/) ?? [];
  if (unit) return Date.now() - Number(amount) * units[unit as keyof typeof units];
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

/** As the bucket of a facet has it, whatever form the records use. */
const date = /^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z$/;

/** A string is compared as a whole, not by its words. */
const wholeField = (field: string, value: Scalar) =>
  typeof value === "string" && !date.test(value) && !["_key", "_index"].includes(field) ? `${field}.keyword` : field;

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

export async function queryOf({ text, filters, from, to, timeField }: Search): Promise<object> {
  const filter: object[] = selections(filters).map((values) => ({ bool: { should: values.map(termOf) } }));
  const { query } = await readingOf(text);
  if (query) filter.push(orKey(text, { query_string: { query, default_operator: "AND" } }));
  const [gte, lt] = [timeOf(from), timeOf(to)];
  if (gte !== undefined || lt !== undefined)
    filter.push({ range: { [timeField]: { gte, lt, format: "epoch_millis" } } });
  return { bool: { filter, must_not: filters.filter((f) => f.exclude).map(termOf) } };
}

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

/** The key that a search may be for: that of its filter, of _key:KEY, or its only word. */
export function keyOf({ text, filters }: Search): string | undefined {
  const [, word, phrase] = text.trim().match(/^(?:_key:)?(?:([^\s"\\]+)|"([^"\\]+)")$/) ?? [];
  const filter = filters.find((f) => f.field === "_key" && !f.exclude);
  return filter ? String(filter.value) : (word ?? phrase);
}
