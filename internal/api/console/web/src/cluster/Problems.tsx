import { useEffect } from "preact/hooks";
import type { Cluster, ClusterPartition } from "../api/types";
import { useParams } from "../lib/router";
import { Button, Notice } from "../ui/basics";
import { openDialog } from "../ui/Dialog";
import { Runbook } from "./Runbook";

export const nameOf = (p: Pick<ClusterPartition, "tenant" | "topic" | "partition">) =>
  `${p.tenant ? `${p.tenant}/` : ""}${p.topic}-${p.partition}`;

/** Shows the node's verdict, as `chronik status` does. An outdated one must not call the cluster healthy. */
export function Problems({ cluster: { problems, counts }, outdated }: { cluster: Cluster; outdated: boolean }) {
  const linked = useParams().get("runbook"); // from a notification
  useEffect(() => {
    if (linked && /^\w+$/.test(linked)) openDialog(<Runbook name={linked} />);
  }, [linked]);
  return (
    <div class="prose">
      {!outdated && problems.every(({ severity }) => severity !== "error") && (
        <Notice tone="good">
          <b>The cluster is healthy.</b> Every partition has a leader, and all replicas are in sync
          {counts.reassignments > 0 && ", except the new ones of reassignments"}.
        </Notice>
      )}
      {problems.map(({ severity, summary, runbook }) => (
        <Notice
          key={summary}
          tone={severity === "error" ? "bad" : "warn"}
          action={runbook && <Button onClick={() => openDialog(<Runbook name={runbook} />)}>Runbook</Button>}
        >
          <b>{severity === "error" ? "Problem:" : "Warning:"}</b> {summary}
        </Notice>
      ))}
    </div>
  );
}
