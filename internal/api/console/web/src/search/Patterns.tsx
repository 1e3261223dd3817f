import { clip, count, plural, toSecond } from "../lib/format";
import { fieldOf, type Scalar } from "../lib/json";
import { useResource } from "../lib/resource";
import { hrefWith, setParams, useParams } from "../lib/router";
import { Incomplete } from "../records/feed";
import type { Row } from "../records/row";
import { Button, Loaded } from "../ui/basics";
import { Sparkline } from "../ui/charts";
import { Table } from "../ui/Table";
import { extentOf } from "./extent";
import type { Fields } from "./fields";
import { find, type Snapshot } from "./snapshot";
import { encodeFilter, patternSuffix, queryOf } from "./state";

interface Counted {
  doc_count: number;
  trend?: { buckets: { key: Scalar; doc_count: number }[] };
}

/** A bucket of categorize_text. */
interface Bucket extends Counted {
  key: string;
  /** The patterns that have taken some of the lines that this one matches. */
  except?: string[];
  first: { value: Scalar | null };
  within?: Counted;
}

interface Categories {
  buckets: Bucket[];
  sum_other_doc_count: number;
  doc_count_error_upper_bound: number;
}

interface Pattern extends Pick<Bucket, "key" | "except"> {
  records: number;
  trend: number[];
  first?: number;
}

/** The usual names of a message, the most specific first. value is a line of text. */
const messageFields = ["message", "msg", "body", "log", "value"];
const maxPatterns = 500;
const trendSteps = 24;

/** The first of those fields that at least half as many rows have as any other. */
function defaultField(rows: Row[]): string {
  const counts = messageFields.map((name) => rows.filter((row) => fieldOf(row.source, name) !== undefined).length);
  const most = Math.max(...counts, 1);
  return messageFields[counts.findIndex((n) => 2 * n >= most)] ?? "value";
}

/** To tell what is new, it also groups the records before the range. So a new message that is like an old one is not new. */
async function load(snapshot: Snapshot, field: string, onlyNew: boolean, signal: AbortSignal) {
  const { timeField, start, end, now } = snapshot;
  const extent = start === undefined ? await extentOf(snapshot, signal) : { first: start, last: end ?? now };
  const { first: min = now, last: max = now } = extent ?? {};
  const step = Math.max(Math.ceil((max + 1 - min) / trendSteps), 1);
  const histogram = { field: timeField, fixed_interval: `${step}ms`, offset: `+${((min % step) + step) % step}ms` };
  const trend = { date_histogram: { ...histogram, min_doc_count: 1 } };
  const first = { min: { field: timeField } };
  const within = { filter: { range: { [timeField]: { gte: start, format: "epoch_millis" } } }, aggs: { trend } };
  const patterns = {
    categorize_text: { field, size: maxPatterns, order: onlyNew ? { first: "desc" } : undefined },
    aggs: onlyNew ? { first, within } : { first, trend },
  };
  const query = queryOf(onlyNew ? { ...snapshot, start: undefined } : snapshot);
  const body = { query, size: 0, track_total_hits: true, timeout: "30s", aggs: { patterns } };
  const { response, failures } = await find(snapshot, body, signal);
  const found = response.aggregations?.patterns as Categories | undefined;
  const all = (found?.buckets ?? []).map(({ key, except, first, ...bucket }): Pattern => {
    const counted = bucket.within ?? bucket;
    const steps = new Array<number>(trendSteps).fill(0);
    for (const part of counted.trend?.buckets ?? []) {
      const at = Math.round((Number(String(part.key)) - min) / step);
      if (at >= 0 && at < trendSteps) steps[at] = part.doc_count;
    }
    const at = first.value === null ? undefined : Number(String(first.value));
    return { key, except, records: counted.doc_count, trend: steps, first: at };
  });
  const shown = onlyNew ? all.filter((p) => p.records > 0 && (p.first ?? -Infinity) >= min) : all;
  const others = shown.length === all.length ? (found?.sum_other_doc_count ?? 0) : 0;
  const grouped = (found?.buckets ?? []).reduce((sum, b) => sum + b.doc_count, found?.sum_other_doc_count ?? 0);
  const tooMany = "There are too many different messages, so rare ones are not counted. Narrow the search.";
  return {
    field,
    onlyNew,
    patterns: shown.sort((a, b) => b.records - a.records),
    others,
    without: onlyNew ? 0 : (response.hits.total?.value ?? 0) - grouped,
    failures: found?.doc_count_error_upper_bound ? [...failures, tooMany] : failures,
  };
}

