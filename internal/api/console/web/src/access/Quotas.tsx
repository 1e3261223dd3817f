import { kafka } from "../api/kafka";
import { bytes, count, exact } from "../lib/format";
import { useResource } from "../lib/resource";
import { useSession } from "../session";
import { Button, Card, Loaded } from "../ui/basics";
import { confirm, FormDialog, Input, openDialog, Select, type Values } from "../ui/Dialog";
import { Table } from "../ui/Table";

/** A null name is the default for its type. */
type Entity = { Type: string; Name: string | null }[];

interface Quota {
  Entity: Entity;
  Key: string;
  Value: number;
}

const keys = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];

async function list(signal: AbortSignal): Promise<Quota[]> {
  const { Entries } = await kafka<{ Entries: { Entity: Entity; Values: Omit<Quota, "Entity">[] }[] | null }>(
    "DescribeClientQuotas",
    {},
    undefined,
    signal,
  );
  return (Entries ?? []).flatMap(({ Entity, Values }) => Values.map((value) => ({ Entity, ...value })));
}

const alter = ({ Entity, Key, Value }: Quota, Remove: boolean) =>
  kafka("AlterClientQuotas", { Entries: [{ Entity, Ops: [{ Key, Value, Remove }] }] });
const nameOf = (entity: Entity) =>
  entity.map(({ Type, Name }) => (Name === null ? `default ${Type}` : `${Type} ${exact(Name)}`)).join(", ");

async function set(values: Values) {
  const Entity = ["user", "client-id"]
    .filter(values)
    .map((Type) => ({ Type, Name: values(Type) === "*" ? null : values(Type) }));
  if (Entity.length === 0) throw new Error("Name a user, a client id, or both");
  await alter({ Entity, Key: values("key"), Value: Number(values("value")) }, false);
  return `Set ${values("key")} for ${nameOf(Entity)}`;
}

const SetQuota = () => (
  <FormDialog title="Set quota" submit="Save" onSubmit={set}>
    <div class="columns">
      <Input label="User" name="user" hint="* sets the default" />
      <Input label="Client id" name="client-id" hint="* sets the default" />
    </div>
    <Select label="Quota" name="key" options={keys.map((key) => [key, key])} />
    <Input
      label="Value"
      name="value"
      type="number"
      min={0}
      step="any"
      required
      hint="Bytes a second, percent of a thread, or partitions a second"
    />
  </FormDialog>
);

const confirmDelete = (quota: Quota) =>
  confirm({
    title: `Delete a quota of ${nameOf(quota.Entity)}`,
    submit: "Delete",
    body: `This removes ${quota.Key} from ${nameOf(quota.Entity)}.`,
    run: () => alter(quota, true),
    done: "Deleted the quota",
  });

export function Quotas() {
  const { can } = useSession();
  const quotas = useResource(list, []);
  return (
    <Card
      title="Quotas"
      actions={
        can.alter_configs && (
          <Button kind="primary" icon="plus" onClick={() => openDialog(<SetQuota />)}>
            Set quota
          </Button>
        )
      }
    >
      <Loaded from={quotas}>
        {(all) => (
          <Table
            label="Quotas"
            rows={all}
            empty="No quotas. A quota limits the rate at which a user or client produces, consumes or sends requests."
            columns={[
              { title: "Applies to", cell: (q) => <b>{nameOf(q.Entity)}</b> },
              { title: "Quota", cell: (q) => <span class="mono">{q.Key}</span> },
              {
                title: "Limit",
                kind: "number",
                cell: (q) => (q.Key.includes("byte") ? `${bytes(Number(q.Value))}/s` : count(q.Value)),
              },
              can.alter_configs && {
                title: "Actions",
                kind: "actions",
                cell: (q) => (
                  <Button kind="quiet" onClick={() => confirmDelete(q)}>
                    Delete
                  </Button>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
