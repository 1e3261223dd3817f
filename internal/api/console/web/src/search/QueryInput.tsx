import { useRef, useState } from "preact/hooks";
import type { Terms } from "../api/search";
import { compact } from "../lib/format";
import { focusOn } from "../lib/keys";
import { reloadAll, useResource } from "../lib/resource";
import { replaceParams, setParams } from "../lib/router";
import { type Choice, useChoices } from "../ui/choices";
import { Icon } from "../ui/Icon";
import { exactField, type Fields } from "./fields";
import { bucketValue } from "./overview";
import { find, snapshotOf } from "./snapshot";
import { queryOf, type Search, wholeField } from "./state";

const suggested = 8;

const escapeField = (name: string) => name.replace(/[^\p{L}\p{N}_.@]/gu, "\\$&");
const quoteValue = (value: string) =>
  /^[\p{L}\p{N}_]+$/u.test(value) && !/^(AND|OR|NOT|TO)$/.test(value) ? value : `"${value.replace(/["\\]/g, "\\$&")}"`;

/** Counts within the time range and the filters of the screen. */
async function topValues(asked: Search, fields: Fields | undefined, field: string, signal: AbortSignal) {
  const terms = { field: exactField(fields, field), size: 50 };
  const snapshot = await snapshotOf(asked);
  const body = { query: queryOf(snapshot), size: 0, aggs: { top: { terms } } };
  const { aggregations } = (await find(snapshot, body, signal)).response;
  const buckets = (aggregations?.top as Terms | undefined)?.buckets ?? [];
  return buckets.map((bucket) => {
    const value = bucketValue(bucket);
    return { field, whole: wholeField(field, value), value: String(value), count: bucket.doc_count };
  });
}

/** Completes the last word: to a field, or after a field's colon to one of its frequent values. */
function useSuggestions(text: string, search: Search, fields?: Fields): Choice[] {
  const types = fields?.types ?? new Map<string, string>();
  const [, field, word = ""] = text.match(/(?:^|[\s(])[+-]?(?:([\w.@]+):)?([\p{L}\p{N}_.@-]*)$/u) ?? [];
  // Keys are mostly unique, so counting them is slow and suggests nothing.
  const known = field !== undefined && field !== "_key" && types.has(field) ? field : undefined;
  const scope = { ...search, text: "" };
  const values = useResource(async (signal) => (known ? topValues(scope, fields, known, signal) : []), [scope, known]);
  const begins = (candidate: string) => candidate.toLowerCase().startsWith(word.toLowerCase());
  const before = text.slice(0, text.length - word.length - (field === undefined ? 0 : field.length + 1));
  const insert = (completion: string) => () => replaceParams({ q: before + completion });
  if (field !== undefined) {
    // A suggestion stands for the whole value, as its count does. That count is for a query with no other term.
    return (values.data ?? [])
      .filter((one) => one.field === field && one.value.length < 100 && one.value !== word && begins(one.value))
      .slice(0, suggested)
      .map(({ whole, value, count }) => ({
        label: value,
        note: before.trim() === "" ? compact(count) : undefined,
        choose: insert(`${escapeField(whole)}:${quoteValue(value)} `),
      }));
  }
  if (word === "") return [];
  return [...types]
    .filter(([name]) => begins(name) || (name === "_key" && begins("key")))
    .slice(0, suggested)
    .map(([name, type]) => ({ label: `${name}:`, note: type, choose: insert(`${escapeField(name)}:`) }));
}

export function QueryInput({ search, fields, scans }: { search: Search; fields?: Fields; scans: boolean }) {
  const { text } = search;
  const [typing, setTyping] = useState(false);
  const submitted = useRef(false); // then the next keystroke leaves this search in the history
  const suggestions = useSuggestions(typing && !scans ? text : "", search, fields);
  const { input, list } = useChoices(suggestions, -1);
  const onKeyDown = (event: KeyboardEvent) => {
    input.onKeyDown(event);
    if (event.defaultPrevented || event.isComposing) return;
    if (event.key === "Enter") {
      // A space tells the server that the last term is complete.
      if (!scans && /\S$/.test(text)) replaceParams({ q: `${text} ` });
      else reloadAll();
      submitted.current = true;
      setTyping(false);
    } else if (event.key === "Escape" && suggestions.length > 0) setTyping(false);
    else if (event.key === "Escape" || event.key === "ArrowDown") {
      event.preventDefault();
      focusOn(".opener");
    }
  };
  return (
    <div class="query">
      <Icon name="search" />
      <input
        {...input}
        data-search
        aria-label="Search"
        placeholder={scans ? "Scan for text" : 'Search for words, a "phrase", or field:value'}
        value={text}
        onKeyDown={onKeyDown}
        onBlur={() => setTyping(false)}
        onInput={(event) => {
          setTyping(true);
          (submitted.current ? setParams : replaceParams)({ q: event.currentTarget.value, r: null });
          submitted.current = false;
        }}
      />
      <kbd>/</kbd>
      {list}
    </div>
  );
}
