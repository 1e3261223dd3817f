import { get } from "../api/client";
import { reassign, setConfig } from "../api/kafka";
import type { Broker, Cluster, ClusterPartition, Drain } from "../api/types";
import { plural, sentence } from "../lib/format";
import { Notice } from "../ui/basics";
import { Checkbox, confirm } from "../ui/Dialog";
import { Command } from "../ui/toast";
import { nameOf } from "./Problems";

const setDraining = (id: number, draining: boolean) =>
  setConfig({ ResourceType: "BROKER", ResourceName: String(id) }, "chronik.draining", String(draining));

const cancel = (p: ClusterPartition) => reassign(p.tenant ? `${p.tenant}/${p.topic}` : p.topic, p.partition, null);
const movesOff = (id: number, cluster: Cluster) => cluster.reassignments.filter((p) => p.removing.includes(id));

export const confirmDrain = ({ id, replicas }: Broker) =>
  confirm({
    title: `Drain broker ${id}`,
    submit: "Drain",
    body: (
      <>
        <p>
          This moves its leaders, its coordinators, its vote and its {plural(replicas, "replica")} to other brokers, to
          decommission it. A replica stays if every other broker has that partition already.
        </p>
        <Command text={`chronik cluster drain ${id}`} />
      </>
    ),
    run: () => setDraining(id, true),
    done: `Broker ${id} is draining`,
  });

export const confirmUndo = ({ id }: Broker) =>
  confirm({
    title: `Stop draining broker ${id}`,
    submit: "Stop draining",
    harmless: true,
    body: (
      <>
        <p>
          No new move starts. Replicas that have moved stay where they are, and moves in progress go on unless you
          cancel them.
        </p>
        <Checkbox name="cancel" defaultChecked>
          Cancel the moves off broker {id} that are in progress
        </Checkbox>
        <Command text={`chronik cluster drain ${id} --undo`} />
      </>
    ),
    run: async (values) => {
      await setDraining(id, false);
      if (values("cancel"))
        await Promise.all(movesOff(id, await get<Cluster>("cluster")).map((p) => cancel(p).catch(unlessDone)));
    },
    done: `Broker ${id} takes part again`,
  });

function unlessDone(error: Error) {
  if (!error.message.includes("NO_REASSIGNMENT_IN_PROGRESS")) throw error;
}

export function confirmCancel(p: ClusterPartition, { brokers }: Cluster) {
  const drained = brokers.find((b) => b.draining && p.removing.includes(b.id));
  confirm({
    title: `Cancel the reassignment of ${nameOf(p)}`,
    submit: "Cancel reassignment",
    body: (
      <>
        <p>The partition returns to the replicas that it had, and what has been copied is deleted.</p>
        {drained && (
          <Notice tone="warn">
            Broker {drained.id} is draining, so this move will start again. To stop it for good, choose Undo drain.
          </Notice>
        )}
      </>
    ),
    run: () => cancel(p),
    done: `Canceled the reassignment of ${nameOf(p)}`,
  });
}

/** Shows what `chronik cluster drain --wait` prints. */
export function DrainProgress({ drain: { broker, left, done, stuck } }: { drain: Drain }) {
  if (stuck) return <Notice tone="warn">{sentence(stuck.replace("\n", ". "))}.</Notice>;
  if (!done)
    return (
      <Notice tone="accent">
        <b>Broker {broker} is draining:</b> {left}
      </Notice>
    );
  return (
    <Notice tone="good">
      <p>
        <b>Broker {broker} is drained.</b> Stop its node, and then remove it from the cluster:
      </p>
      <Command text={`chronik cluster remove ${broker}`} />
    </Notice>
  );
}
