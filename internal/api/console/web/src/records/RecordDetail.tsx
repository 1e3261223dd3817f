import { useEffect } from "preact/hooks";
import { get, topicPath } from "../api/client";
import type { RawRecord, SchemaRef } from "../api/types";
import { decodeText, fromBase64, isPrintable, keyText, shownKey, toHex } from "../lib/bytes";
import { bytes, clip, dateTime, label } from "../lib/format";
import { tryParse } from "../lib/json";
import { useResource } from "../lib/resource";
import { href, isReturning, query, topicHref, useParams } from "../lib/router";
import { encodeFilter } from "../search/state";
import { useSession } from "../session";
import { Badge, Button, Loaded, Notice } from "../ui/basics";
import { openDialog } from "../ui/Dialog";
import { Icon } from "../ui/Icon";
import { copy } from "../ui/toast";
import { deadLetterOf } from "./deadLetter";
import { save } from "./export";
import { ProduceDialog } from "./ProduceDialog";
import { idOf, type Position, type Row } from "./row";
import { type FieldActions, ValueView } from "./ValueView";

export const readRecord = (at: Position, signal?: AbortSignal) =>
  get<RawRecord>(
    `${topicPath(at.topic)}/records/${at.partition}-${at.offset}${query({ topic_id: at.topicId })}`,
    signal,
  );

const shown = (data: string | null) => (data === null ? <Badge>null</Badge> : clip(shownKey(keyText(data)), 2000));
const maxHeaders = 100;

function formatOf(data: string | null, schema?: SchemaRef | null): string {
  if (schema)
    return `${schema.type === "JSON" ? "JSON Schema" : label(schema.type)} ${schema.name}${schema.id ? `, schema ${schema.id}` : ""}`;
  if (data === null) return "Tombstone";
  const text = decodeText(fromBase64(data));
  if (text === undefined || !isPrintable(text)) return "Binary";
  return tryParse(text) === undefined ? "Text" : "JSON";
}

function Facts({ at, record }: { at: Position; record: RawRecord }) {
  const facts = {
    Topic: <a href={topicHref(at.topic)}>{at.topic}</a>,
    Partition: at.partition,
    Offset: at.offset,
    Timestamp: record.timestamp < 0 ? "None" : dateTime(record.timestamp),
    Key: shown(record.decoded?.key ?? record.key),
    ...(record.decoded?.key_schema && { "Key format": formatOf(record.key, record.decoded.key_schema) }),
    Format:
      record.value === null && deadLetterOf(record) ? "No copy" : formatOf(record.value, record.decoded?.value_schema),
    Size: bytes(record.value === null ? 0 : atob(record.value).length),
  };
  return (
    <div class="facts">
      <dl>
        {Object.entries(facts).map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      {record.headers.length > 0 && (
        <>
          <b>Headers{record.headers.length > maxHeaders && ` (the first ${maxHeaders} of ${record.headers.length})`}</b>
          <dl class="headers">
            {record.headers.slice(0, maxHeaders).map((header, index) => (
              <div key={index}>
                <dt>{shown(header.name ?? "")}</dt>
                <dd>{shown(header.value)}</dd>
              </div>
            ))}
          </dl>
        </>
      )}
    </div>
  );
}

function Tools({ at, record, timeField }: { at: Position; record: RawRecord; timeField?: string }) {
  const { can } = useSession();
  const value = () => fromBase64(record.value ?? "");
  const column = useParams().getAll("column");
  const around = timeField
    ? href("search", { topic: at.topic, time: timeField, column, around: idOf(at), mark: idOf(at) })
    : topicHref(at.topic, { partition: at.partition, start: "offset", at: Math.max(at.offset - 8, 0), mark: idOf(at) });
  const key = record.decoded?.key ?? record.key;
  const text = () => decodeText(fromBase64(record.decoded?.value ?? record.value ?? ""));
  const sameKey = key !== null && encodeFilter({ field: "_key", value: keyText(key), exclude: false });
  return (
    <div class="actions">
      {sameKey && (
        <a class="button quiet" href={href("search", { topic: "*", f: sameKey, order: "oldest" })}>
          <Icon name="key" /> Follow key
        </a>
      )}
      <a class="button quiet" href={around}>
        <Icon name="around" /> Surrounding
      </a>
      {can.produce && (
        <Button
          kind="quiet"
          icon="replay"
          onClick={() => openDialog(<ProduceDialog topic={at.topic} original={record} />)}
        >
          Replay
        </Button>
      )}
      <Button
        kind="quiet"
        icon="copy"
        label="Copy the value"
        onClick={() => copy(text() ?? toHex(value()), "the value")}
      />
      <Button
        kind="quiet"
        icon="download"
        label="Download the value"
        onClick={() => save(`${idOf(at).replaceAll("/", "-")}.bin`, [value().slice()])}
      />
    </div>
  );
}

function NoValue({ record }: { record: RawRecord }) {
  const source = deadLetterOf(record)?.source;
  if (!source) return <p class="muted">The value is null. In a compacted topic, this tombstone deletes the key.</p>;
  return (
    <p class="muted">
      This dead letter has no copy of the job's value. The job is at{" "}
      <a href={topicHref(source.topic, { r: idOf(source) })}>{idOf(source)}</a>.
    </p>
  );
}

/** The fields that a search knows a record by, which include the parsed ones. */
function fieldsOf({ source, wrapped }: Partial<Row>) {
  if (!wrapped || !source) return source;
  const { value: _text, value_base64: _bytes, ...parsed } = source;
  return Object.keys(parsed).length > 0 ? parsed : undefined;
}

interface Props {
  at: Position & Partial<Row>;
  actions?: FieldActions;
  /** With it, the topic is searchable. */
  timeField?: string;
}

/** Reads the record from the log, because a hit does not have its exact bytes. */
export function RecordDetail({ at, actions, timeField }: Props) {
  const record = useResource((signal) => readRecord(at, signal), [idOf(at), at.topicId]);
  useEffect(() => {
    if (!isReturning()) document.querySelector(".detail")?.scrollIntoView({ block: "nearest" });
  }, [record.loading]);
  return (
    <Loaded from={record}>
      {(found) => (
        <div class="detail">
          <div class="detail-value">
            {found.decoded?.problem && <Notice tone="warn">Decoding problem: {found.decoded.problem}</Notice>}
            {found.value === null ? (
              <>
                <div class="detail-bar">
                  <Tools at={at} record={found} timeField={timeField} />
                </div>
                <NoValue record={found} />
              </>
            ) : (
              <ValueView
                value={found.value}
                decoded={found.decoded?.value}
                fields={timeField ? fieldsOf(at) : undefined}
                actions={actions}
                tools={<Tools at={at} record={found} timeField={timeField} />}
              />
            )}
          </div>
          <Facts at={at} record={found} />
        </div>
      )}
    </Loaded>
  );
}
