// The dialog that saves a search, makes an alert of it, or edits either.
import { useState } from "preact/hooks";
import { call, get, post } from "../api/client";
import { count, duration, plural, sentence, units } from "../lib/format";
import { reloadAll, useResource } from "../lib/resource";
import { Button, Notice } from "../ui/basics";
import { FormDialog, Input, Select } from "../ui/Dialog";
import { rangeLabel } from "./controls";
import { type Definition, pathOf, type SavedSearch, summaryOf } from "./savedSearch";

/** The fields of the form. */
interface Draft {
  topics: string;
  query: string;
  window: string;
  when: string;
  threshold: string;
  by: string;
  notify: string;
}

const draftOf = ({ topics, query, window = "", above, below, by = "", notify = "" }: Definition): Draft => ({
  topics: topics.join(","),
  query,
  window,
  when: above !== undefined ? "above" : below !== undefined ? "below" : "",
  threshold: String(above ?? below ?? ""),
  by,
  notify,
});

function definitionOf({ columns, time_field, from, to }: Definition, draft: Draft): Definition {
  const topics = draft.topics.split(",").map((topic) => topic.trim());
  const search = { topics, query: draft.query, columns, window: draft.window.trim(), time_field, from, to };
  if (!draft.when) return search;
  const threshold = draft.threshold === "" ? leastOf(draft.when) : Number(draft.threshold);
  return { ...search, [draft.when]: threshold, by: draft.by.trim(), notify: draft.notify };
}

const leastOf = (when: string) => (when === "below" ? 1 : 0);

interface Replay {
  fired: number;
  minutes: number;
  lowest: number;
  highest: number;
  partial?: boolean;
  warning?: string;
}

function Preview({ definition }: { definition: Definition }) {
  const request = { ...definition, notify: undefined };
  const { data, error, loading } = useResource((signal) => post<Replay>("alerts/preview", request, signal), [request], {
    delay: 300,
  });
  if (error && !loading) return <Notice tone="warn">There is no preview: {error.message}</Notice>;
  if (!data || loading) return <Notice tone="plain">Checking the last 24 hours…</Notice>;
  const times = `${data.partial ? "at least " : ""}${plural(data.fired, "time")}`;
  return (
    <Notice tone={data.warning ? "warn" : "accent"}>
      In the last 24 hours, this alert would have fired <b>{times}</b>
      {data.fired > 0 && `, for ${duration(data.minutes * units.m)} in all`}. The count was between {count(data.lowest)}{" "}
      and {count(data.highest)}.{data.warning && ` ${sentence(data.warning)}`}
    </Notice>
  );
}

function Target({ value, onChange }: { value: string; onChange: (value: string) => void }) {
  const { data: names } = useResource(
    async (signal) => (await get<{ targets: string[] }>("alerts/targets", signal)).targets,
    [],
  );
  const [test, setTest] = useState<{ target: string; tone: "plain" | "good" | "bad"; text: string }>();
  const send = () => {
    setTest({ target: value, tone: "plain", text: "Sending…" });
    call("POST", `alerts/targets/${encodeURIComponent(value)}/test`).then(
      () => setTest({ target: value, tone: "good", text: `Target ${value} has accepted a test message.` }),
      (error: Error) => setTest({ target: value, tone: "bad", text: sentence(error.message) }),
    );
  };
  const known = [...new Set([...(names ?? []), value])].filter(Boolean);
  return (
    <>
      <Select
        label="Notify"
        value={value}
        onChange={onChange}
        options={[["", "No messages"], ...known.map((name): [string, string] => [name, name])]}
        hint={names?.length === 0 ? "You have no targets. The operator defines them with --notify-targets." : undefined}
      />
      {value && (
        <div>
          <Button onClick={send}>Send a test message</Button>
        </div>
      )}
      {test?.target === value && <Notice tone={test.tone}>{test.text}</Notice>}
    </>
  );
}

interface Props {
  title: string;
  initial: Definition;
  /** The name of the search that is edited. */
  edits?: string;
}

export function SaveDialog({ title, initial, edits }: Props) {
  const list = useResource((signal) => get<{ searches: SavedSearch[] }>("searches", signal), []);
  const [name, setName] = useState(edits ?? "");
  const [typed, setTyped] = useState<Partial<Draft>>({});
  const replaced = edits ? undefined : list.data?.searches.find((one) => one.name === name);
  const own = draftOf(initial);
  // A search that replaces an alert keeps that, unless the user says otherwise.
  const kept = replaced && !own.when ? { ...draftOf(replaced), topics: own.topics, query: own.query } : own;
  const draft = { ...kept, ...typed };
  const definition = definitionOf(initial, draft);
  const set = (field: keyof Draft) => (value: string) => setTyped((old) => ({ ...old, [field]: value }));
  const bind = (field: keyof Draft) => ({
    name: field,
    value: draft[field],
    onInput: (event: { currentTarget: HTMLInputElement }) => set(field)(event.currentTarget.value),
  });
  const save = async () => {
    const onlyNew = edits || replaced ? "" : "?create=true";
    await call("PUT", pathOf(name) + onlyNew, { body: definition }).catch((error) => {
      reloadAll(); // if the name has been taken meanwhile, the dialog then shows what it would replace
      throw error;
    });
    return `${replaced ? "Replaced" : "Saved"} the search ${name}`;
  };
  const { from = "", to = "" } = initial;
  return (
    <FormDialog title={title} submit="Save" keepsPage onSubmit={save}>
      {edits ? (
        <Input label="Topics" required {...bind("topics")} />
      ) : (
        <Input label="Name" required maxLength={100} onInput={(event) => setName(event.currentTarget.value.trim())} />
      )}
      {replaced && (
        <Notice tone="warn">
          This replaces the search <code>{summaryOf(replaced)}</code>
          {replaced.window && !definition.window && !draft.when && ". Without a window, its alert stops."}
        </Notice>
      )}
      <Input
        label="Query"
        {...bind("query")}
        hint={`It opens with this time range: ${from || to ? rangeLabel(from, to) : "the window, or else all time"}.`}
      />
      <div class="columns">
        <Input
          label="Window"
          {...bind("window")}
          placeholder={draft.when ? "5m" : "None"}
          hint="The cluster counts the matches of this period every minute."
        />
        <Select
          label="Alert"
          value={draft.when}
          onChange={(when) => setTyped((old) => ({ ...old, when, threshold: "" }))}
          options={[
            ["", "Never"],
            ["above", "Above a count"],
            ["below", "Below a count"],
          ]}
        />
      </div>
      {draft.when && (
        <>
          <div class="columns">
            <Input
              label="Threshold"
              type="number"
              min={leastOf(draft.when)}
              {...bind("threshold")}
              placeholder={String(leastOf(draft.when))}
            />
            <Input label="For each value of" {...bind("by")} placeholder="A field, or none" />
          </div>
          <Preview definition={definition} />
          <Target value={draft.notify} onChange={set("notify")} />
        </>
      )}
    </FormDialog>
  );
}
