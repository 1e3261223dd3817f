import { ApiError } from "../api/client";
import type { SearchResponse } from "../api/search";
import type { Scalar } from "../lib/json";
import { Replaced, type Source, tailRows } from "../records/feed";
import { rowsOf } from "../records/row";
import { type Found, find, goneTopics, type Offsets, type Snapshot, snapshotOf } from "./snapshot";
import { queryOf, type Search } from "./state";

/** Each is four clauses of a query, which may have 1,024. The others wait for the next round. */
const partitionsPerRound = 200;

/** Leaves out the failures that concern only offsets beyond the snapshot, which a later round of the tail searches. */
const lasting = (failures: string[]) =>
  failures.filter((failure) => !/not indexed yet|no leader has confirmed|no replica|: node \d+: /.test(failure));

let opened = 0;

/** The hits of one search. Its pages see the snapshot of the first one, and the tail adds what lies beyond that. */
export class Hits implements Source {
  readonly id = ++opened;
  first?: SearchResponse;
  /** Covers exactly the pages and the rounds of the tail so far. */
  snapshot?: Snapshot;
  /** The matches whose records retention or compaction has removed. The index still counts them. */
  removed = 0;
  private after?: Scalar[];

  constructor(
    private readonly asked: Search,
    private size = 50,
    private paged?: Snapshot,
  ) {}

  async page(signal: AbortSignal) {
    const paged = this.paged ?? (await snapshotOf(this.asked));
    const later = this.after && { search_after: this.after, track_total_hits: false };
    const { response, failures, offsets, size } = await sorted(
      paged,
      { query: queryOf(paged), ...later },
      this.size,
      signal,
    );
    const { hits } = response.hits;
    const { removed = 0, search_after } = response._chronik;
    this.paged ??= { rules: response._chronik.rule_ids ?? {}, ...paged, offsets };
    this.snapshot ??= this.paged;
    this.first ??= response;
    this.size = size;
    this.removed += removed;
    this.after = search_after ?? hits.at(-1)?.sort;
    return { rows: rowsOf(response), failures, lost: lasting(failures), more: hits.length + removed === size };
  }

  /** Goes by offsets, not by time, so that a record with an old timestamp shows too, and none shows twice. */
  async news(signal: AbortSignal) {
    const before = this.snapshot;
    if (!before?.offsets) throw new Error("The tail has started before the first page");
    const latest = { ...before, offsets: undefined, now: Date.now() };
    const current = await find(latest, { size: 0, track_total_hits: false }, signal);
    if (goneTopics(before.offsets, current.offsets).length > 0) throw new Replaced();
    const moved = growth(before.offsets, current.offsets).slice(0, partitionsPerRound);
    if (moved.length === 0) return { rows: [], failures: current.failures, lost: [], skipped: 0 };
    const should = moved.map(({ topic, partition, from, end }) => ({
      bool: {
        filter: [
          { term: { _index: topic } },
          { term: { _partition: partition } },
          { range: { _offset: { gte: from, lt: end } } },
        ],
      },
    }));
    const query = { bool: { filter: [queryOf(latest), { bool: { should } }] } };
    const {
      response,
      failures,
      offsets: searched,
    } = await sorted(latest, { query, track_total_hits: true }, tailRows, signal);
    const offsets = structuredClone(before.offsets);
    for (const { topic, id, partition, from, end } of moved) {
      const { ends } = offsets.get(topic) ?? { ends: [] as number[] };
      while (ends.length < partition) ends.push(0);
      // Another replica may have answered, whose index is not as far.
      ends[partition] = Math.max(from, Math.min(end, searched.get(topic)?.ends[partition] ?? 0));
      offsets.set(topic, { id, ends });
    }
    const { hits, total: { value: found } = { value: 0 } } = response.hits;
    this.snapshot = { ...latest, offsets, tailed: before.tailed + found };
    return { rows: rowsOf(response), failures, lost: lasting(failures), skipped: found - hits.length };
  }
}

/** Returns hits in the order of the screen. It asks for fewer if the records are too large for one response. */
async function sorted(
  of: Snapshot,
  body: object,
  size: number,
  signal: AbortSignal,
): Promise<Found & { size: number }> {
  const order = of.oldestFirst ? "asc" : "desc";
  const sort = [{ [of.timeField]: order }, { _offset: order }]; // the records of a batch often share a millisecond
  try {
    return { ...(await find(of, { sort, size, ...body }, signal)), size };
  } catch (error) {
    const tooLarge =
      error instanceof ApiError && (error.status === 429 || error.message.includes("search.max.response.bytes"));
    if (!tooLarge || size < 4) throw error;
    return sorted(of, body, Math.floor(size / 4), signal);
  }
}

/** Lists the partitions that have grown, those with the most new offsets first. */
const growth = (before: Offsets, current: Offsets) =>
  [...current]
    .flatMap(([topic, { id, ends }]) =>
      ends.map((end, partition) => ({ topic, id, partition, from: before.get(topic)?.ends[partition] ?? 0, end })),
    )
    .filter((p) => p.end > p.from)
    .sort((a, b) => b.end - b.from - (a.end - a.from));

/** known are the failures that the screen shows. */
export async function* allHits(snapshot: Snapshot, known: string[], signal: AbortSignal) {
  const hits = new Hits(snapshot, 500, snapshot);
  for (let more = true; more;) {
    const page = await hits.page(signal);
    const [failure] = [...known, ...page.failures];
    if (failure) throw new Error(`Nothing was exported, because records would be missing: ${failure}`);
    yield page.rows;
    more = page.more;
  }
}
