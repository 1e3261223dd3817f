import { useMemo } from "preact/hooks";
import { clip, count, neutral, plural } from "../lib/format";
import { stringify } from "../lib/json";
import { focusOn, useKeys } from "../lib/keys";
import { useResource } from "../lib/resource";
import { hrefWith, isReturning, setParams, useParams } from "../lib/router";
import { ExportButton, maxExported } from "../records/export";
import { Incomplete, More, removedSince, Skipped, useFeed } from "../records/feed";
import { RecordTable } from "../records/RecordTable";
import type { Row } from "../records/row";
import type { FieldActions } from "../records/ValueView";
import { IndexHeaders } from "../topics/dialogs";
import { Badge, Button, Card, Empty, Failure, Notice, Skeleton, Tabs } from "../ui/basics";
import { copy } from "../ui/toast";
import { isPattern, setFilters } from "./controls";
import { ExtractButton } from "./ExtractFields";
import { type Fields, isNumeric } from "./fields";
import { Histogram } from "./Histogram";
import { type Hint, hasTimeInUtc, hintOf } from "./hints";
import { allHits, Hits } from "./hits";
import { useLatest } from "./latest";
import { useOverview } from "./overview";
import { Patterns } from "./Patterns";
import { Rebuilding } from "./Rebuilding";
import { maxFacets, Sidebar, toggled } from "./Sidebar";
import { linkTo, type Snapshot, totalInLink } from "./snapshot";
import { keyOf, type Search } from "./state";

/** Longer than this, a proxy may reject a link. */
const maxLinkChars = 32_000;

