import { get } from "../api/client";
import { search, targetOf } from "../api/search";
import { flatten } from "../lib/json";
import { levelFields } from "../records/Summary";

export interface Fields {
  /** Types by name. A text field with a .keyword sub-field counts as a keyword. */
  types: Map<string, string>;
  /** The text fields that have a .keyword sub-field. */
  withKeyword: Set<string>;
  /** Fields with a few short values that repeat. */
  facets: string[];
  level?: string;
}

/** Returns the name to aggregate a field by. */
export const exactField = (fields: Fields | undefined, name: string) =>
  fields?.withKeyword.has(name) ? `${name}.keyword` : name;

export const isNumeric = (type = "") => /^(long|integer|double|float|scaled_float|unsigned_long)$/.test(type);

const sampleSize = 40;
const defaultFacets = 4;

/** Takes the fields from the index, and judges by the newest records which make good facets. */
export async function loadFields(topic: string, signal: AbortSignal): Promise<Fields> {
  const [caps, sample] = await Promise.all([
    get<{ fields: Record<string, object> }>(`fields/${targetOf(topic)}?fields=*`, signal),
    search(topic, { size: sampleSize, sort: [{ _timestamp: "desc" }] }, signal).catch(() => undefined), // it may be too large
  ]);
  const types = new Map<string, string>();
  const withKeyword = new Set<string>();
  for (const [name, byType] of Object.entries(caps.fields)) {
    if (name !== "_key" && /^[_@]|\.keyword$/.test(name)) continue;
    if ("text" in byType && `${name}.keyword` in caps.fields) withKeyword.add(name);
    types.set(name, withKeyword.has(name) ? "keyword" : "text" in byType ? "text" : (Object.keys(byType)[0] ?? ""));
  }
  const values = new Map<string, string[]>();
  for (const hit of sample?.hits.hits ?? []) {
    for (const [name, value] of flatten(hit._source)) {
      if (types.get(name) === "keyword" && typeof value === "string")
        values.set(name, [...(values.get(name) ?? []), value]);
    }
  }
  const repeating = [...values]
    .filter(([, all]) => new Set(all).size <= Math.min(all.length / 2, 10) && all.every((value) => value.length <= 24))
    .map(([name]) => name);
  const level = levelFields.find((name) => repeating.includes(name));
  const facets = [...new Set(level ? [level, ...repeating] : repeating)].slice(0, defaultFacets);
  return { types, withKeyword, level, facets };
}
