import { useState } from "preact/hooks";
import type { Filtered, Terms } from "../api/search";
import { clip, compact } from "../lib/format";
import { setParams } from "../lib/router";
import type { FieldActions } from "../records/ValueView";
import { Button } from "../ui/basics";
import { percent } from "../ui/charts";
import { setFilters } from "./controls";
import { bucketValue, type Overview } from "./overview";
import { encodeFilter, type Filter } from "./state";

export const maxFacets = 10;
const listedFields = 40;

export const toggled = (list: string[], name: string) =>
  list.includes(name) ? list.filter((one) => one !== name) : [...list, name];

function Values({
  field,
  counts,
  filters,
  actions,
}: {
  field: string;
  counts?: Filtered<Terms>;
  filters: Filter[];
  actions: FieldActions;
}) {
  if (!counts?.inner) return null;
  const { inner: terms, doc_count: total } = counts;
  return (
    <ul>
      {terms.buckets.map((bucket) => {
        const value = bucketValue(bucket);
        const text = clip(String(value), 100) || "(empty)";
        const selected = filters.find((f) => encodeFilter(f) === encodeFilter({ field, value, exclude: false }));
        return (
          <li key={text}>
            <button
              type="button"
              class="facet-value"
              title={text}
              aria-pressed={selected !== undefined}
              onClick={(event) =>
                selected
                  ? setFilters(filters.filter((f) => f !== selected))
                  : actions.filter(field, value, event.altKey)
              }
            >
              <span class="share" style={{ width: percent(Math.min(bucket.doc_count / total, 1)) }} />
              <span class="text">{text}</span>
              <span class="muted">{compact(bucket.doc_count)}</span>
            </button>
            <Button
              kind="quiet"
              icon="minus"
              label={`Exclude ${text}`}
              onClick={() => actions.filter(field, value, true)}
            />
          </li>
        );
      })}
      {terms.buckets.length === 0 && <li class="others">No values</li>}
      {terms.sum_other_doc_count > 0 && <li class="others">{compact(terms.sum_other_doc_count)} with other values</li>}
      {terms.doc_count_error_upper_bound !== 0 && <li class="others">Approximate: too many values to rank them all</li>}
    </ul>
  );
}

interface Props {
  types: Map<string, string>;
  facets: string[];
  columns: string[];
  by?: string;
  filters: Filter[];
  overview?: Overview;
  actions: FieldActions;
}

export function Sidebar({ types, facets, columns, by, filters, overview, actions }: Props) {
  const [match, setMatch] = useState("");
  // "-" says that there are none, because no parameter means the default.
  const toggleFacet = (field: string) => setParams({ facet: [...toggled(facets, field), "-"] });
  const others = [...types].filter(
    ([name]) => !facets.includes(name) && name.toLowerCase().includes(match.toLowerCase()),
  );
  const column = (field: string) =>
    field !== "_index" &&
    field !== "_key" && (
      <Button
        kind="quiet"
        icon="column"
        label={`Show ${field} as a column`}
        pressed={columns.includes(field)}
        onClick={() => actions.toggleColumn(field)}
      />
    );
  return (
    <aside class="sidebar" aria-label="Facets and fields">
      {facets.map((field) => (
        <div class="facet" key={field}>
          <div class="facet-head">
            <h2>{field === "_index" ? "Topic" : field}</h2>
            <Button
              kind="quiet"
              icon="chart"
              label={`Split the histogram by ${field}`}
              pressed={by === field}
              onClick={() => setParams({ by: by === field ? "-" : field })}
            />
            {column(field)}
            <Button kind="quiet" icon="close" label={`Remove the facet ${field}`} onClick={() => toggleFacet(field)} />
          </div>
          <Values field={field} counts={overview?.facets.get(field)} filters={filters} actions={actions} />
        </div>
      ))}
      <div class="facet">
        <div class="facet-head">
          <h2>Fields</h2>
        </div>
        {types.size > 12 && (
          <input
            aria-label="Filter fields"
            placeholder="Filter fields"
            onInput={(event) => setMatch(event.currentTarget.value)}
          />
        )}
        <ul>
          {others.slice(0, listedFields).map(([name, type]) => (
            <li key={name}>
              <button
                type="button"
                class="facet-value"
                title={type === "text" ? "A text field has no top values" : `Show the top values of ${name}`}
                disabled={facets.length >= maxFacets || type === "text"}
                onClick={() => toggleFacet(name)}
              >
                <span class="text">{name}</span>
                <span class="muted">{type}</span>
              </button>
              {column(name)}
            </li>
          ))}
          {others.length > listedFields && <li class="others">{others.length - listedFields} more</li>}
          {[...types.keys()].every((name) => name === "_key") && (
            <li class="others">JSON records have fields. For text, use Extract fields.</li>
          )}
        </ul>
      </div>
    </aside>
  );
}
