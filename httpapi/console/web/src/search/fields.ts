import { get } from "../api/client";
import { search } from "../api/search";
import { flatten } from "../lib/json";
import { levelFields } from "../records/Summary";

export interface Fields {
  /** Types by name. */
  types: Map<string, string>;
  /** Fields with a few short values that repeat. */
  facets: string[];
  level?: string;
}

const sampleSize = 40;
const defaultFacets = 4;

/** Takes the fields from the index, and judges by the newest records which make good facets. */
export async function loadFields(topic: string, signal: AbortSignal): Promise<Fields> {
  const [caps, sample] = await Promise.all([
    get<{ fields: Record<string, object> }>(`fields/${encodeURIComponent(topic)}?fields=*`, signal),
    search(topic, { size: sampleSize, sort: [{ _timestamp: "desc" }] }, signal).catch(() => undefined), // it may be too large
  ]);
  const types = new Map<string, string>();
  for (const [name, byType] of Object.entries(caps.fields)) {
    if (!/^[_@]|\.keyword$/.test(name)) types.set(name, "text" in byType ? "text" : (Object.keys(byType)[0] ?? ""));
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
  return { types, level, facets: [...new Set(level ? [level, ...repeating] : repeating)].slice(0, defaultFacets) };
}
