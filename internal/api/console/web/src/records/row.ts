import type { Hit, SearchResponse, Wrapped } from "../api/search";
import type { RawRecord } from "../api/types";
import { decodeText, fromBase64, keyText } from "../lib/bytes";
import { isObject, type JsonObject, tryParse } from "../lib/json";
import { deadLetterOf, type FailedJob, failedJobOf } from "./deadLetter";

export interface Position {
  topic: string;
  partition: number;
  offset: number;
  /** With it, the node does not take a topic that was created again for this one. */
  topicId?: string;
}

/** A record in a list, from a search or from a scan. */
export interface Row extends Position {
  timestamp?: number;
  /** Of the search's time field. */
  time?: number;
  key?: string;
  /** As the search API has it: a JSON object as it is, anything else in the field value or value_base64. */
  source: JsonObject;
  wrapped?: Wrapped;
  /** Why the key or the value is not decoded, or may be decoded wrongly. */
  undecoded?: string;
  /** Of a dead letter. */
  job?: FailedJob;
  /** A scan has left out a part of it. */
  cut?: boolean;
}

/** A list keeps no more, so that the page stays quick. */
export const maxRows = 1000;

export const idOf = (at: Position) => `${at.topic}/${at.partition}/${at.offset}`;

export function positionOf(id: string | null): Position | undefined {
  const [, topic, partition, offset] = id?.match(/^([\w.-]+)\/(\d+)\/(\d+)$/) ?? [];
  return topic ? { topic, partition: Number(partition), offset: Number(offset) } : undefined;
}

/** Takes the first sort value of a hit. Without the field, that is null or an extreme number. */
export function sortedTime(sort: Hit["sort"] | undefined): number | undefined {
  const text = String(sort?.[0]);
  if (!(Math.abs(Number(text)) < 2 ** 62)) return undefined;
  return Number(/^\d{18,}$/.test(text) ? text.slice(0, -6) : text); // a date_nanos has nanoseconds
}

export const rowOfHit = ({ _index, _source, fields, sort }: Hit): Row => ({
  topic: _index,
  partition: fields._partition[0],
  offset: fields._offset[0],
  timestamp: fields._timestamp && Number(String(fields._timestamp[0])),
  key: fields._key?.[0],
  time: sortedTime(sort),
  source: _source,
  wrapped: fields._wrapped?.[0],
  undecoded: fields._undecoded?.[0],
  job: failedJobOf(new Map(fields._headers?.map(({ name, value }) => [name, value ?? ""]))),
});

export const rowsOf = ({ hits, _chronik }: SearchResponse): Row[] =>
  hits.hits.map((hit) => ({ ...rowOfHit(hit), topicId: _chronik.topic_ids?.[hit._index] }));

function sourceOf({ value: raw, decoded, cut }: RawRecord): Pick<Row, "source" | "wrapped"> {
  const value = decoded?.value ?? raw;
  if (value === null) return { source: { value }, wrapped: "tombstone" };
  const text = decodeText(fromBase64(value), cut);
  if (text === undefined) return { source: { value_base64: value }, wrapped: "binary" };
  const json = tryParse(text);
  return isObject(json) ? { source: json } : { source: { value: text }, wrapped: "text" };
}

export const rowOfRecord = (topic: string, record: RawRecord): Row => ({
  topic,
  partition: record.partition,
  offset: record.offset,
  timestamp: record.timestamp < 0 ? undefined : record.timestamp,
  key: record.key === null ? undefined : keyText(record.decoded?.key ?? record.key),
  ...sourceOf(record),
  undecoded: record.decoded?.problem || undefined,
  job: deadLetterOf(record),
  cut: record.cut,
});
