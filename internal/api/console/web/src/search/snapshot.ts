// A search at one moment. The rows, the count, the histogram, the facets, the export and the link all come from one
// Snapshot, so they agree while records arrive and the clock moves.
import { failuresOf, type SearchResponse, search } from "../api/search";
import { isObject, tryParse } from "../lib/json";
import { hrefWith } from "../lib/router";
import { optionsOf, type Resolved, resolve, type Search } from "./state";

/** By topic: the start of its id, and the end offset of each partition. Whatever is not listed has no records. */
export type Offsets = Map<string, { id: string; ends: number[] }>;

export interface Snapshot extends Resolved {
  /** Missing until the first response has set them. */
  offsets?: Offsets;
  /** The ids of the parsing rules, by topic. The first response sets them too. */
  rules?: Record<string, string>;
  /** The matches that a live tail has added. */
  tailed: number;
}

export async function snapshotOf(asked: Search): Promise<Snapshot> {
  return { ...(await resolve(asked)), offsets: asked.pinned && decode(asked.pinned.offsets), tailed: 0 };
}

function endsOf(byPartition: object = {}): number[] {
  const ends: number[] = [];
  for (const [partition, end] of Object.entries(byPartition)) ends[Number(partition)] = Number(String(end));
  return Array.from(ends, (end) => end ?? 0);
}

/** Enough to tell a topic from an earlier one with its name. */
const idChars = 6;

const offsetsOf = ({ _chronik: { snapshot, topic_ids = {} } }: SearchResponse): Offsets =>
  new Map(
    Object.entries(topic_ids).map(([topic, id]) => [
      topic,
      { id: id.slice(0, idChars), ends: endsOf(snapshot[topic]) },
    ]),
  );

/** Returns the topics of earlier that have been deleted since, even if a new one has their name. */
export const goneTopics = (earlier: Offsets, current: Offsets) =>
  [...earlier].filter(([topic, { id }]) => !current.get(topic)?.id.startsWith(id)).map(([topic]) => topic);

/** Lists each partition of current with its end in earlier. That is 0 for one that is new, or did not respond then. */
function limitTo(earlier: Offsets, current: Offsets): Offsets {
  const gone = goneTopics(earlier, current);
  return new Map(
    [...current].map(([topic, { id, ends }]) => {
      const old = gone.includes(topic) ? [] : (earlier.get(topic)?.ends ?? []);
      return [topic, { id, ends: Array.from({ length: Math.max(ends.length, old.length) }, (_, at) => old[at] ?? 0) }];
    }),
  );
}

const exceeds = (searched: Offsets, limit: Offsets) =>
  [...searched].some(([topic, { ends }]) => ends.some((end, at) => end > (limit.get(topic)?.ends[at] ?? 0)));

const topicsWithOtherRules = ({ rules, offsets }: Snapshot, { _chronik }: SearchResponse) =>
  rules && offsets ? [...offsets.keys()].filter((topic) => rules[topic] !== _chronik.rule_ids?.[topic]) : [];

export interface Found {
  response: SearchResponse;
  /** Why records may be missing. */
  failures: string[];
  offsets: Offsets;
}

/** Searches the records of a snapshot. max_offset limits only the partitions that it lists, so a new one costs a retry. */
export async function find(snapshot: Snapshot, body: object, signal: AbortSignal): Promise<Found> {
  let limit = snapshot.offsets;
  for (let attempt = 0; attempt < 4; attempt++) {
    const max_offset = limit && Object.fromEntries([...limit].map(([topic, { ends }]) => [topic, { ...ends }]));
    const response = await search(
      snapshot.topic,
      { ...body, ...optionsOf(snapshot), max_offset },
      signal,
      snapshot.now,
    );
    const searched = offsetsOf(response);
    if (!snapshot.offsets) return { response, failures: failuresOf(response), offsets: searched };
    limit = limitTo(snapshot.offsets, searched);
    if (exceeds(searched, limit)) continue;
    const gone = goneTopics(snapshot.offsets, searched).map(
      (t) => `${t} has been deleted, or can no longer be searched.`,
    );
    const changed = topicsWithOtherRules(snapshot, response).map(
      (t) => `The parsing rules of ${t} have changed. Search again.`,
    );
    return { response, failures: [...gone, ...changed, ...failuresOf(response)], offsets: limit };
  }
  throw new Error("New topics or partitions appear faster than the search can leave them out. Narrow it to one topic");
}

/** In a link, offsets are JSON: {"topic@id":[end,…]}. */
const encode = (offsets: Offsets) =>
  JSON.stringify(Object.fromEntries([...offsets].map(([topic, { id, ends }]) => [`${topic}@${id}`, ends])));

function decode(text: string): Offsets {
  const topics = tryParse(text);
  if (!isObject(topics)) throw new Error("This link was cut off. Ask for all of it, or include newer records");
  return new Map(
    Object.entries(topics).map(([name, ends]) => {
      const [topic = "", id = ""] = name.split("@");
      return [topic, { id, ends: endsOf(Object(ends)) }];
    }),
  );
}

/** Returns a link to the records of a snapshot, or without its offsets to the same search in the same time range. */
export function linkTo({ topic, start, end, now }: Snapshot, offsets?: Offsets, total?: number): string {
  const pinned = { now: offsets && now, snapshot: offsets && encode(offsets) }; // last, so that any cut is noticed
  const path = hrefWith({ topic, from: start, to: end, tail: null, ...pinned }).replaceAll("%2C", ",");
  return location.origin + path + (total ? `#records=${total}` : "");
}

/** Returns how many records a link had when it was copied. That is in the fragment, which any change of the search drops. */
export const totalInLink = () => Number(location.hash.match(/^#records=(\d+)$/)?.[1] ?? 0);
