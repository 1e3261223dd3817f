import { useState } from "preact/hooks";
import { reassign } from "../api/kafka";
import type { PartitionLine, TopicDetail } from "../api/types";
import { bytes, count, plural } from "../lib/format";
import { useSession } from "../session";
import { Badge, Button, Card, Meter, Notice } from "../ui/basics";
import { FormDialog, Input, openDialog } from "../ui/Dialog";
import { Table } from "../ui/Table";
import { AddPartitions } from "./dialogs";

export const Leader = ({ id }: { id: number }) => (id < 0 ? <Badge tone="bad">None</Badge> : <>Broker {id}</>);

export const Replicas = ({ replicas, isr }: { replicas: number[]; isr: number[] }) => (
  <>
    {replicas.map((id) =>
      isr.includes(id) ? (
        <Badge key={id}>{id}</Badge>
      ) : (
        <Badge key={id} tone="warn">
          {id} out of sync
        </Badge>
      ),
    )}
  </>
);

function Reassign({ topic, of: { partition, replicas } }: { topic: string; of: PartitionLine }) {
  const [typed, setTyped] = useState(replicas.join(", "));
  const brokers = typed.match(/\d+/g)?.map(Number) ?? [];
  const start = async () => {
    await reassign(topic, partition, brokers);
    return "Started the reassignment. The cluster page shows it until it completes";
  };
  return (
    <FormDialog title={`Reassign partition ${partition} of ${topic}`} submit="Reassign" onSubmit={start}>
      <Input
        label="Replicas"
        required
        pattern=" *\d+( *, *\d+)* *"
        value={typed}
        onInput={(event) => setTyped(event.currentTarget.value)}
        hint="Broker ids. The first is the preferred leader. A broker that you leave out deletes its copy."
      />
      {brokers.length < replicas.length && (
        <Notice tone="warn">
          The partition will have {plural(brokers.length, "replica")} instead of {replicas.length}.
        </Notice>
      )}
    </FormDialog>
  );
}

export function Partitions({ topic, partitions }: TopicDetail) {
  const { can } = useSession();
  const largest = Math.max(...partitions.map((p) => p.bytes ?? 0));
  const add = topic.can.alter && (
    <Button icon="plus" onClick={() => openDialog(<AddPartitions topic={topic} />)}>
      Add partitions
    </Button>
  );
  return (
    <Card title="Partitions" actions={add}>
      <Table
        label="Partitions"
        rows={partitions}
        columns={[
          { title: "Partition", cell: (p) => <b class="short">{p.partition}</b> },
          { title: "Leader", cell: (p) => <Leader id={p.leader} /> },
          { title: "Replicas", cell: (p) => <Replicas {...p} /> },
          { title: "Start offset", kind: "number", minor: true, cell: (p) => count(p.start) },
          { title: "End offset", kind: "number", cell: (p) => count(p.end) },
          {
            title: "Size",
            kind: "number",
            minor: true,
            cell: (p) => (
              <>
                {bytes(p.bytes)}
                <Meter part={(p.bytes ?? 0) / largest} />
              </>
            ),
          },
          can.alter_cluster && {
            title: "Actions",
            kind: "actions",
            cell: (p) => (
              <Button kind="quiet" onClick={() => openDialog(<Reassign topic={topic.name} of={p} />)}>
                Reassign
              </Button>
            ),
          },
        ]}
      />
    </Card>
  );
}
