import { useEffect, useRef } from "preact/hooks";
import { count, isoTime, plural } from "../lib/format";
import { Exact, fieldOf, type Json, stringify, textOf } from "../lib/json";
import { Button } from "../ui/basics";
import { FormDialog, openDialog, Select, type Values } from "../ui/Dialog";
import { removedSince } from "./feed";
import type { Row } from "./row";

export const maxExported = 10_000;
const maxExportedChars = 200_000_000;

export function save(name: string, parts: BlobPart[]) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** A spreadsheet runs a cell that begins with = + - or @, also after spaces or inside quotes. An apostrophe makes it text. */
function csvCell(value: Json | undefined): string {
  if (value === undefined) return "";
  if (typeof value === "number" || value instanceof Exact) return String(value);
  const text = textOf(value);
  return `"${(/^\s*[=+\-@＝＋－＠]|^[\t\r\n]/.test(text) ? `'${text}` : text).replaceAll('"', '""')}"`;
}

const csvLine = (cells: (Json | undefined)[]) => `${cells.map(csvCell).join(",")}\r\n`;

/** A field that has the name of one of the export's own columns gets the prefix "source.". */
function csvNames(columns: string[]): string[] {
  const own = ["topic", "partition", "offset", "timestamp", "key"];
  const taken = [...own, "value"];
  const unique = (name: string): string => (taken.includes(name) ? unique(`source.${name}`) : name);
  for (const name of columns) taken.push(unique(name));
  return [...own, ...taken.slice(own.length + 1), "value"];
}

const optionalTime = (ms?: number) => (ms === undefined ? undefined : isoTime(ms));

/** JSON Lines has the record's timestamp, for `chronik produce`. CSV has the time that the screen shows. */
function lineOf(row: Row, columns: string[], csv: boolean): string {
  const { topic, partition, offset, key, source, wrapped, undecoded } = row;
  const timestamp = optionalTime(row.timestamp);
  if (!csv) return `${stringify({ topic, partition, offset, timestamp, key, source, wrapped, undecoded })}\n`;
  const time = "time" in row ? optionalTime(row.time) : timestamp;
  const text = wrapped === "tombstone" ? undefined : wrapped === "text" || wrapped === "json" ? source.value : source;
  return csvLine([topic, partition, offset, time, key, ...columns.map((name) => fieldOf(source, name)), text]);
}

interface Props {
  /** Says which records these are. */
  what: string;
  columns?: string[];
  /** How many records the screen has counted. */
  expected?: number;
  /** Throws if a page would lack records. */
  pages: (signal: AbortSignal) => AsyncIterable<Row[]>;
}

function ExportDialog({ what, columns = [], expected = 0, pages }: Props) {
  const control = useRef(new AbortController());
  useEffect(() => () => control.current.abort(), []);
  const run = async (values: Values) => {
    const csv = values("format") === "csv";
    const lines: string[] = [];
    let chars = 0;
    let cut = false;
    let undecoded = 0;
    for await (const page of pages(control.current.signal)) {
      for (const row of page) {
        cut = lines.length === maxExported || chars > maxExportedChars;
        if (cut) break;
        const line = lineOf(row, columns, csv);
        chars += line.length;
        lines.push(line);
        if (row.undecoded) undecoded++;
      }
      if (cut) break;
    }
    const head = csv ? [csvLine(csvNames(columns))] : [];
    const short = !cut && lines.length < expected;
    const part = cut ? `-first-${lines.length}` : short ? `-${lines.length}-of-${expected}` : "";
    save(`records${part}.${values("format")}`, [...head, ...lines]);
    if (short) throw new Error(`The file is incomplete. ${removedSince(lines.length, expected)}`);
    const problems = undecoded > 0 ? `, ${count(undecoded)} with a decoding problem` : "";
    return cut
      ? `Exported only the first ${count(lines.length)} records${problems}. Narrow the search for the rest`
      : `Exported ${plural(lines.length, "record")}${problems}`;
  };
  return (
    <FormDialog title="Export records" submit="Export" keepsPage onSubmit={run}>
      <p>{what}</p>
      <Select
        label="Format"
        name="format"
        hint="In CSV, text that a spreadsheet would run as a formula gets an apostrophe in front."
        options={[
          ["jsonl", "JSON Lines"],
          ["csv", "CSV"],
        ]}
      />
    </FormDialog>
  );
}

export const ExportButton = (props: Props) => (
  <Button kind="quiet" icon="download" onClick={() => openDialog(<ExportDialog {...props} />)}>
    Export
  </Button>
);
