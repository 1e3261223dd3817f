import { call, get } from "../api/client";
import { clip, count, toSecond } from "../lib/format";
import { live, reloadAll, useResource } from "../lib/resource";
import { href, useParams } from "../lib/router";
import { useSession } from "../session";
import { Badge, Button, Loaded } from "../ui/basics";
import { closeDialog, confirm, Dialog, Input, openDialog } from "../ui/Dialog";
import { Table } from "../ui/Table";
import { copy, toast } from "../ui/toast";
import { rangeLabel } from "./controls";
import { SaveDialog } from "./SaveDialog";
import { type Definition, pathOf, type SavedSearch, summaryOf } from "./savedSearch";
import { eventTime, queryStringOf, type Search, typedFor } from "./state";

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

/** Returns a function that opens the dialog which saves the search on the screen. */
function useSave(search: Search) {
  const columns = useParams().getAll("column");
  return async (title: string, more: Partial<Definition> = {}) => {
    const query = await queryStringOf(search).catch(() => search.text); // saving it shows the error
    const { topic, timeField, from, to } = search;
    const initial = { topics: topic.split(","), query, columns, time_field: timeField, from, to, ...more };
    openDialog(<SaveDialog title={title} initial={initial} />);
  };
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

function State({ state, above, below, by, notify, silenced_until, last_evaluation: last }: SavedSearch) {
  if (!state) return <span class="muted">No alert</span>;
  const values = (last?.alerts ?? []).filter(({ value }) => value);
  return (
    <>
      {state === "firing" && <Badge tone="bad">Firing</Badge>}
      {state === "ok" && <Badge tone="good">OK</Badge>}
      {state === "unknown" && <Badge tone="warn">Not evaluated</Badge>}
      <small>
        {below === undefined ? `Above ${count(above)}` : `Below ${count(below)}`}
        {by && ` for each ${clip(by, 40)}`}, {notify ? `to ${notify}` : "no messages"}
      </small>
      {values.length > 0 && (
        <small>{values.map((a) => `${clip(a.value ?? "", 40)}: ${count(a.count)}`).join(", ")}</small>
      )}
      {silenced_until && <small>Silenced until {toSecond(Date.parse(silenced_until))}</small>}
      {last?.delivery?.error && (
        <>
          <Badge tone="warn">Messages do not arrive</Badge>
          <small>{last.delivery.error}</small>
        </>
      )}
    </>
  );
}

function Silence({ name, silenced_until }: SavedSearch) {
  const path = `alerts/silences/${encodeURIComponent(name)}`;
  const begin = () =>
    confirm({
      title: `Silence the alert ${name}`,
      submit: "Silence",
      harmless: true,
      body: (
        <Input
          label="For"
          name="for"
          defaultValue="1h"
          required
          hint="Up to 30d. An alert that is firing when the silence ends sends its message then."
        />
      ),
      run: (values) => call("PUT", path, { body: { for: values("for") } }),
      done: `Silenced the alert ${name}`,
    });
  const end = () => call("DELETE", path).then(reloadAll, (error: Error) => toast(error.message));
  return silenced_until ? (
    <Button kind="quiet" label={`End the silence of ${name}`} onClick={end}>
      End the silence
    </Button>
  ) : (
    <Button kind="quiet" label={`Silence ${name}`} onClick={begin}>
      Silence
    </Button>
  );
}

function Actions(saved: SavedSearch) {
  const { name, alert_rule, can_change, notify } = saved;
  const edit = () => openDialog(<SaveDialog title={`Edit the saved search ${name}`} initial={saved} edits={name} />);
  const remove = () =>
    confirm({
      title: `Delete the saved search ${name}`,
      submit: "Delete",
      body: "Its alerts and its metric end too. The records stay.",
      run: () => call("DELETE", pathOf(name)),
      done: `Deleted the saved search ${name}`,
    });
  return (
    <>
      {can_change && (
        <Button kind="quiet" label={`Edit ${name}`} onClick={edit}>
          Edit
        </Button>
      )}
      {can_change && notify && <Silence {...saved} />}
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
  const save = useSave(search);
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
              { title: "State", cell: (s) => <State {...s} /> },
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
          <Button icon="plus" onClick={() => save("Save this search")}>
            Save this search
          </Button>
        )}
      </div>
    </Dialog>
  );
}

export function SavedButton({ search }: { search: Search }) {
  const { read_only } = useSession();
  const save = useSave(search);
  return (
    <>
      <Button onClick={() => openDialog(<SavedDialog search={search} />)}>Saved</Button>
      {!read_only && !search.history && (
        <Button onClick={() => save("Create an alert", { window: "5m", above: 0, from: "", to: "" })}>
          Create alert
        </Button>
      )}
    </>
  );
}
