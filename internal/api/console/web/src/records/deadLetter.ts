import type { Header, RawRecord } from "../api/types";
import { decodeText, fromBase64 } from "../lib/bytes";
import { type Position, positionOf } from "./row";

/** The headers that a share group adds to a dead letter (KIP-1191). */
const added = ["topic", "partition", "offset", "group", "delivery.count", "message"].map((n) => `__dlq.errors.${n}`);

export interface DeadLetter {
  source: Position;
  group: string;
  /** Those of the source record. */
  headers: Header[];
  /** Why it has no copy of the record, if that is so. */
  missing?: string;
}

const textOf = (data: Header["name"]) => decodeText(fromBase64(data ?? "")) ?? "";

export function deadLetterOf(record: RawRecord): DeadLetter | undefined {
  const values = new Map(record.headers.map((h) => [textOf(h.name), textOf(h.value)]));
  const [topic, partition, offset, group = ""] = added.map((name) => values.get(name));
  const source = positionOf(`${topic}/${partition}/${offset}`);
  if (!source || !added.every((name) => values.has(name))) return undefined;
  const empty = !record.key && !record.value ? "it has no key and no value" : undefined;
  const headers = record.headers.filter((h) => !added.includes(textOf(h.name)));
  return { source, group, headers, missing: values.get("chronik-dlq-omitted") ?? empty };
}
