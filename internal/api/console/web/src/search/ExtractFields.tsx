import { useState } from "preact/hooks";
import { call, get, topicPath } from "../api/client";
import { setConfigs, topicResource } from "../api/kafka";
import type { TopicDetail } from "../api/types";
import { clip, count, plural, sentence } from "../lib/format";
import { flatten, type JsonObject, textOf } from "../lib/json";
import { useResource } from "../lib/resource";
import { Badge, Button, Failure, Notice, Skeleton } from "../ui/basics";
import { Dialog, Field, FormDialog, Input, openDialog } from "../ui/Dialog";
import { Table } from "../ui/Table";
import { changedIndex } from "./Rebuilding";
import type { Snapshot } from "./snapshot";
import { optionsOf, queryOf } from "./state";

/** The values of search.parse, search.time.field and search.time.zone. */
interface Rules {
  parse: string;
  time_field: string;
  time_zone: string;
}

interface Previewed {
  value: string;
  fields?: JsonObject;
  fits: boolean;
  unparsed?: string[];
  time?: string;
  /** The time names no zone. */
  local?: boolean;
}

/** As many as the first page of a search has. */
const previewed = 50;

/** Tries rules on the first records of a search. Without rules, the node suggests some. */
function preview(of: Snapshot, rules: Rules | undefined, signal?: AbortSignal) {
  const order = of.oldestFirst ? "asc" : "desc";
  const sort = [{ [of.timeField]: order }, { _offset: order }];
  const search = { query: queryOf(of), ...optionsOf(of), sort, size: previewed, track_total_hits: false };
  return call<Rules & { current: Rules; records: Previewed[] }>("POST", `parse/${encodeURIComponent(of.topic)}`, {
    body: { ...rules, search },
    signal,
    exact: true,
    headers: { "Chronik-Now": String(of.now) },
  });
}

function Outcome({ record: { value, fields = {}, fits, unparsed } }: { record: Previewed }) {
  return (
    <div class="previewed">
      <p class="mono muted">{clip(value, 300)}</p>
      <p>
        {!fits && <Badge tone="warn">{unparsed ? `${unparsed.join(", ")} does not fit` : "no text to read"}</Badge>}{" "}
        {[...flatten(fields)].slice(0, 24).map(([name, field]) => (
          <span class="pair" key={name}>
            <span class="name">{clip(name, 80)}=</span>
            {clip(textOf(field), 120)}{" "}
          </span>
        ))}
      </p>
    </div>
  );
}

function Outcomes({ rules, records }: { rules: Rules; records: Previewed[] }) {
  const unfit = rules.parse ? records.filter((record) => !record.fits) : [];
  const untimed = rules.time_field ? records.filter((record) => !record.time) : [];
  const fit = records.filter((record) => record.fits);
  if (records.length === 0) return <Notice tone="accent">The search has found no record to try a rule on.</Notice>;
  return (
    <>
      {rules.parse && (
        <Notice tone={unfit.length > 0 ? "warn" : "good"}>
          {unfit.length > 0
            ? `Lines that do not fit: ${count(unfit.length)} of ${count(records.length)}. They stay searchable as text.`
            : `The rule fits all ${plural(records.length, "line")}.`}
        </Notice>
      )}
      {untimed.length > 0 && (
        <Notice tone="warn">
          Lines without a readable time in {rules.time_field}: {count(untimed.length)} of {count(records.length)}. They
          keep the time that they have now.
        </Notice>
      )}
      {!rules.time_zone && records.some((record) => record.local) && (
        <Notice tone="warn">
          These times name no time zone, and are read as UTC. If they are local, enter their zone, or alerts will miss
          them.
        </Notice>
      )}
      <Table
        label="Preview"
        rows={[...fit.slice(0, 3), ...unfit, ...fit.slice(3)].slice(0, 8)}
        columns={[{ title: "Line and its fields", cell: (record) => <Outcome record={record} /> }]}
      />
    </>
  );
}

