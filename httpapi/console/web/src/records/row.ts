import type { Hit } from "../api/search";
import type { RawRecord } from "../api/types";
import { decodeText, fromBase64, keyText } from "../lib/bytes";
import { isObject, type JsonObject, tryParse } from "../lib/json";

export interface Position {
  topic: string;
  partition: number;
  offset: number;
}

/** A record in a list, from a search or from a scan. */
export interface Row extends Position {
  timestamp?: number;
  key?: string;
  /** As the search API has it: a JSON object as it is, anything else in the field value or value_base64. */
  source: JsonObject;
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

export const rowOfHit = ({ _index, _source, fields }: Hit): Row => ({
  topic: _index,
  partition: fields._partition[0],
  offset: fields._offset[0],
  timestamp: fields._timestamp && Number(String(fields._timestamp[0])),
  key: fields._key?.[0],
  source: _source,
});

function sourceOf({ value: raw, decoded, cut }: RawRecord): JsonObject {
  const value = decoded?.value ?? raw;
  if (value === null) return { value };
  const text = decodeText(fromBase64(value), cut);
  if (text === undefined) return { value_base64: value };
  const json = tryParse(text);
  return isObject(json) ? json : { value: text };
}

export const rowOfRecord = (topic: string, record: RawRecord): Row => ({
  topic,
  partition: record.partition,
  offset: record.offset,
  timestamp: record.timestamp < 0 ? undefined : record.timestamp,
  key: record.key === null ? undefined : keyText(record.decoded?.key ?? record.key),
  source: sourceOf(record),
  cut: record.cut,
});
