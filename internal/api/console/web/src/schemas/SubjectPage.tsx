import { useMemo } from "preact/hooks";
import { get } from "../api/client";
import { count, plural } from "../lib/format";
import { tryParse } from "../lib/json";
import { useResource } from "../lib/resource";
import { setParams, useParams } from "../lib/router";
import { indent } from "../records/ValueView";
import { Button, Card, Loaded, Page, Stats } from "../ui/basics";
import { Table } from "../ui/Table";
import { copy } from "../ui/toast";
import { type DiffLine, diff } from "./diff";
import { subjectHref } from "./SchemasPage";

interface Version {
  version: number;
  id: number;
  schemaType?: "PROTOBUF" | "JSON";
  schema: string;
  references?: { name: string; subject: string; version: number }[];
}

const maxLines = 5000;
const typeNames = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };
const signs = { same: " ", added: "+", removed: "-" };

const pathOf = (subject: string) => `subjects/${encodeURIComponent(subject)}`;

const linesOf = ({ schema }: Version) =>
  (tryParse(schema) === undefined ? schema : indent(schema).join("")).trimEnd().split(/\r?\n/);

/** A long text shows only its changes, with some lines around each. */
function Lines({ lines }: { lines: DiffLine[] }) {
  const nearChange = (at: number) => lines.slice(Math.max(at - 3, 0), at + 4).some((line) => line.kind !== "same");
  const changesOnly = lines.length > maxLines && lines.some((line) => line.kind !== "same");
  const shown = (changesOnly ? lines.filter((_, at) => nearChange(at)) : lines).slice(0, maxLines);
  return (
    <>
      <pre class="diff">
        {shown.map(({ kind, text }, at) => (
          <span key={at} class={kind}>{`${signs[kind]} ${text}\n`}</span>
        ))}
      </pre>
      {shown.length < lines.length && <p class="nothing">{count(lines.length - shown.length)} lines are not shown.</p>}
    </>
  );
}

function Choice(props: { label: string; param: string; value: number; options: number[] }) {
  return (
    <label class="version-choice">
      {props.label}
      <select value={props.value} onChange={(event) => setParams({ [props.param]: event.currentTarget.value })}>
        {props.options.map((option) => (
          <option key={option} value={option}>
            {option ? `Version ${option}` : "Nothing"}
          </option>
        ))}
      </select>
    </label>
  );
}

function Comparison({ shown, other, versions }: { shown: Version; other?: Version; versions: number[] }) {
  const lines = useMemo(() => diff(linesOf(other ?? shown), linesOf(shown)), [shown, other]);
  const changed = (kind: DiffLine["kind"]) => lines.filter((line) => line.kind === kind).length;
  const newestFirst = [...versions].reverse();
  return (
    <Card
      actions={
        <>
          <Choice label="Show" param="version" value={shown.version} options={newestFirst} />
          <Choice label="Compare with" param="with" value={other?.version ?? 0} options={[0, ...newestFirst]} />
          <span class="muted actions">
            {other && `${plural(changed("added"), "line")} added, ${count(changed("removed"))} removed`}
            <Button kind="quiet" icon="copy" label="Copy the schema" onClick={() => copy(shown.schema, "the schema")} />
          </span>
        </>
      }
    >
      <Lines lines={lines} />
    </Card>
  );
}

const References = ({ of }: { of: Version }) => (
  <Card title="References">
    <Table
      label="References"
      rows={of.references ?? []}
      columns={[
        { title: "Name", cell: (r) => r.name },
        { title: "Subject", cell: (r) => <a href={subjectHref(r.subject, r.version)}>{r.subject}</a> },
        { title: "Version", kind: "number", cell: (r) => r.version },
      ]}
    />
  </Card>
);

/** Compares with the version before, unless the URL names another or, with 0, none. */
async function load(name: string, wanted: string | null, against: string | null, signal: AbortSignal) {
  const read = (version: string | number) =>
    get<Version>(`${pathOf(name)}/versions/${encodeURIComponent(version)}`, signal);
  const [versions, config, shown] = await Promise.all([
    get<number[]>(`${pathOf(name)}/versions`, signal),
    get<{ compatibilityLevel: string }>(`${pathOf(name)}/config?defaultToGlobal=true`, signal),
    read(wanted ?? "latest"),
  ]);
  const otherVersion = against === null ? versions[versions.indexOf(shown.version) - 1] : Number(against);
  return {
    versions,
    level: config.compatibilityLevel,
    shown,
    other: otherVersion ? await read(otherVersion) : undefined,
  };
}

export function SubjectPage({ name }: { name: string }) {
  const params = useParams();
  const [wanted, against] = [params.get("version"), params.get("with")];
  const subject = useResource((signal) => load(name, wanted, against, signal), [name, wanted, against]);
  return (
    <Page title={name} under={["schemas", "Schemas"]}>
      <Loaded from={subject}>
        {({ versions, level, shown, other }) => (
          <>
            <Stats
              of={{
                Type: typeNames[shown.schemaType ?? "AVRO"],
                Id: shown.id,
                Versions: count(versions.length),
                Compatibility: level,
              }}
            />
            <Comparison shown={shown} other={other} versions={versions} />
            {shown.references && <References of={shown} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
