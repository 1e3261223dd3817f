import { electPreferredLeaders, kafka } from "../api/kafka";
import type { Broker, Cluster, Drain } from "../api/types";
import { bytes, count, label, unknown } from "../lib/format";
import { useResource } from "../lib/resource";
import { useSession } from "../session";
import { Badge, Button, Card, Meter, WithCommands } from "../ui/basics";
import { confirm } from "../ui/Dialog";
import { Table } from "../ui/Table";
import { Command } from "../ui/toast";
import { confirmDrain, confirmUndo } from "./drains";

function Disk({ broker }: { broker: number }) {
  type Dirs = { Dirs: { TotalBytes: number; UsableBytes: number }[] };
  const { data, error } = useResource(
    (signal) => kafka<Dirs>("DescribeLogDirs", { Topics: [] }, broker, signal),
    [broker],
    { every: 30_000 },
  );
  const dir = data?.Dirs[0];
  if (!dir || error || dir.TotalBytes <= 0) return <>{unknown}</>;
  const used = 1 - dir.UsableBytes / dir.TotalBytes;
  return (
    <>
      {bytes(dir.UsableBytes)} free
      <Meter part={used} tone={used > 0.9 ? "bad" : "accent"} />
      <small>
        {Math.floor(used * 100)}% used{used > 0.9 && ": almost full"}
      </small>
    </>
  );
}

const confirmElection = () =>
  confirm({
    title: "Elect preferred leaders",
    submit: "Elect",
    harmless: true,
    body: (
      <>
        <p>Each partition's first replica becomes its leader, if it is in sync.</p>
        <Command text="chronik cluster elect" />
      </>
    ),
    run: electPreferredLeaders,
    done: "Elected the preferred leaders",
  });

export function Brokers({ cluster: { brokers, controller }, drains }: { cluster: Cluster; drains: Drain[] }) {
  const { can } = useSession();
  const state = (b: Broker) => (
    <>
      <Badge tone={b.state === "active" ? "good" : b.state === "fenced" || b.state === "unreachable" ? "bad" : "warn"}>
        {b.state === "fenced" ? "Down" : label(b.state)}
      </Badge>
      {b.id === controller && <Badge tone="accent">Controller</Badge>}
      {b.draining && (
        <Badge tone="warn">
          {drains.some((d) => d.broker === b.id && d.done && !d.stuck) ? "Drained" : "Draining"}
        </Badge>
      )}
    </>
  );
  const several = brokers.length > 1;
  return (
    <Card
      title="Brokers"
      actions={several && can.alter_cluster && <Button onClick={confirmElection}>Elect preferred leaders</Button>}
    >
      <Table
        label="Brokers"
        rows={brokers}
        columns={[
          {
            title: "Broker",
            cell: (b) => (
              <>
                <b>Broker {b.id}</b>
                <small>
                  {b.host}
                  <span class="port">:{b.port}</span>
                  {b.rack && ` · ${b.rack}`}
                </small>
              </>
            ),
          },
          { title: "State", cell: state },
          several && {
            title: "Safe to stop",
            minor: true,
            cell: (b) =>
              b.needed || b.outage ? (
                <>
                  No
                  <small>
                    <WithCommands>{b.needed || b.outage}</WithCommands>
                  </small>
                </>
              ) : (
                "Yes"
              ),
          },
          { title: "Leaders", kind: "number", cell: (b) => count(b.leaders) },
          { title: "Replicas", kind: "number", minor: true, cell: (b) => count(b.replicas) },
          {
            title: "Disk",
            kind: "number",
            minor: true,
            cell: (b) => (b.state === "fenced" ? unknown : <Disk broker={b.id} />),
          },
          several &&
            can.alter_configs && {
              title: "Actions",
              kind: "actions",
              cell: (b) => (
                <Button kind="quiet" onClick={() => (b.draining ? confirmUndo(b) : confirmDrain(b))}>
                  {b.draining ? "Undo drain" : "Drain"}
                </Button>
              ),
            },
        ]}
      />
    </Card>
  );
}
