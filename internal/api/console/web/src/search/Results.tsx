import { clip, count, neutral, plural } from "../lib/format";
import { stringify } from "../lib/json";
import { focusOn, useKeys } from "../lib/keys";
import { useResource } from "../lib/resource";
import { hrefWith, isReturning, setParams, useParams } from "../lib/router";
import { ExportButton, maxExported } from "../records/export";
import { Incomplete, More, Skipped, useFeed } from "../records/feed";
import { RecordTable } from "../records/RecordTable";
import type { Row } from "../records/row";
import type { FieldActions } from "../records/ValueView";
import { IndexHeaders } from "../topics/dialogs";
import { Badge, Button, Card, Empty, Failure, Notice, Skeleton } from "../ui/basics";
import { copy } from "../ui/toast";
import { isPattern, setFilters } from "./controls";
import { exactField, type Fields, isNumeric } from "./fields";
import { Histogram } from "./Histogram";
import { type Hint, hintOf } from "./hints";
import { allHits, Hits } from "./hits";
import { useLatest } from "./latest";
import { loadOverview } from "./overview";
import { maxFacets, Sidebar, toggled } from "./Sidebar";
import { keyOf, type Search, timeOf } from "./state";

/** Longer than this, chat programs and proxies cut a link. */
const maxSnapshotChars = 2000;

/** The link has absolute times and the offsets that were searched, so that its reader sees the same records. */
function copyLink(search: Search, hits: Hits | undefined, tailed: boolean) {
  const snapshot = stringify(search.snapshot ?? hits?.first?._chronik.snapshot);
  const pinned = hits && !tailed && snapshot.length <= maxSnapshotChars;
  const link = hrefWith({
    topic: search.topic,
    from: hits?.from,
    to: timeOf(search.to),
    snapshot: pinned ? snapshot : null,
  });
  void copy(location.origin + link, pinned ? "a link to these records" : "a link to this search");
}

/** Uses the fields of the topic. */
function Examples({ fields }: { fields?: Fields }) {
  const facet = fields?.facets[0];
  const number = [...(fields?.types ?? [])].find(([, type]) => isNumeric(type))?.[0];
  const examples = ["this OR that", facet && `${facet}:VALUE`, number && `${number}:>500`];
  if (fields?.types.has("_key")) examples.push("_key:KEY");
  return (
    <p>
      All words must occur. Other forms:
      {examples.filter(Boolean).map((example, at) => (
        <span key={example}>
          {at > 0 ? ", " : " "}
          <code>{example}</code>
        </span>
      ))}
    </p>
  );
}

function NoHits({ search, fields, hint, tailing }: { search: Search; fields?: Fields; hint?: Hint; tailing: boolean }) {
  const narrowed = search.text !== "" || search.filters.length > 0;
  return (
    <Empty icon="search" title={tailing ? "Waiting for records" : narrowed ? "No records match" : "No records"}>
      {hint ? <p>{hint.text}</p> : narrowed && <Examples fields={fields} />}
      {/* The space ends the last word, so that it is not a prefix. */}
      {hint?.query && (
        <Button onClick={() => setParams({ q: `${hint.query} ` })}>Search for {clip(hint.query, 32)}</Button>
      )}
      {(search.from || search.to) && (
        <Button onClick={() => setParams({ from: null, to: null })}>Search all time</Button>
      )}
    </Empty>
  );
}

/** The least height of a row, in pixels. */
const rowHeight = 34;

/** Leaves out the rows below the window while the user types, because drawing rows is most of a keystroke's time. */
function useVisibleFirst(rows: Row[], searched: string | undefined, allNeeded: boolean): Row[] {
  const typing = useResource(async () => true, [searched], { delay: 300 }).loading;
  return typing && !allNeeded && !isReturning() && scrollY === 0
    ? rows.slice(0, Math.ceil(innerHeight / rowHeight))
    : rows;
}

