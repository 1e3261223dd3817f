import { useEffect } from "preact/hooks";
import { get, topicPath } from "../api/client";
import type { RawRecord } from "../api/types";
import { decodeText, fromBase64, keyText, shownKey, toHex } from "../lib/bytes";
import { bytes, clip, dateTime } from "../lib/format";
import { useResource } from "../lib/resource";
import { href, topicHref } from "../lib/router";
import { encodeFilter } from "../search/state";
import { useSession } from "../session";
import { Badge, Button, Loaded, Notice } from "../ui/basics";
import { openDialog } from "../ui/Dialog";
import { Icon } from "../ui/Icon";
import { copy } from "../ui/toast";
import { save } from "./export";
import { ProduceDialog } from "./ProduceDialog";
import { idOf, type Position } from "./row";
import { type FieldActions, ValueView } from "./ValueView";

export const readRecord = (at: Position, signal?: AbortSignal) =>
  get<RawRecord>(`${topicPath(at.topic)}/records/${at.partition}-${at.offset}`, signal);

const shown = (data: string | null) => (data === null ? <Badge>null</Badge> : clip(shownKey(keyText(data)), 2000));
const maxHeaders = 100;

function Facts({ at, record }: { at: Position; record: RawRecord }) {
  const facts = {
    Topic: <a href={topicHref(at.topic)}>{at.topic}</a>,
    Partition: at.partition,
    Offset: at.offset,
    Timestamp: record.timestamp < 0 ? "None" : dateTime(record.timestamp),
    Key: shown(record.decoded?.key ?? record.key),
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
          <dl>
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

function Tools({ at, record }: { at: Position; record: RawRecord }) {
  const { can } = useSession();
  const value = () => fromBase64(record.value ?? "");
  const around = { partition: at.partition, start: "offset", at: Math.max(at.offset - 8, 0), mark: idOf(at) };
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
      <a class="button quiet" href={topicHref(at.topic, around)}>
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

/** Reads the record from the log, because a hit has neither the exact bytes nor a null apart from a field of that name. */
export function RecordDetail({ at, actions }: { at: Position; actions?: FieldActions }) {
  const record = useResource((signal) => readRecord(at, signal), [idOf(at)]);
  useEffect(() => {
    document.querySelector(".detail")?.scrollIntoView({ block: "nearest" });
  }, [record.loading]);
  return (
    <Loaded from={record}>
      {(found) => (
        <div class="detail">
          <div class="detail-value">
            {found.decoded?.problem && <Notice tone="warn">Not decoded: {found.decoded.problem}</Notice>}
            {found.value === null ? (
              <>
                <div class="detail-bar">
                  <Tools at={at} record={found} />
                </div>
                <p class="muted">The value is null. In a compacted topic, this tombstone deletes the key.</p>
              </>
            ) : (
              <ValueView
                value={found.value}
                decoded={found.decoded?.value}
                actions={actions}
                tools={<Tools at={at} record={found} />}
              />
            )}
          </div>
          <Facts at={at} record={found} />
        </div>
      )}
    </Loaded>
  );
}
