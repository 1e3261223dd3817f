import { useState } from "preact/hooks";
import { post } from "../api/client";
import type { GroupDetail, Move, ResetPlan, ResetQuestion } from "../api/types";
import { count, exact, plural, sentence } from "../lib/format";
import { reloadAll, useResource } from "../lib/resource";
import { Badge, Card, Notice } from "../ui/basics";
import { FormDialog, Input, Select } from "../ui/Dialog";
import { Table } from "../ui/Table";

const targets: [string, string][] = [
  ["", "Choose…"],
  ["earliest", "Earliest"],
  ["latest", "Latest"],
  ["time", "A time"],
  ["offset", "An offset"],
  ["shift", "Shift by"],
];

function Effect({ from, to, records }: Move) {
  if (records === null) return <Badge>Starts here</Badge>;
  if (records === 0)
    return <Badge>{from === String(to) ? "No change" : from === "-1" ? "First commit" : "Back within the log"}</Badge>;
  return records > 0 ? (
    <Badge tone="warn">Skips {count(records)}</Badge>
  ) : (
    <Badge tone="accent">Reads {count(-records)} again</Badge>
  );
}

function Preview({ moves, share }: ResetPlan & { share: boolean }) {
  const total = (sign: number) => moves.reduce((sum, move) => sum + Math.max(sign * (move.records ?? 0), 0), 0);
  return (
    <Card title={`Skips ${plural(total(1), "record")}, and reads ${count(total(-1))} again`}>
      <Table
        label="Preview"
        rows={moves}
        columns={[
          { title: "Partition", cell: (m) => m.partition },
          {
            title: share ? "Start offset" : "Committed",
            minor: true,
            kind: "number",
            cell: (m) => (m.from === "-1" ? "None" : BigInt(m.from).toLocaleString("en-US")),
          },
          { title: "New offset", kind: "number", cell: (m) => count(m.to) },
          { title: "Effect", cell: (m) => <Effect {...m} /> },
        ]}
      />
    </Card>
  );
}

/** No target is preselected, and what is sent is exactly the preview. */
export function ResetDialog({ group }: { group: GroupDetail }) {
  const topics = [...new Set(group.offsets.map((o) => o.topic))];
  const only = topics.length === 1 ? topics[0] : undefined;
  const [form, setForm] = useState({ topic: only ?? "", partition: "", to: "", value: "" });
  const { topic, partition, to } = form;
  const needsValue = ["time", "offset", "shift"].includes(to);
  const value = to === "time" ? Date.parse(form.value) : Number(form.value);
  const complete = topic !== "" && to !== "" && (!needsValue || (form.value !== "" && Number.isSafeInteger(value)));
  const question: ResetQuestion = {
    group: group.name,
    topic,
    to,
    value,
    partition: partition === "" ? null : Number(partition),
  };
  const preview = useResource(
    async (signal) => (complete ? post<ResetPlan>("group/preview", question, signal) : undefined),
    [question, complete],
  );
  const plan = preview.loading || preview.error ? undefined : preview.data;
  const reset = async () => {
    await post("group/reset", plan).catch((error) => {
      reloadAll(); // for a new preview
      throw error;
    });
    return `Reset the offsets of ${group.name}`;
  };
  return (
    <FormDialog
      wide
      danger
      title={`Reset the offsets of ${exact(group.name)}`}
      submit="Reset"
      disabled={!plan}
      onSubmit={reset}
    >
      {group.members.length > 0 && (
        <Notice tone="warn">
          The group has {plural(group.members.length, "active member")}. Stop its consumers first.
        </Notice>
      )}
      {group.share && (
        <Notice tone="warn">
          A share group gets every record from the new offset on, even those that it has accepted. The numbers below
          count from its start offset.
        </Notice>
      )}
      <div class="columns">
        <Select
          label="Topic"
          value={topic}
          options={[["", "Choose…"], ...topics.map((name): [string, string] => [name, name])]}
          onChange={(topic) => setForm({ ...form, topic })}
        />
        <Input
          label="Partition"
          type="number"
          min={0}
          placeholder="All"
          value={partition}
          onInput={(event) => setForm({ ...form, partition: event.currentTarget.value })}
        />
        <Select label="Reset to" value={to} options={targets} onChange={(to) => setForm({ ...form, to, value: "" })} />
      </div>
      {to === "time" && (
        <Input
          label="Local time"
          type="datetime-local"
          step={1}
          onInput={(event) => setForm({ ...form, value: event.currentTarget.value })}
        />
      )}
      {needsValue && to !== "time" && (
        <Input
          key={to}
          label={to === "shift" ? "Records; negative goes back" : "Offset"}
          type="number"
          onInput={(event) => setForm({ ...form, value: event.currentTarget.value })}
        />
      )}
      {preview.error && <Notice tone="bad">{sentence(preview.error.message)}</Notice>}
      {plan ? (
        <Preview {...plan} share={group.share} />
      ) : (
        <p class="muted">Choose a topic and a target to see what would change.</p>
      )}
    </FormDialog>
  );
}