export function Results({ search, fields, tailing }: { search: Search; fields?: Fields; tailing: boolean }) {
  const params = useParams();
  const many = isPattern(search.topic);
  const columns = params.getAll("column");
  const usual = [...(many ? ["_index"] : []), ...(fields?.facets ?? [])];
  const facets = (params.has("facet") ? params.getAll("facet").filter((name) => name !== "-") : usual).slice(
    0,
    maxFacets,
  );
  const by = params.get("by") === "-" ? undefined : (params.get("by") ?? (many ? "_index" : fields?.level));

  const key = stringify(search);
  const feed = useFeed(() => new Hits(search), key, tailing);
  const rows = useVisibleFirst(feed.rows, feed.source?.asked.text, params.has("r"));
  // The delay lets the rows come first, and saves a count of all records for each letter that a user types.
  const aggregated = [facets.map((name) => exactField(fields, name)), by && exactField(fields, by)];
  const overview = useResource((signal) => loadOverview(search, fields, facets, by, signal), [key, aggregated], {
    delay: 100,
    every: tailing ? 3000 : undefined,
  });
  const share = () =>
    copyLink(
      search,
      feed.source,
      tailing || feed.rows[0]?.offset !== feed.source?.first?.hits.hits[0]?.fields._offset[0],
    );
  useKeys({ y: share, f: () => focusOn(".facet-value") });

  const actions: FieldActions = {
    filter: (field, value, exclude) => setFilters([...search.filters, { field, value, exclude }]),
    toggleColumn: (field) => setParams({ column: toggled(columns, field) }),
  };
  const first = feed.source?.first;
  const reading = feed.source?.reading;
  const failures = [...new Set([...feed.failures, ...(overview.data?.failures ?? [])])];
  const warnings = tailing && overview.data ? overview.data.warnings : first?._chronik.warnings; // only it is loaded again
  const unindexed = first?._chronik.partitions.reduce((sum, partition) => sum + partition.lag, 0) ?? 0;
  const answered = feed.source?.asked ?? search; // the rows belong to it while the next search loads
  // The console adds _key to a query by itself, and a topic may not index its keys.
  const unknown = (first?._chronik.unknown_fields ?? []).filter(
    (name) => name !== "_key" || answered.text.includes("_key:") || answered.filters.some((f) => f.field === name),
  );
  const needsHeaders = unknown.some((name) => name.startsWith("_header."));
  const latest = useLatest(keyOf(answered), feed.rows);
  const error = feed.error ?? (overview.loading ? undefined : overview.error);
  const empty = first !== undefined && feed.rows.length === 0 && !error && failures.length === 0;
  const hint = empty ? hintOf(answered.text, fields?.types ?? new Map(), unknown) : undefined;
  // The count and the rows come from two requests. Show the count only if both are for this search.
  const counted = overview.data?.total;
  const outdated = overview.loading || feed.loading || (counted === 0 && feed.rows.length > 0);
  const total = error || outdated ? undefined : counted;
  return (
    <div class="results">
      <div class="hits">
        <Failure error={error} stale={feed.error && feed.rows.length > 0} />
        <Incomplete failures={failures} />
        <Skipped records={feed.skipped} />
        {first?._chronik.reading && !feed.error && <Notice tone="warn">{neutral(first._chronik.reading)}</Notice>}
        {reading?.notices.map((notice) => (
          <Notice key={notice} tone="accent">
            {neutral(notice)}
          </Notice>
        ))}
        {warnings?.map((warning) => (
          <Notice key={warning} tone="warn">
            {neutral(warning)}
          </Notice>
        ))}
        {needsHeaders && (
          <Notice tone="accent" action={!many && <IndexHeaders topic={search.topic} />}>
            Headers can be searched only in a topic with search.headers=true.
          </Notice>
        )}
        {unknown.length > 0 && empty && !hint && !needsHeaders && (
          <Notice tone="accent">The index has no field {unknown.join(", ")}. Check the spelling.</Notice>
        )}
        <Card
          actions={
            <>
              <p class="total grow" role="status" aria-busy={overview.loading}>
                <b>
                  {total === undefined
                    ? "Records"
                    : `${failures.length > 0 ? "At least " : ""}${plural(total, "record")}`}
                </b>
                {first && !feed.error && <span>{first.took} ms</span>}
                {tailing && <Badge tone="good">Live</Badge>}
                {!tailing && !search.snapshot && unindexed > 0 && <span>{count(unindexed)} not indexed yet</span>}
                {reading?.prefix && <span class="minor">last word as prefix; Enter for exact</span>}
              </p>
              <Button
                kind="quiet"
                icon={search.oldestFirst ? "up" : "down"}
                onClick={() => setParams({ order: search.oldestFirst ? null : "oldest", tail: null })}
              >
                {search.oldestFirst ? "Oldest first" : "Newest first"}
              </Button>
              <Button kind="quiet" icon="link" onClick={share}>
                Copy link
              </Button>
              <ExportButton
                what={`The records that match this search, up to ${count(maxExported)}.`}
                columns={columns}
                pages={(signal) => allHits(search, signal)}
              />
            </>
          }
        >
          {(counted !== 0 || feed.rows.length > 0) && !overview.error && (
            <div class="histogram-slot" aria-busy={overview.loading}>
              <Histogram
                bars={overview.data?.bars ?? []}
                onChoose={(from, to) => setParams({ from, to, tail: null })}
              />
            </div>
          )}
          <div class="rows" aria-busy={feed.loading}>
            {feed.rows.length > 0 && (
              <RecordTable
                rows={rows}
                words={reading?.words ?? []}
                columns={columns}
                withTopic={many}
                timeField={answered.timeField}
                latest={latest}
                actions={actions}
              />
            )}
            {!first && !feed.error && <Skeleton />}
            {empty && <NoHits search={answered} fields={fields} hint={hint} tailing={tailing} />}
          </div>
          <More feed={feed} label="Load more" />
        </Card>
      </div>
      <Sidebar
        types={fields?.types ?? new Map()}
        facets={facets}
        columns={columns}
        by={by}
        filters={search.filters}
        overview={overview.data}
        actions={actions}
      />
    </div>
  );
}
