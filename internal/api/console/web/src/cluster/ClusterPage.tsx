import { get } from "../api/client";
import type { Cluster, Drain, Raft, Transaction } from "../api/types";
import { count, duration, label, shellWord, unknown } from "../lib/format";
import { live, useResource } from "../lib/resource";
import { useSession } from "../session";
import { Badge, Button, Card, Loaded, Page, Stats } from "../ui/basics";
import { Table } from "../ui/Table";
import { Command } from "../ui/toast";
import { Backups } from "./Backups";
import { Brokers } from "./Brokers";
import { confirmCancel, DrainProgress } from "./drains";
import { nameOf, Problems } from "./Problems";

function Reassignments({ cluster }: { cluster: Cluster }) {
  const { can } = useSession();
  return (
    <Card title="Reassignments" actions={<span class="muted">{count(cluster.counts.reassignments)} in progress</span>}>
      <Table
        label="Reassignments"
        rows={cluster.reassignments}
        empty="No partition is being reassigned."
        columns={[
          { title: "Partition", cell: nameOf },
          { title: "Adding", cell: (p) => p.adding.join(", ") },
          { title: "Removing", cell: (p) => p.removing.join(", ") },
          { title: "In sync", cell: (p) => p.isr.join(", ") },
          can.alter_cluster && {
            title: "Actions",
            kind: "actions",
            cell: (p) => (
              <Button kind="quiet" onClick={() => confirmCancel(p, cluster)}>
                Cancel
              </Button>
            ),
          },
        ]}
      />
    </Card>
  );
}

const abortCommand = ({ id, producer_id }: Transaction) =>
  `chronik txn abort ${id ? `-- ${shellWord(id)}` : `--producer ${producer_id}`}`;

const Transactions = ({ open }: { open: Transaction[] }) => (
  <Card title="Open transactions">
    <Table
      label="Open transactions"
      rows={open}
      empty="No transaction blocks a consumer."
      columns={[
        {
          title: "Transaction",
          cell: (t) => (
            <>
              {t.id || `Producer ${t.producer_id}`}
              <small>{t.partitions.slice(0, 3).map(nameOf).join(", ")}</small>
            </>
          ),
        },
        { title: "State", cell: (t) => <Badge tone={t.state === "Hanging" ? "bad" : "plain"}>{t.state}</Badge> },
        { title: "Open for", kind: "number", cell: (t) => duration(t.open_ms) },
        {
          title: "Held records",
          kind: "number",
          cell: (t) => count(t.partitions.reduce((sum, p) => sum + p.held_records, 0)),
        },
        {
          title: "To abort it",
          minor: true,
          cell: (t) => (t.state === "Mirrored" ? "End it at the mirror's source" : <Command text={abortCommand(t)} />),
        },
      ]}
    />
  </Card>
);

const Quorum = ({ raft }: { raft: Raft }) => (
  <Card
    title="Raft quorum"
    actions={
      <span class="muted">
        Term {count(raft.term)} · committed {count(raft.commit_index)} · applied here {count(raft.applied_index)}
      </span>
    }
  >
    <Table
      label="Raft quorum"
      rows={raft.servers}
      columns={[
        { title: "Server", cell: (s) => <span class="mono">{s.id}</span> },
        {
          title: "Role",
          cell: (s) =>
            s.id === raft.leader ? <Badge tone="accent">Leader</Badge> : <Badge>{label(s.suffrage)}</Badge>,
        },
        { title: "Address", minor: true, cell: (s) => s.address },
        {
          title: "Last contact",
          kind: "number",
          cell: (s) => {
            if (s.last_contact_ms >= 0) return duration(s.last_contact_ms);
            return s.id === raft.leader ? unknown : <span class="muted">Not tracked for followers</span>;
          },
        },
      ]}
    />
  </Card>
);

async function load(signal: AbortSignal) {
  const [cluster, raft, { transactions }] = await Promise.all([
    get<Cluster>("cluster", signal),
    get<Raft>("raft", signal),
    get<{ transactions: Transaction[] }>("transactions", signal),
  ]);
  const drains = cluster.brokers.some((b) => b.draining) ? await get<Drain[]>("drains", signal) : [];
  return { cluster, raft, transactions, drains };
}

/**
 * Only a controller can mark a broker as fenced, and it takes some seconds to. So the metadata still calls a dead broker
 * active without a quorum, and the last response does when the console's own node has died.
 */
function withKnownStates(cluster: Cluster, outdated: boolean): Cluster {
  const stateOf = ({ id, state }: Cluster["brokers"][number]) => {
    if (state !== "active") return state;
    if (outdated) return "unknown";
    if (cluster.votes?.away.includes(id)) return "unreachable";
    return cluster.controller < 0 && id !== cluster.node ? "unknown" : state;
  };
  return { ...cluster, brokers: cluster.brokers.map((broker) => ({ ...broker, state: stateOf(broker) })) };
}

export function ClusterPage() {
  const { version, can } = useSession();
  const state = useResource(load, [], live);
  return (
    <Page
      title="Cluster"
      actions={
        state.data && (
          <span class="muted minor">
            ID {state.data.cluster.cluster_id} · Chronik {version}
          </span>
        )
      }
    >
      <Loaded from={state}>
        {({ cluster: reported, raft, transactions, drains }) => {
          const cluster = withKnownStates(reported, state.error !== undefined);
          return (
            <>
              <Problems cluster={cluster} outdated={state.error !== undefined} />
              <Stats
                of={{
                  "Active brokers": `${cluster.brokers.filter((b) => b.state === "active").length} of ${cluster.brokers.length}`,
                  Topics: count(cluster.topics),
                  Partitions: count(cluster.partitions),
                  "Under-replicated": count(cluster.counts.under_replicated),
                  Offline: count(cluster.counts.offline),
                }}
              />
              {drains.map((drain) => (
                <DrainProgress key={drain.broker} drain={drain} />
              ))}
              <Brokers cluster={cluster} drains={drains} />
              <Quorum raft={raft} />
              <Reassignments cluster={cluster} />
              <Transactions open={transactions} />
              {can.see_tenants && <Backups />}
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}
