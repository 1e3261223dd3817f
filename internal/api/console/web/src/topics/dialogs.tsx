import { get, topicPath } from "../api/client";
import { useResource } from "../lib/resource";
import { createTopic, deleteTopic, previewConfig, setConfig, setPartitions, topicResource } from "../api/kafka";
import type { TopicLine } from "../api/types";
import { bytes, count, plural } from "../lib/format";
import { href, navigate, query, topicHref } from "../lib/router";
import { Button, Failure, Notice } from "../ui/basics";
import { Checkbox, confirm, FormDialog, Input, Select, type Values } from "../ui/Dialog";

async function retentionMs(typed: string): Promise<string> {
  const { value } = await previewConfig({ topic: "", name: "retention.ms", value: typed });
  if (value === "0")
    throw new Error("A retention of 0 deletes records soon after they arrive. To keep them forever, use -1");
  if (/^\d+$/.test(typed)) throw new Error("Give the retention a unit, such as 12h or 3d");
  return value ?? typed;
}

async function create(values: Values) {
  const name = values("name");
  const configs: Record<string, string> = {
    "search.enable": String(values("search") !== ""),
    "cleanup.policy": values("policy"),
  };
  const retention = values("retention").trim();
  if (retention) configs["retention.ms"] = await retentionMs(retention);
  await createTopic(name, Number(values("partitions") || -1), Number(values("replicas") || -1), configs);
  navigate(topicHref(name));
  return `Created topic ${name}`;
}

export const CreateTopic = () => (
  <FormDialog title="Create topic" submit="Create" onSubmit={create}>
    <Input label="Name" name="name" required maxLength={249} hint="Letters, digits, dots, underscores and hyphens" />
    <div class="columns">
      <Input label="Partitions" name="partitions" type="number" min={1} max={10_000} placeholder="Default" />
      <Input label="Replication factor" name="replicas" type="number" min={1} max={100} placeholder="Default" />
    </div>
    <Select
      label="Cleanup policy"
      name="policy"
      options={[
        ["delete", "Delete records after the retention time"],
        ["compact", "Compact: keep the latest record of each key"],
      ]}
    />
    <Input
      label="Retention"
      name="retention"
      placeholder="Default"
      hint="Such as 12h or 3d; -1 keeps records forever"
    />
    <Checkbox name="search" defaultChecked>
      Make it searchable
    </Checkbox>
  </FormDialog>
);

export function AddPartitions({ topic }: { topic: TopicLine }) {
  const add = async (values: Values) => {
    await setPartitions(topic.name, Number(values("count")));
    return `${topic.name} has ${values("count")} partitions`;
  };
  return (
    <FormDialog title={`Add partitions to ${topic.name}`} submit="Add" onSubmit={add}>
      <p>Partitions cannot be removed. New records of a key may go to another partition than its earlier ones.</p>
      <Input
        label="New total"
        name="count"
        type="number"
        min={topic.partitions + 1}
        max={10_000}
        required
        hint={`Now ${topic.partitions}`}
      />
    </FormDialog>
  );
}

/** Fails if the name belongs to another topic by now. */
const previewDeletion = ({ name, id }: TopicLine, signal?: AbortSignal) =>
  get<string[]>(`${topicPath(name)}/deletion${query({ topic_id: id })}`, signal);

function Deletion({ topic }: { topic: TopicLine }) {
  const { records, partitions, searchable } = topic;
  const effects = useResource((signal) => previewDeletion(topic, signal), [topic.id]);
  return (
    <>
      <p>
        This deletes {plural(partitions, "partition")} with {records === null ? "all" : `up to ${count(records)}`}{" "}
        records
        {searchable && ", the search index,"} and the offsets that groups have committed in them. It cannot be undone.
        {searchable && " Saved searches and alerts that name the topic will fail."}
      </p>
      <Failure error={effects.error} />
      {effects.data?.map((effect) => (
        <Notice key={effect} tone="warn">
          {effect}
        </Notice>
      ))}
    </>
  );
}

export const confirmDelete = (topic: TopicLine) =>
  confirm({
    title: `Delete topic ${topic.name}`,
    submit: "Delete",
    body: <Deletion topic={topic} />,
    retype: topic.name,
    run: async () => {
      await previewDeletion(topic);
      await deleteTopic(topic.name);
      navigate(href("topics"));
    },
    done: `Deleted topic ${topic.name}`,
  });

export function IndexHeaders({ topic }: { topic: string }) {
  const ask = () =>
    confirm({
      title: `Index the headers of ${topic}`,
      submit: "Index headers",
      harmless: true,
      body: "This sets search.headers=true. The brokers rebuild the topic's index in the background.",
      run: () => setConfig(topicResource(topic), "search.headers", "true"),
      done: "Headers are being indexed. Results say so while they are incomplete",
    });
  return <Button onClick={ask}>Index headers</Button>;
}

export function EnableSearch({ topic }: { topic: TopicLine }) {
  const ask = () =>
    confirm({
      title: `Enable search on ${topic.name}`,
      submit: "Enable search",
      harmless: true,
      body: `This sets search.enable=true. The brokers index its ${bytes(topic.bytes)} of records in the background, and then each new record. An index takes about 0.2 to 0.3 times the uncompressed size of its records on disk.`,
      run: () => setConfig(topicResource(topic.name), "search.enable", "true"),
      done: "Search is enabled. Results say so while they are incomplete",
    });
  return topic.can.alter_configs ? (
    <Button icon="search" onClick={ask}>
      Enable search
    </Button>
  ) : null;
}