/** A link to the records of a pattern, which replaces any earlier filter for one. */
function recordsOf({ key, except = [] }: Pattern, name: string, { filters }: Snapshot): string {
  const field = name + patternSuffix;
  const kept = filters.filter((f) => f.field !== field || f.exclude);
  const added = [key, ...except].map((value, at) => ({ field, value, exclude: at > 0 }));
  return hrefWith({ tab: null, f: [...new Set([...kept, ...added].map(encodeFilter))], r: null });
}

const Text = ({ pattern }: { pattern: string }) => (
  <>{(clip(pattern, 400) || "(empty)").split(/(\*+)/).map((part, at) => (at % 2 ? <b key={at}>{part}</b> : part))}</>
);

export function Patterns({ snapshot, rows, fields }: { snapshot: Snapshot; rows: Row[]; fields?: Fields }) {
  const params = useParams();
  const field = params.get("of") ?? defaultField(rows);
  const hasStart = snapshot.start !== undefined;
  const onlyNew = hasStart && params.has("new");
  const { now, text, filters, start, end, timeField, history } = snapshot;
  const result = useResource(
    (signal) => load(snapshot, field, onlyNew, signal),
    [field, onlyNew, now, text, filters, start, end, timeField, history],
    { delay: 200 },
  );
  const texts = [...(fields?.types ?? [])].filter(([name, type]) => /keyword|text/.test(type) && name !== "_key");
  return (
    <div class="patterns" aria-busy={result.loading}>
      <div class="card-head">
        <label>
          Patterns of{" "}
          <select value={field} onChange={(event) => setParams({ of: event.currentTarget.value })}>
            {[...new Set([field, "value", ...texts.map(([name]) => name)])].map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <Button pressed={onlyNew} disabled={!hasStart} onClick={() => setParams({ new: onlyNew ? null : 1 })}>
          New in this range
        </Button>
        {!hasStart && <span class="muted">To see what is new, choose a time range.</span>}
      </div>
      <Loaded from={result}>
        {(found) => (
          <>
            <Incomplete failures={found.failures} />
            <Table
              label="Patterns"
              empty={found.onlyNew ? "Every pattern in this range has also occurred before it." : "No patterns."}
              rows={found.patterns}
              columns={[
                { title: "Records", kind: "number", cell: (p) => count(p.records) },
                { title: "Trend", minor: true, cell: (p) => <Sparkline values={p.trend} label="Records over time" /> },
                {
                  title: hasStart && !found.onlyNew ? "First in range" : "First seen",
                  minor: true,
                  cell: (p) => <span class="first">{p.first !== undefined && toSecond(p.first)}</span>,
                },
                {
                  title: "Pattern",
                  cell: (p) => (
                    <a class="mono breakable" href={recordsOf(p, found.field, snapshot)}>
                      <Text pattern={p.key} />
                    </a>
                  ),
                },
              ]}
            />
            {found.others > 0 && <p class="status">Other patterns have {plural(found.others, "record")}.</p>}
            {found.without > 0 && (
              <p class="status">
                Not grouped: {plural(found.without, "record")} without the field {found.field}.
              </p>
            )}
          </>
        )}
      </Loaded>
    </div>
  );
}
