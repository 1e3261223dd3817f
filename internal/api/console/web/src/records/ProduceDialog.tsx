import { useLayoutEffect, useState } from "preact/hooks";
import { get, post, topicPath } from "../api/client";
import type { Base64, Header, Produced, ProduceRequest, RawRecord, SchemaRef } from "../api/types";
import { decodeText, encodeText, fromBase64, fromHex, isPrintable, toBase64, toHex } from "../lib/bytes";
import { label as labelOf } from "../lib/format";
import { tryParse } from "../lib/json";
import { useResource } from "../lib/resource";
import { topicHref } from "../lib/router";
import { Button, Notice } from "../ui/basics";
import { closeDialog, FormDialog, Input, type Values } from "../ui/Dialog";
import { type DeadLetter, deadLetterOf } from "./deadLetter";
import { idOf } from "./row";

export const produce = (topic: string, request: ProduceRequest) =>
  post<Produced>(`${topicPath(topic)}/records`, request);

/** Bytes in a form. Until the user edits them they are sent as they were: a text field changes line ends. */
interface Draft {
  /** With "schema" the text is JSON, which the node encodes. */
  as: "text" | "hex" | "null" | "schema";
  text: string;
  unedited?: Base64;
  /** The line ends to put back after an edit. */
  crlf?: boolean;
}

function draftOf(data: Base64 | null, decoded?: Base64 | null): Draft {
  if (data && decoded) return { as: "schema", text: decodeText(fromBase64(decoded)) ?? "", unedited: data };
  if (data === null) return { as: "null", text: "" };
  const bytes = fromBase64(data);
  const text = decodeText(bytes);
  const crlf = text?.includes("\r");
  const readable = text !== undefined && isPrintable(text) && !(crlf && /\r(?!\n)|(?<!\r)\n/.test(text));
  return { as: readable ? "text" : "hex", text: readable ? text : toHex(bytes, " "), unedited: data, crlf };
}

function bytesOf({ as, text, unedited, crlf }: Draft): Base64 | null {
  if (as === "null") return null;
  return (
    unedited ?? (as === "hex" ? toBase64(fromHex(text)) : encodeText(crlf ? text.replace(/\r?\n/g, "\r\n") : text))
  );
}

function DraftInput({
  label,
  draft,
  rows,
  focus,
  schema,
  onChange,
}: {
  label: string;
  draft: Draft;
  rows: number;
  focus?: boolean;
  schema?: SchemaRef;
  onChange: (draft: Draft) => void;
}) {
  return (
    <div class="draft">
      <span aria-hidden="true">{label}</span>
      <select
        aria-label={`Format of: ${label}`}
        value={draft.as}
        onChange={(event) => onChange({ text: draft.text, as: event.currentTarget.value as Draft["as"] })}
      >
        {schema && (
          <option value="schema">
            JSON as {labelOf(schema.type)}, schema {schema.id}
          </option>
        )}
        <option value="text">Text</option>
        <option value="hex">Hex</option>
        <option value="null">Null</option>
      </select>
      <textarea
        aria-label={label}
        rows={rows}
        data-focus={focus ? "true" : undefined}
        spellcheck={false}
        placeholder={draft.as === "null" ? "null" : ""}
        value={draft.as === "null" ? "" : draft.text}
        onInput={(event) =>
          onChange({
            as: draft.as !== "null" ? draft.as : schema ? "schema" : "text",
            text: event.currentTarget.value,
            crlf: draft.crlf,
          })
        }
      />
    </div>
  );
}

/** The schema of the original's key or value, or else the latest of the topic's subject, if the user may read it. */
function useSchema(subject: string, original: RawRecord | undefined, own?: SchemaRef | null): SchemaRef | undefined {
  const latest = useResource(
    async (signal) => {
      if (original) return undefined;
      const path = `subjects/${encodeURIComponent(subject)}/versions/latest`;
      if (!(await get<string[]>("subjects", signal)).includes(subject)) return undefined;
      const { id, schemaType } = await get<{ id: number; schemaType?: string }>(path, signal);
      return { id, type: schemaType ?? "AVRO", name: "" };
    },
    [subject],
  );
  return own?.id ? own : latest.data;
}

const isJson = (text: string) => typeof tryParse(text) === "object";

const encodedWith = (draft: Draft, schema?: SchemaRef) =>
  draft.as === "schema" && !draft.unedited ? schema : undefined;

