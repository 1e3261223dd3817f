import type { Cluster, ClusterPartition, Transaction } from "../api/types";
import { plural } from "../lib/format";
import { Button, Notice, type Tone } from "../ui/basics";
import { openDialog } from "../ui/Dialog";
import { Runbook } from "./Runbook";

export const nameOf = (p: Pick<ClusterPartition, "tenant" | "topic" | "partition">) =>
  `${p.tenant ? `${p.tenant}/` : ""}${p.topic}-${p.partition}`;

const some = (partitions: Parameters<typeof nameOf>[0][]) =>
  partitions.slice(0, 6).map(nameOf).join(", ") + (partitions.length > 6 ? ", …" : "");

interface Problem {
  found: boolean;
  tone: Tone;
  title: string;
  detail: string;
  runbook?: string;
}

/** The worst first. */
function problemsOf(cluster: Cluster, transactions: Transaction[]): Problem[] {
  const { counts } = cluster;
  const fenced = cluster.brokers.filter((broker) => broker.state === "fenced").map((broker) => broker.id);
  const hanging = transactions.filter((one) => one.state === "Hanging").length;
  const partitions = (n: number, tone: Tone, state: string, detail: string, runbook: string): Problem => ({
    found: n > 0,
    tone,
    title: `${plural(n, "partition")} ${state}`,
    detail,
    runbook,
  });
  const problems: Problem[] = [
    {
      found: cluster.controller < 0,
      tone: "bad",
      title: "No controller",
      detail: "The metadata cannot change, and no leader can be elected.",
      runbook: "ChronikNoController",
    },
    partitions(
      counts.offline,
      "bad",
      "offline",
      `No reads or writes: ${some(cluster.offline)}`,
      "ChronikPartitionsOffline",
    ),
    partitions(counts.incomplete, "bad", "with missing records", some(cluster.incomplete), "ChronikRecordsMissing"),
    partitions(
      counts.under_min_isr,
      "bad",
      "below min.insync.replicas",
      `Writes with acks=all fail: ${some(cluster.under_min_isr)}`,
      "ChronikBelowMinISR",
    ),
    {
      found: fenced.length > 0,
      tone: "warn",
      title: `${plural(fenced.length, "broker")} fenced`,
      detail: `Down, or cut off from the controller: broker ${fenced.join(", ")}`,
      runbook: "ChronikNodeNotReady",
    },
    partitions(
      counts.under_replicated,
      "warn",
      "under-replicated",
      some(cluster.under_replicated),
      "ChronikUnderReplicated",
    ),
    {
      found: hanging > 0,
      tone: "warn",
      title: plural(hanging, "hanging transaction"),
      detail: "Consumers with read_committed wait until it is aborted. See Open transactions below.",
    },
  ];
  return problems.filter((problem) => problem.found);
}

export function Problems({ cluster, transactions }: { cluster: Cluster; transactions: Transaction[] }) {
  const problems = problemsOf(cluster, transactions);
  if (problems.length === 0)
    return (
      <Notice tone="good">
        <b>The cluster is healthy.</b> Every partition has a leader, and all replicas are in sync.
      </Notice>
    );
  return (
    <div class="prose">
      {problems.map(({ tone, title, detail, runbook }) => (
        <Notice
          key={title}
          tone={tone}
          action={runbook && <Button onClick={() => openDialog(<Runbook name={runbook} />)}>Runbook</Button>}
        >
          <b>{title}</b>
          <p>{detail}</p>
        </Notice>
      ))}
    </div>
  );
}
