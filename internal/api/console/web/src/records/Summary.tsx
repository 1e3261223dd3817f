import { fromBase64, isPrintable, toHex } from "../lib/bytes";
import { clip, plural } from "../lib/format";
import { flatten, stringify, textOf } from "../lib/json";
import { useSession } from "../session";
import { Badge, type Tone } from "../ui/basics";

import { Ansi } from "./Ansi";
import type { FailedJob } from "./deadLetter";
import { idOf, type Row } from "./row";

export const levelFields = ["level", "severity", "severity_text", "log.level", "status"];

/** The color of a log level or a status. */
export function toneOf(value: string): Tone | undefined {
  if (/^(err|fatal|crit|panic|fail)/i.test(value)) return "bad";
  return /^warn/i.test(value) ? "warn" : undefined;
}

/** Marks the words of the query. It works on text nodes, so a record cannot bring markup. */
export function Marked({ text, words }: { text: string; words: string[] }) {
  const shown = clip(text, 400);
  if (words.length === 0) return <Ansi text={shown} />;
  const pattern = new RegExp(`(${words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join("|")})`, "i");
  const marked = (piece: string) =>
    piece.split(pattern).map((part, index) => (index % 2 ? <mark key={index}>{part}</mark> : part));
  return <Ansi text={shown} each={marked} />;
}

const Binary = ({ bytes }: { bytes: Uint8Array }) => (
  <>
    <Badge>binary</Badge> <span class="muted">{toHex(bytes.subarray(0, 48), " ")}</span>
  </>
);

export const JobFailure = ({ job: { source, deliveries, reason } }: { job: FailedJob }) => (
  <span class="pair">
    <Badge tone="warn">failed job</Badge> {clip(reason, 80)}{" "}
    <span class="muted">
      {idOf(source)}, delivered {plural(deliveries, "time")}
    </span>{" "}
  </span>
);

/** A value in one line: the level and the message first, if it has them. */
export function Summary({
  row: { source, wrapped, job },
  words,
  without,
}: {
  row: Row;
  words: string[];
  without: string[];
}) {
  const { message_fields = [] } = useSession();
  const fields = flatten(source);
  const { value, value_base64 } = source;
  if (wrapped === "tombstone") return <Badge>{job ? "no copy" : "tombstone"}</Badge>;
  if (wrapped === "json") return <Marked text={stringify(value)} words={words} />;
  if (wrapped === "text" && typeof value === "string") {
    return isPrintable(value) ? (
      <Marked text={value} words={words} />
    ) : (
      <Binary bytes={new TextEncoder().encode(value)} />
    );
  }
  if (wrapped === "binary" && typeof value_base64 === "string") {
    return <Binary bytes={fromBase64(value_base64.slice(0, 64))} />;
  }
  for (const name of without) fields.delete(name);
  const take = (names: string[]) => {
    const name = names.find((one) => typeof fields.get(one) === "string");
    const text = name && String(fields.get(name));
    if (name) fields.delete(name);
    return text;
  };
  const level = take(levelFields);
  const message = take(message_fields);
  return (
    <>
      {level && <span class={`badge level ${toneOf(level) ?? "plain"}`}>{clip(level, 20)}</span>}
      {message && (
        <span class="pair">
          <Marked text={message} words={words} />
        </span>
      )}
      {[...fields].slice(0, 16).map(([name, field]) => (
        <span class="pair" key={name}>
          <span class="name">{clip(name, 80)}=</span>
          <span class={message ? "muted" : ""}>
            <Marked text={textOf(field)} words={words} />
          </span>{" "}
        </span>
      ))}
    </>
  );
}