interface Start {
  current: Rules;
  suggested: Rules;
  allowed: boolean;
}

function Editor({ of, start: { current, suggested, allowed } }: { of: Snapshot; start: Start }) {
  const [rules, setRules] = useState(current.parse ? current : suggested);
  const tried = useResource((signal) => preview(of, rules, signal), [rules], { delay: 200 });
  const differs = (other: Rules) =>
    (["parse", "time_field", "time_zone"] as const).some((name) => other[name] !== rules[name].trim());
  const apply = async () => {
    await setConfigs(topicResource(of.topic), {
      "search.parse": rules.parse.trim() || null,
      "search.time.field": rules.time_field.trim() || null,
      "search.time.zone": rules.time_zone.trim() || null,
    });
    changedIndex.set(of.topic);
    return "The rule applies to old and new records";
  };
  return (
    <FormDialog
      title={`Extract fields from ${of.topic}`}
      wide
      submit="Apply"
      disabled={!allowed || !differs(current) || tried.error !== undefined}
      onSubmit={apply}
    >
      <Field
        label="Rule"
        hint="A list of FIELD:FORMAT. _value is a line of text. The formats are json, logfmt, combined, syslog, cri, dissect(%{time} %{message}) and grok(from %{IP:client})."
      >
        {(id) => (
          <textarea
            id={id}
            class="mono"
            rows={2}
            spellcheck={false}
            value={rules.parse}
            onInput={(event) => setRules({ ...rules, parse: event.currentTarget.value })}
          />
        )}
      </Field>
      <Input
        label="Time field"
        hint="The field with the time of the event. Searches then use it as @timestamp."
        value={rules.time_field}
        onInput={(event) => setRules({ ...rules, time_field: event.currentTarget.value })}
      />
      {rules.time_field && (
        <Input
          label="Time zone"
          hint="For times that name none, such as Europe/Berlin. By default UTC."
          value={rules.time_zone}
          onInput={(event) => setRules({ ...rules, time_zone: event.currentTarget.value })}
        />
      )}
      {suggested.parse && differs(suggested) && (
        <Notice tone="accent" action={<Button onClick={() => setRules(suggested)}>Use it</Button>}>
          The suggestion for these lines is <code>{clip(suggested.parse, 200)}</code>
        </Notice>
      )}
      {!suggested.parse && !rules.parse && (
        <Notice tone="accent">No known format fits these lines. Describe them with dissect or grok.</Notice>
      )}
      {!allowed && <Notice tone="warn">To apply a rule, you need the permission to alter this topic's configs.</Notice>}
      {tried.error ? (
        <Notice tone="bad">{sentence(tried.error.message.replace(/^search\.\S+: /, ""))}</Notice>
      ) : (
        <div class="form outcomes" aria-busy={tried.loading}>
          {tried.data ? <Outcomes rules={tried.data} records={tried.data.records} /> : <Skeleton />}
        </div>
      )}
    </FormDialog>
  );
}

async function loadStart(of: Snapshot, signal: AbortSignal): Promise<Start> {
  const [{ topic }, { parse, time_field, time_zone, current }] = await Promise.all([
    get<TopicDetail>(topicPath(of.topic), signal),
    preview(of, undefined, signal),
  ]);
  return { current, suggested: { parse, time_field, time_zone }, allowed: topic.can.alter_configs };
}

function ExtractDialog({ of }: { of: Snapshot }) {
  const start = useResource((signal) => loadStart(of, signal), []);
  if (start.data) return <Editor of={of} start={start.data} />;
  return (
    <Dialog title={`Extract fields from ${of.topic}`} wide>
      {start.error ? <Failure error={start.error} /> : <Skeleton />}
    </Dialog>
  );
}

export const ExtractButton = ({ of }: { of: Snapshot }) => (
  <Button kind="quiet" icon="column" onClick={() => openDialog(<ExtractDialog of={of} />)}>
    Extract fields
  </Button>
);
