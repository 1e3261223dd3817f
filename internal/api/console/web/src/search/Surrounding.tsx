import { useLayoutEffect } from "preact/hooks";
import { failuresOf, search as find } from "../api/search";
import { clip } from "../lib/format";
import { flatten } from "../lib/json";
import { useResource } from "../lib/resource";
import { isReturning, replaceParams, topicHref, useParams } from "../lib/router";
import { Incomplete } from "../records/feed";
import { RecordTable } from "../records/RecordTable";
import { idOf, maxRows, type Position, rowOfHit } from "../records/row";
import type { FieldActions } from "../records/ValueView";
import { Button, Card, Loaded, Page } from "../ui/basics";
import { Filters, setFilters } from "./controls";
import { toggled } from "./Sidebar";
import { optionsOf, queryOf, resolve, type Search } from "./state";

const step = 25;

/** The fields in which shippers say where a line comes from. */
const origins =
  /^(resource\.(attributes\.)?)?(host|hostname|host\.(name|hostname)|fromhost|service|service\.name|app|program|pod|(k8s|kubernetes)\.pod[._]name|container(\.name)?)$/i;

async function load(at: Position, search: Search, sizes: number[], signal: AbortSignal) {
  const sort = (order: string) => [{ [search.timeField]: order }, { _partition: order }, { _offset: order }];
  const filter = [{ term: { _partition: at.partition } }, { range: { _offset: { gte: at.offset, lte: at.offset } } }];
  const own = await find(at.topic, { query: { bool: { filter } }, sort: sort("asc"), history: true }, signal);
  const [hit] = own.hits.hits;
  if (!hit)
    throw new Error(
      failuresOf(own)[0] ?? "The record is not in the index. Retention or compaction may have removed it",
    );
  const query = queryOf(await resolve(search));
  const around = { ...optionsOf(search), search_after: hit.sort.slice(0, 3) };
  const sides = await Promise.all(
    ["desc", "asc"].map((order, side) =>
      find(at.topic, { query, ...around, sort: sort(order), size: sizes[side] }, signal),
    ),
  );
  const [before = [], after = []] = sides.map((side) => side.hits.hits.map(rowOfHit));
  return {
    record: rowOfHit(hit),
    // When this changes, the page scrolls to the record. It stays the same when the user asks for more rows.
    place: JSON.stringify([filter, query]),
    rows: [...before.reverse(), rowOfHit(hit), ...after],
    more: [before.length === sizes[0], after.length === sizes[1]],
    failures: [...new Set(sides.flatMap(failuresOf))],
  };
}

/** The records of all partitions just before and after one record, by the search's time field. */
export function Surrounding({ at, search }: { at: Position; search: Search }) {
  const params = useParams();
  const sides = ["before", "after"];
  const sizes = sides.map((name) => Math.min(Number(params.get(name)) || step, maxRows / 2));
  const found = useResource((signal) => load(at, search, sizes, signal), [at, search, sizes]);
  const columns = params.getAll("column");
  const actions: FieldActions = {
    filter: (field, value, exclude) => setFilters([...search.filters, { field, value, exclude }]),
    toggleColumn: (field) => replaceParams({ column: toggled(columns, field) }),
  };
  useLayoutEffect(() => {
    if (!isReturning()) document.querySelector("tr.current")?.scrollIntoView({ block: "center" });
  }, [found.data?.place]);
  const more = (side: number) =>
    found.data?.more[side] &&
    (sizes[side] ?? 0) < maxRows / 2 && (
      <div class="card-foot center">
        <Button onClick={() => replaceParams({ [sides[side] ?? ""]: (sizes[side] ?? 0) + step })}>
          Show more {sides[side]}
        </Button>
      </div>
    );
  const same = [...flatten(found.data?.record.source ?? {})].flatMap(([field, value]) =>
    origins.test(field) && typeof value === "string" && !search.filters.some((f) => f.field === field) ? (
      <Button key={field} icon="plus" onClick={() => actions.filter(field, value, false)}>
        Same {field}: {clip(value, 30)}
      </Button>
    ) : (
      []
    ),
  );
  const byOffset = topicHref(at.topic, {
    partition: at.partition,
    start: "offset",
    at: Math.max(at.offset - 8, 0),
    mark: idOf(at),
  });
  return (
    <Page
      title={`Surrounding records in ${at.topic}`}
      actions={
        <>
          {same}
          <a class="button quiet" href={byOffset}>
            Show by offset
          </a>
        </>
      }
    >
      <Filters search={search} />
      <Loaded from={found}>
        {({ rows, failures }) => (
          <>
            <Incomplete failures={failures} />
            <Card>
              {more(0)}
              <RecordTable rows={rows} words={[]} columns={columns} actions={actions} timeField={search.timeField} />
              {more(1)}
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
