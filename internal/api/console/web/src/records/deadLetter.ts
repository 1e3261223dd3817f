import type { Header, RawRecord } from "../api/types";
import { decodeText, fromBase64 } from "../lib/bytes";

/** The headers that a share group adds to a dead letter (KIP-1191). */
const added = ["topic", "partition", "offset", "group", "delivery.count", "message"].map((n) => `__dlq.errors.${n}`);

export interface FailedJob {
  source: { topic: string; partition: number; offset: number };
  group: string;
  deliveries: number;
  reason: string;
}

export interface DeadLetter extends FailedJob {
  /** Those of the source record. */
  headers: Header[];
  /** Why it has no copy of the record, if that is so. */
  missing?: string;
}

/** Takes the headers of a record, by name. */
export function failedJobOf(headers: Map<string, string>): FailedJob | undefined {
  const [topic = "", partition, offset, group = "", deliveries, reason = ""] = added.map((name) => headers.get(name));
  if (!added.every((name) => headers.has(name)) || !/^[\w.-]+\/\d+\/\d+$/.test(`${topic}/${partition}/${offset}`))
    return undefined;
  const source = { topic, partition: Number(partition), offset: Number(offset) };
  return { source, group, deliveries: Number(deliveries), reason };
}

const textOf = (data: Header["name"]) => decodeText(fromBase64(data ?? "")) ?? "";

export function deadLetterOf(record: RawRecord): DeadLetter | undefined {
  const values = new Map(record.headers.map((h) => [textOf(h.name), textOf(h.value)]));
  const job = failedJobOf(values);
  const empty = !record.key && !record.value ? "it has no key and no value" : undefined;
  const headers = record.headers.filter((h) => !added.includes(textOf(h.name)));
  return job && { ...job, headers, missing: values.get("chronik-dlq-omitted") ?? empty };
}
