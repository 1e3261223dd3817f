import { clip, count, plural, toSecond } from "../lib/format";
import { fieldOf } from "../lib/json";
import { useResource } from "../lib/resource";
import { hrefWith, setParams, useParams } from "../lib/router";
import { Incomplete } from "../records/feed";
import type { Row } from "../records/row";
import { useSession } from "../session";
import { Badge, Button, Loaded } from "../ui/basics";
import { Sparkline } from "../ui/charts";
import { Table } from "../ui/Table";
import type { Fields } from "./fields";
import { filtersOf, newPatterns, type Pattern, patternsOf } from "./grouping";
import type { Snapshot } from "./snapshot";
import { encodeFilter, patternSuffix } from "./state";

/** The first of the message fields that at least half as many rows have as any other. value is a line of text. */
function defaultField(rows: Row[], messageFields: string[]): string {
  const names = [...messageFields, "value"];
  const counts = names.map((name) => rows.filter((row) => fieldOf(row.source, name) !== undefined).length);
  const most = Math.max(...counts, 1);
  return names[counts.findIndex((n) => 2 * n >= most)] ?? "value";
}

/** A link to the records of a pattern, which replaces any earlier filter for one. */
function recordsOf(pattern: Pattern, field: string, { filters }: Snapshot): string {
  const kept = filters.filter((f) => f.field !== field + patternSuffix || f.exclude);
  return hrefWith({ tab: null, f: [...new Set([...kept, ...filtersOf(pattern, field)].map(encodeFilter))], r: null });
}

const Text = ({ pattern }: { pattern: string }) => (
  <>{(clip(pattern, 400) || "(empty)").split(/(\*+)/).map((part, at) => (at % 2 ? <b key={at}>{part}</b> : part))}</>
);

export function Patterns({ snapshot, rows, fields }: { snapshot: Snapshot; rows: Row[]; fields?: Fields }) {
  const params = useParams();
  const { message_fields = [] } = useSession();
  const field = params.get("of") ?? defaultField(rows, message_fields);
  const hasStart = snapshot.start !== undefined;
  const onlyNew = hasStart && params.has("new");
  const { now, text, filters, start, end, timeField, history } = snapshot;
  const result = useResource(
    async (signal) => ({ field, onlyNew, ...(await (onlyNew ? newPatterns : patternsOf)(snapshot, field, signal)) }),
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
              empty={found.onlyNew ? `No pattern of ${found.field} is new in this range.` : "No patterns."}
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
                    <>
                      <a class="mono breakable" href={recordsOf(p, found.field, snapshot)}>
                        <Text pattern={p.key} />
                      </a>{" "}
                      {p.variant && <Badge>variant</Badge>}
                    </>
                  ),
                },
              ]}
            />
            {found.others > 0 && <p class="status">Other patterns have {plural(found.others, "record")}.</p>}
            {found.without > 0 && (
              <p class="status">
                Not grouped: {plural(found.without, "record")} without the field {found.field}.{" "}
                {found.field !== "value" && <a href={hrefWith({ of: "value" })}>Group the whole lines</a>}
              </p>
            )}
          </>
        )}
      </Loaded>
    </div>
  );
}