const WithoutCopy = ({ source, missing }: DeadLetter) => (
  <FormDialog title="Replay record" submit="Produce" disabled onSubmit={async () => ""}>
    <Notice tone="warn">
      This dead letter has no copy of the record ({missing}). If retention has not deleted the original, replay it from{" "}
      <a href={topicHref(source.topic, { r: idOf(source) })} onClick={closeDialog}>
        {idOf(source)}
      </a>
      .
    </Notice>
  </FormDialog>
);

/** With original, replays that record. A dead letter goes back to its source. */
export function ProduceDialog({ topic, original }: { topic: string; original?: RawRecord }) {
  const decoded = original?.decoded;
  const dead = original && deadLetterOf(original);
  const keySchema = useSchema(`${topic}-key`, original, decoded?.key_schema);
  const valueSchema = useSchema(`${topic}-value`, original, decoded?.value_schema);
  const [key, setKey] = useState(() => draftOf(original?.key ?? null, keySchema && decoded?.key));
  const [value, setValue] = useState(() => draftOf(original ? original.value : "", valueSchema && decoded?.value));
  useLayoutEffect(() => {
    if (valueSchema && !original) setValue((draft) => ({ as: "schema", text: draft.text }));
  }, [valueSchema?.id]);
  const [headers, setHeaders] = useState(() =>
    ((dead ?? original)?.headers ?? []).map((h) => ({ name: draftOf(h.name ?? ""), value: draftOf(h.value) })),
  );
  const change = (index: number, part: object) =>
    setHeaders(headers.map((h, at) => (at === index ? { ...h, ...part } : h)));

  const send = async (values: Values) => {
    const sent: Header[] = headers.map((h) => ({ name: bytesOf(h.name), value: bytesOf(h.value) }));
    if (original)
      sent.push({ name: encodeText("chronik-replayed-from"), value: encodeText(idOf({ ...original, topic })) });
    // The original's producer may hash keys differently, and a key must stay in one partition.
    const from = dead?.source ?? (original && { topic, partition: original.partition });
    const home = from && values("topic") === from.topic && bytesOf(key) === original?.key ? from.partition : null;
    const { partition, offset } = await produce(values("topic"), {
      partition: values("partition") === "" ? home : Number(values("partition")),
      records: [
        {
          timestamp: null,
          key: bytesOf(key),
          value: bytesOf(value),
          headers: sent,
          key_schema: encodedWith(key, keySchema),
          value_schema: encodedWith(value, valueSchema),
        },
      ],
    });
    return `Produced to ${values("topic")}, partition ${partition}, offset ${offset}`;
  };
  const wasJson = isJson(draftOf(original?.value ?? null).text);
  const broken = wasJson && value.as === "text" && !isJson(value.text);
  if (dead?.missing !== undefined) return <WithoutCopy {...dead} />;
  return (
    <FormDialog
      wide
      title={original ? "Replay record" : "Produce record"}
      submit={broken ? "Produce anyway" : "Produce"}
      danger={broken}
      onSubmit={send}
    >
      {dead && (
        <Notice tone="warn">
          Every group that reads {dead.source.topic} sees the copy, not only {dead.group}. The copy has no __dlq.errors
          headers.
        </Notice>
      )}
      <div class="columns">
        <Input label="Topic" name="topic" defaultValue={dead?.source.topic ?? topic} required />
        <Input label="Partition" name="partition" type="number" min={0} placeholder="Automatic" />
      </div>
      <DraftInput label="Key" rows={1} draft={key} schema={keySchema} onChange={setKey} />
      <DraftInput label="Value" rows={8} focus={!original} draft={value} schema={valueSchema} onChange={setValue} />
      {broken && (
        <Notice tone="warn">The original is JSON, but this value is not valid JSON. Consumers may fail on it.</Notice>
      )}
      {headers.map((header, index) => (
        <div class="columns" key={index}>
          <DraftInput
            label={`Header ${index + 1}`}
            rows={1}
            draft={header.name}
            onChange={(name) => change(index, { name })}
          />
          <DraftInput
            label={`Header ${index + 1} value`}
            rows={1}
            draft={header.value}
            onChange={(value) => change(index, { value })}
          />
          <Button
            kind="quiet"
            icon="close"
            label={`Remove header ${index + 1}`}
            onClick={() => setHeaders(headers.filter((h) => h !== header))}
          />
        </div>
      ))}
      <div>
        <Button icon="plus" onClick={() => setHeaders([...headers, { name: draftOf(""), value: draftOf("") }])}>
          Add header
        </Button>
      </div>
      {original && (
        <p class="muted">
          The copy gets a new timestamp and the header chronik-replayed-from. Bytes that you do not edit stay as they
          are.
        </p>
      )}
    </FormDialog>
  );
}