/** The link shows the records of the snapshot. Where it cannot, the user is told why it leads only to the search. */
function copyLink(snapshot: Snapshot | undefined, complete: boolean, total?: number) {
  if (!snapshot) return copy(location.href, "a link to this search");
  const pinned = linkTo(snapshot, snapshot.offsets, total);
  if (complete && pinned.length <= maxLinkChars) return copy(pinned, "a link to these records");
  const reason = complete ? "it covers too many partitions" : "this result is incomplete";
  return copy(linkTo(snapshot), `a link to this search. It may show other records, because ${reason}`);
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
  const tab = params.get("tab") === "patterns" && !tailing ? "patterns" : "records";
  const usual = [...(many ? ["_index"] : []), ...(fields?.facets ?? [])];
  const facets = (params.has("facet") ? params.getAll("facet").filter((name) => name !== "-") : usual).slice(
    0,
    maxFacets,
  );
  const by = params.get("by") === "-" ? undefined : (params.get("by") ?? (many ? "_index" : fields?.level));

  const feed = useFeed(() => new Hits(search), stringify(search), tailing);
  const { first, snapshot, removed = 0 } = feed.source ?? {};
  const rows = useVisibleFirst(feed.rows, snapshot?.text, params.has("r"));
  const overview = useOverview(feed.source, tailing, fields, facets, by);
  const failures = [...new Set([...feed.failures, ...(overview.data?.failures ?? [])])];

  const actions: FieldActions = {
    filter: (field, value, exclude) => setFilters([...search.filters, { field, value, exclude }]),
    toggleColumn: (field) => setParams({ column: toggled(columns, field) }),
  };
  const reading = snapshot?.reading;
  const warnings = tailing && overview.data ? overview.data.warnings : first?._chronik.warnings; // only it is loaded again
  const unindexed = first?._chronik.partitions.reduce((sum, partition) => sum + partition.lag, 0) ?? 0;
  const answered = snapshot ?? search; // the rows belong to it while the next search loads
  // The console adds _key to a query by itself, and a topic may not index its keys.
  const unknown = (first?._chronik.unknown_fields ?? []).filter(
    (name) => name !== "_key" || answered.text.includes("_key:") || answered.filters.some((f) => f.field === name),
  );
  const needsHeaders = unknown.some((name) => name.startsWith("_header."));
  const latest = useLatest(keyOf(answered), feed.rows);
  const error = feed.error ?? (overview.loading ? undefined : overview.error);
  const empty = first !== undefined && feed.rows.length === 0 && !feed.more && !error && failures.length === 0;
  const hint = empty ? hintOf(answered.text, fields?.types ?? new Map(), unknown) : undefined;
  // The tail moves on between two counts, and knows how many matches it has added since the last.
  const counted = overview.data && snapshot && overview.data.total + snapshot.tailed - overview.data.tailed - removed;
  const total = error || overview.loading || feed.loading ? undefined : counted;
  // Offsets keep new records out of a snapshot, but cannot keep old ones in it.
  const promised = Math.max(useMemo(totalInLink, [stringify(search)]), total ?? 0);
  const left = feed.more || feed.trimmed ? total : feed.rows.length + feed.skipped;
  const shrunk = total !== undefined && left !== undefined && left < promised && failures.length === 0;
  const share = () => copyLink(feed.loading || feed.error ? undefined : snapshot, failures.length === 0, total);
  useKeys({ y: share, f: () => focusOn(".facet-value") });
  return (
    <div class="results">
      <div class="hits">
        <Failure error={error} stale={feed.error && feed.rows.length > 0} />
        {!many && <Rebuilding topic={search.topic} incomplete={failures.length > 0} />}
        <Incomplete failures={shrunk ? [removedSince(left, promised)] : failures} />
        <Skipped records={feed.skipped} />
        {first?._chronik.reading && !feed.error && <Notice tone="warn">{neutral(first._chronik.reading)}</Notice>}
        {reading?.notices.map((notice) => (
          <Notice key={notice} tone="accent">
            {neutral(notice)}
          </Notice>
        ))}
        {reading && hasTimeInUtc(reading.query) && (
          <Notice tone="accent">In a query, a time without a zone is UTC. The rows show your own time zone.</Notice>
        )}
        {search.history && (
          <Notice tone="accent">History is on: replaced and deleted versions are shown and counted too.</Notice>
        )}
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
                {!tailing && !search.pinned && unindexed > 0 && <span>{count(unindexed)} not indexed yet</span>}
                {reading?.prefix && <span class="minor">last word as prefix; Enter for exact</span>}
              </p>
              {(first?._chronik.versioned || search.history) && (
                <Button
                  kind="quiet"
                  icon="replay"
                  pressed={search.history}
                  onClick={() => setParams({ history: search.history ? null : 1 })}
                >
                  History
                </Button>
              )}
              <Button
                kind="quiet"
                icon={search.oldestFirst ? "up" : "down"}
                onClick={() => setParams({ order: search.oldestFirst ? null : "oldest", tail: null })}
              >
                {search.oldestFirst ? "Oldest first" : "Newest first"}
              </Button>
              {snapshot && !many && <ExtractButton of={snapshot} />}
              <Button kind="quiet" icon="link" onClick={share}>
                Copy link
              </Button>
              {snapshot && (
                <ExportButton
                  what={`The records of this result${tailing ? " so far" : ""}, up to ${count(maxExported)}. Newer ones are left out.`}
                  columns={columns}
                  expected={total}
                  pages={(signal) => allHits(snapshot, feed.failures, signal)}
                />
              )}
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
          {total !== undefined && overview.data?.unplotted && <p class="status">{overview.data.unplotted}</p>}
          {removed > 0 && (
            <p class="status">
              The histogram and the facets still count {plural(removed, "record")} that retention or compaction has
              removed.
            </p>
          )}
          {!empty && (
            <Tabs
              label="Results"
              tabs={["records", "patterns"]}
              current={tab}
              link={(to) => hrefWith(to === "records" ? { tab: null } : { tab: to, tail: null })}
            />
          )}
          <div class="rows" aria-busy={feed.loading}>
            {feed.rows.length > 0 && tab === "patterns" && snapshot && (
              <Patterns snapshot={snapshot} rows={feed.rows} fields={fields} />
            )}
            {feed.rows.length > 0 && tab === "records" && (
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
          {tab === "records" && <More feed={feed} label="Load more" />}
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
