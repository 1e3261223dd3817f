import { ApiError } from "../api/client";
import { failuresOf, type Reading, readingOf, type SearchResponse, type Snapshot, search } from "../api/search";
import type { Scalar } from "../lib/json";
import { type Source, tailRows } from "../records/feed";
import { rowOfHit } from "../records/row";
import { queryOf, type Search, timeOf } from "./state";

/** Each is four clauses of a query, which may have 1,024. The others wait for the next round. */
const partitionsPerRound = 200;

/** Failures that concern only offsets beyond the snapshot, which a later round of the tail searches. */
const notSearchedYet = /not indexed yet|no leader has confirmed|no replica|: node \d+: /;

/** The hits of one search. All pages see the records of the first one's snapshot. */
export class Hits implements Source {
  readonly from?: number;
  first?: SearchResponse;
  reading?: Reading;
  private query?: object;
  private after?: Scalar[];
  /** The offset that the tail goes on from, by "topic/partition". */
  private readonly seen = new Map<string, number>();

  constructor(
    readonly asked: Search,
    private size = 50,
  ) {
    this.from = timeOf(asked.from);
  }

  /** Asks for fewer hits if the records are too large for one response. */
  private async find(body: object, size: number, signal: AbortSignal): Promise<SearchResponse & { size: number }> {
    const order = this.asked.oldestFirst ? "asc" : "desc";
    const sort = [{ [this.asked.timeField]: order }, { _offset: order }]; // the records of a batch often share a millisecond
    try {
      return { ...(await search(this.asked.topic, { sort, size, ...body }, signal)), size };
    } catch (error) {
      const tooLarge =
        error instanceof ApiError && (error.status === 429 || error.message.includes("search.max.response.bytes"));
      if (!tooLarge || size < 4) throw error;
      return this.find(body, Math.floor(size / 4), signal);
    }
  }

  async page(signal: AbortSignal) {
    this.reading ??= await readingOf(this.asked.text);
    this.query ??= await queryOf(this.asked);
    const max_offset = this.asked.snapshot ?? this.first?._chronik.snapshot;
    const later = this.after && { search_after: this.after, track_total_hits: false };
    const response = await this.find({ query: this.query, ...later, max_offset }, this.size, signal);
    const { hits } = response.hits;
    if (!this.first) for (const { id, end } of partitionsOf(response._chronik.snapshot)) this.seen.set(id, end);
    this.first ??= response;
    this.size = response.size;
    this.after = hits.at(-1)?.sort;
    return { rows: hits.map(rowOfHit), failures: failuresOf(response), more: hits.length === response.size };
  }

  /** Goes by offsets, not by time, so that a record with an old timestamp shows too, and none shows twice. */
  async news(signal: AbortSignal) {
    const now = await search(this.asked.topic, { size: 0, track_total_hits: false }, signal);
    const moved = partitionsOf(now._chronik.snapshot)
      .map((p) => ({ ...p, from: this.seen.get(p.id) ?? 0 }))
      .filter((p) => p.end > p.from)
      .sort((a, b) => b.end - b.from - (a.end - a.from))
      .slice(0, partitionsPerRound);
    if (moved.length === 0) return { rows: [], failures: failuresOf(now), lost: [], skipped: 0 };
    const should = moved.map(({ topic, partition, from, end }) => ({
      bool: {
        filter: [
          { term: { _index: topic } },
          { term: { _partition: partition } },
          { range: { _offset: { gte: from, lt: end } } },
        ],
      },
    }));
    this.query ??= await queryOf(this.asked);
    const query = { bool: { filter: [this.query, { bool: { should } }] } };
    const response = await this.find({ query, track_total_hits: true }, tailRows, signal);
    // Another replica may have answered, whose index is not as far.
    const searched = new Map(partitionsOf(response._chronik.snapshot).map((p) => [p.id, p.end]));
    for (const { id, from, end } of moved) this.seen.set(id, Math.max(from, Math.min(end, searched.get(id) ?? 0)));
    const { hits, total } = response.hits;
    const failures = failuresOf(response);
    const lost = failures.filter((failure) => !notSearchedYet.test(failure));
    return { rows: hits.map(rowOfHit), failures, lost, skipped: (total?.value ?? 0) - hits.length };
  }
}

const partitionsOf = (snapshot: Snapshot) =>
  Object.entries(snapshot).flatMap(([topic, ends]) =>
    Object.entries(ends).map(([partition, end]) => ({
      id: `${topic}/${partition}`,
      topic,
      partition: Number(partition),
      end,
    })),
  );

export async function* allHits(asked: Search, signal: AbortSignal) {
  const hits = new Hits(asked, 500);
  for (let more = true; more; ) {
    const page = await hits.page(signal);
    if (page.failures.length > 0)
      throw new Error(`Nothing was exported, because records would be missing: ${page.failures[0]}`);
    yield page.rows;
    more = page.more;
  }
}
