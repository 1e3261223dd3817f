import { useState } from "preact/hooks";
import { call, get } from "../api/client";
import { clip, count } from "../lib/format";
import { live, useResource } from "../lib/resource";
import { href, useParams } from "../lib/router";
import { Badge, Button, Loaded, Notice } from "../ui/basics";
import { closeDialog, confirm, Dialog, FormDialog, Input, openDialog, type Values } from "../ui/Dialog";
import { Table } from "../ui/Table";
import { copy } from "../ui/toast";
import { useSession } from "../session";
import { rangeLabel } from "./controls";
import { eventTime, queryStringOf, type Search, typedFor } from "./state";

interface SavedSearch {
  name: string;
  topics: string[];
  query: string;
  columns: string[];
  window?: string;
  time_field: string;
  from?: string;
  to?: string;
  owner: string;
  can_change: boolean;
  last_evaluation?: { count: number | null; error?: string; warning?: string };
  alert_rule?: string;
}

const pathOf = (name: string) => `searches/${encodeURIComponent(name)}`;
const summaryOf = ({ topics, query }: SavedSearch) => clip(`${topics.join(",")}: ${query}`, 120);

/** Without a time range of its own, a search opens with the one that its alert counts. */
const rangeOf = ({ from = "", to = "", window }: SavedSearch): [string, string] =>
  from || to || !window ? [from, to] : [`-${window}`, ""];

function linkOf(saved: SavedSearch) {
  const [from, to] = rangeOf(saved);
  const time = saved.time_field === eventTime ? null : saved.time_field;
  return href("search", {
    topic: saved.topics.join(","),
    q: typedFor(saved.query),
    column: saved.columns,
    from,
    to,
    time,
  });
}

function SaveDialog({ search, query, existing }: { search: Search; query: string; existing: SavedSearch[] }) {
  const columns = useParams().getAll("column");
  const [name, setName] = useState("");
  const [typedWindow, setWindow] = useState<string>();
  const replaced = existing.find((one) => one.name === name);
  const window = typedWindow ?? replaced?.window ?? "";
  const save = async (values: Values) => {
    const body = {
      topics: search.topic.split(","),
      query: values("query"),
      columns,
      window: window.trim(),
      time_field: search.timeField,
      from: search.from,
      to: search.to,
    };
    await call("PUT", pathOf(name), { body });
    return `${replaced ? "Replaced" : "Saved"} the search ${name}`;
  };
  return (
    <FormDialog title="Save this search" submit="Save" keepsPage onSubmit={save}>
      <Input label="Name" required maxLength={100} onInput={(event) => setName(event.currentTarget.value.trim())} />
      {replaced && (
        <Notice tone="warn">
          This replaces the search <code>{summaryOf(replaced)}</code>
          {replaced.window && !window.trim() && ". Without a window, its alert stops."}
        </Notice>
      )}
      <Input
        label="Query"
        name="query"
        defaultValue={query}
        hint={`It opens with this time range: ${search.from || search.to ? rangeLabel(search.from, search.to) : "the window, or else all time"}.`}
      />
      <Input
        label="Window"
        value={window}
        onInput={(event) => setWindow(event.currentTarget.value)}
        placeholder="None"
        hint="With a window such as 5m, the cluster counts the matches every minute, so that Prometheus can alert on them."
      />
    </FormDialog>
  );
}

const RuleDialog = ({ name, rule }: { name: string; rule: string }) => (
  <Dialog wide title={`Alert rule for ${name}`}>
    <div class="form">
      <p>Save this as a file, and add it to rule_files in the configuration of a Prometheus that scrapes all nodes.</p>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it */}
      <pre class="code" tabIndex={0}>
        {rule}
      </pre>
      <div class="form-actions">
        <Button icon="copy" onClick={() => copy(rule, "the rule")}>
          Copy
        </Button>
      </div>
    </div>
  </Dialog>
);

function Matches({ window, last_evaluation: last }: SavedSearch) {
  if (!last) return <span class="muted">No window</span>;
  if (last.count !== null)
    return (
      <>
        {count(last.count)}&nbsp;in&nbsp;{window}
        {last.warning && (
          <>
            {" "}
            <Badge tone="warn">Check the query</Badge>
            <small>{last.warning}</small>
          </>
        )}
      </>
    );
  return (
    <>
      <Badge tone="warn">Unknown</Badge>
      <small>{last.error}</small>
    </>
  );
}

function Actions({ name, alert_rule, can_change }: SavedSearch) {
  const remove = () =>
    confirm({
      title: `Delete the saved search ${name}`,
      submit: "Delete",
      body: "Its metric disappears too. The records stay.",
      run: () => call("DELETE", pathOf(name)),
      done: `Deleted the saved search ${name}`,
    });
  return (
    <>
      {alert_rule && (
        <Button
          kind="quiet"
          label={`Alert rule for ${name}`}
          onClick={() => openDialog(<RuleDialog name={name} rule={alert_rule} />)}
        >
          Alert rule
        </Button>
      )}
      {can_change && (
        <Button kind="quiet" label={`Delete ${name}`} onClick={remove}>
          Delete
        </Button>
      )}
    </>
  );
}

function SavedDialog({ search }: { search: Search }) {
  const { read_only } = useSession();
  const list = useResource(
    async (signal) => (await get<{ searches: SavedSearch[] }>("searches", signal)).searches,
    [],
    live,
  );
  const save = async () => {
    const query = await queryStringOf(search).catch(() => search.text); // saving it shows the error
    openDialog(<SaveDialog search={search} query={query} existing={list.data ?? []} />);
  };
  return (
    <Dialog wide title="Saved searches">
      <Loaded from={list}>
        {(searches) => (
          <Table
            label="Saved searches"
            rows={searches}
            empty="No search has been saved."
            columns={[
              {
                title: "Name",
                cell: (s) => (
                  <>
                    <a href={linkOf(s)} onClick={closeDialog}>
                      {s.name}
                    </a>
                    <small class="mono">{summaryOf(s)}</small>
                    <small>{rangeLabel(...rangeOf(s))}</small>
                  </>
                ),
              },
              { title: "Matches", cell: (s) => <Matches {...s} /> },
              {
                title: "Actions",
                kind: "actions",
                cell: (s) => <Actions {...s} can_change={s.can_change && !read_only} />,
              },
            ]}
          />
        )}
      </Loaded>
      <div class="card-foot center">
        {read_only || search.history ? (
          <span class="muted">You cannot save a search, because {read_only || "History is on"}.</span>
        ) : (
          <Button icon="plus" disabled={!list.data} onClick={save}>
            Save this search
          </Button>
        )}
      </div>
    </Dialog>
  );
}

export const SavedButton = ({ search }: { search: Search }) => (
  <Button onClick={() => openDialog(<SavedDialog search={search} />)}>Saved</Button>
);
