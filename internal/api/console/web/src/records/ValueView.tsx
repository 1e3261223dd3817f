import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { decodeText, fromBase64, hexDump, isPrintable } from "../lib/bytes";
import { clip, count, neutral } from "../lib/format";
import { flatten, isObject, type Json, type JsonObject, type Scalar, textOf, tokensOf, tryParse } from "../lib/json";
import { Button, Segments } from "../ui/basics";
import { Ansi } from "./Ansi";

/** What a search lets the user do with a field of a record. */
export interface FieldActions {
  filter: (field: string, value: Scalar, exclude: boolean) => void;
  toggleColumn: (field: string) => void;
}

// Browsers take seconds to lay out a megabyte, so the rest comes on demand.
const firstChars = 50_000;
const maxFields = 200;
const maxColoredTokens = 5000;

/** A search reads these names as the record's own fields, not as those of its value. */
const reserved = /^_(id|key|timestamp|offset|partition|headers?|index|source|score|doc|all|type|ignored)$/;

const isScalar = (value: Json): value is Scalar => value !== null && !Array.isArray(value) && !isObject(value);

/** Such as a stack trace, which gets the full width. */
const isMultiline = (value: Json) => typeof value === "string" && value.trim().includes("\n");

function Fields({ object, actions }: { object: JsonObject; actions?: FieldActions }) {
  const fields = [...flatten(object)];
  return (
    <>
      <dl class="fields">
        {fields.slice(0, maxFields).map(([name, value]) => (
          <div key={name} class={isMultiline(value) ? "multiline" : ""}>
            <dt>{clip(name, 200)}</dt>
            <dd>
              <span class={typeof value === "string" ? "" : "literal"}>
                <Ansi text={clip(textOf(value), isMultiline(value) ? firstChars : 2000)} />
              </span>
              {actions && (
                <span class="field-actions">
                  {isScalar(value) && !reserved.test(name) && (
                    <>
                      <Button
                        kind="quiet"
                        icon="plus"
                        label={`Filter for this ${name}`}
                        onClick={() => actions.filter(name, value, false)}
                      />
                      <Button
                        kind="quiet"
                        icon="minus"
                        label={`Exclude this ${name}`}
                        onClick={() => actions.filter(name, value, true)}
                      />
                    </>
                  )}
                  <Button
                    kind="quiet"
                    icon="column"
                    label={`Toggle the column ${name}`}
                    onClick={() => actions.toggleColumn(name)}
                  />
                </span>
              )}
            </dd>
          </div>
        ))}
      </dl>
      {fields.length > maxFields && (
        <p class="muted">The JSON view has {count(fields.length - maxFields)} more fields.</p>
      )}
    </>
  );
}

/** Indents the tokens of the text itself, so that numbers, escapes, order and repeated names stay as they were sent. */
export function indent(text: string): string[] {
  const tokens = tokensOf(text);
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, 40))}`;
  const opens = (token?: string) => token === "{" || token === "[";
  const closes = (token?: string) => token === "}" || token === "]";
  return tokens.map((token, at) => {
    depth += Number(opens(token)) - Number(closes(token));
    if (opens(token)) return closes(tokens[at + 1]) ? token : token + newline();
    if (closes(token)) return opens(tokens[at - 1]) ? token : newline() + token;
    return token === "," ? token + newline() : token === ":" ? ": " : token;
  });
}

function colored(parts: string[]): ComponentChildren {
  return parts.map((part, at) => {
    if (!/^["\w-]/.test(part)) return part;
    return (
      <span key={at} class={parts[at + 1] === ": " ? "name" : part.startsWith('"') ? "string" : "literal"}>
        {part}
      </span>
    );
  });
}

function Code({ parts: raw, color, lines }: { parts: string[]; color?: boolean; lines?: boolean }) {
  const [whole, setWhole] = useState(false);
  const parts = raw.map(neutral);
  const text = parts.join("");
  const long = text.length > firstChars;
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it */}
      <pre class={lines ? "code multiline" : "code"} tabIndex={0}>
        {color && !long && parts.length < maxColoredTokens ? (
          colored(parts)
        ) : (
          <Ansi text={whole ? text : text.slice(0, firstChars)} />
        )}
      </pre>
      {long && !whole && <Button onClick={() => setWhole(true)}>Show all {count(text.length)} characters</Button>}
    </>
  );
}

type View = "Fields" | "JSON" | "Text" | "Hex";

export function ValueView({
  value,
  decoded,
  fields,
  actions,
  tools,
}: {
  value: string;
  /** Replaces the value in every view except Hex. */
  decoded?: string | null;
  /** Replaces the value's own fields. */
  fields?: JsonObject;
  actions?: FieldActions;
  tools: ComponentChildren;
}) {
  const { bytes, text, json } = useMemo(() => {
    const bytes = fromBase64(value);
    const text = decodeText(typeof decoded === "string" ? fromBase64(decoded) : bytes);
    return { bytes, text, json: text === undefined ? undefined : tryParse(text) };
  }, [value, decoded]);
  const views: View[] = [];
  const object = fields ?? json;
  if (isObject(object)) views.push("Fields");
  if (json !== undefined) views.push("JSON");
  if (text !== undefined) views.push("Text");
  views.push("Hex");
  const [view, setView] = useState<View>((text !== undefined && isPrintable(text) && views[0]) || "Hex");
  const parts = useMemo(
    () => (view === "Hex" ? [hexDump(bytes)] : view === "JSON" ? indent(text ?? "") : [text ?? ""]),
    [view, value],
  );
  return (
    <>
      <div class="detail-bar">
        <Segments options={views} current={view} onChoose={setView} />
        {tools}
      </div>
      {text === undefined && <p class="muted">The value is not UTF-8, so it is shown as hex.</p>}
      {view === "Fields" && isObject(object) ? (
        <Fields object={object} actions={actions} />
      ) : (
        <Code key={view} parts={parts} color={view === "JSON"} lines={view === "Text" && isMultiline(text ?? "")} />
      )}
    </>
  );
}
