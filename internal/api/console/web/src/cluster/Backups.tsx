import { get, post } from "../api/client";
import { bytes, count, duration, label, plural, toSecond } from "../lib/format";
import { useResource } from "../lib/resource";
import { useSession } from "../session";
import { Badge, Button, Card, Loaded, Notice } from "../ui/basics";
import { FormDialog, openDialog } from "../ui/Dialog";
import { Table } from "../ui/Table";
import { Command } from "../ui/toast";
import { Runbook } from "./Runbook";

interface Point {
  cluster: string;
  index: number;
  time: string;
  bytes: number;
  partial: boolean;
  damaged?: boolean;
}

interface Run {
  state: "waiting" | "running" | "complete" | "partial" | "failed";
  partitions: number;
  partitions_done: number;
  problems?: string[];
}

interface Status {
  object_store: string;
  object_store_error?: string;
  object_store_unshared?: string;
  interval_ms: number;
  runs: Run[];
  points: Point[];
  verification?: { running: boolean; finished?: string; checked_bytes: number; lost_objects: number };
  problems?: string[];
}

const shownPoints = 5;

function BackUp({ status: { object_store, object_store_unshared: unshared } }: { status: Status }) {
  const start = () => post("backups", {}).then(() => "Started a backup");
  return (
    <FormDialog title="Back up now" submit="Back up" disabled={unshared !== undefined} onSubmit={start}>
      {unshared ? (
        <Notice tone="warn">A backup would be partial, because {unshared}.</Notice>
      ) : (
        <>
          <p>This uploads the metadata and all new records to {object_store}.</p>
          <Command text="chronik backup now" />
        </>
      )}
    </FormDialog>
  );
}

function Progress({ status }: { status: Status }) {
  const running = status.runs.find((run) => run.state === "running");
  const last = status.runs.filter((run) => run.state !== "running" && run.state !== "waiting").pop();
  const problem = status.object_store_error ?? last?.problems?.[0];
  const runbook = <Button onClick={() => openDialog(<Runbook name="ChronikBackupStale" />)}>Runbook</Button>;
  return (
    <>
      {problem && (
        <Notice tone="warn" action={runbook}>
          <b>{status.object_store_error ? "The object store cannot be listed." : "The last backup is not complete."}</b>{" "}
          {problem}
        </Notice>
      )}
      {status.problems?.map((text) => (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ))}
      {running && (
        <Notice tone="accent">
          A backup is running: {count(running.partitions_done)} of {plural(running.partitions, "partition")}.
        </Notice>
      )}
    </>
  );
}

function verified({ verification }: Status): string {
  if (verification?.running) return `verifying, ${bytes(verification.checked_bytes)} so far`;
  if (!verification?.finished) return "not verified yet";
  return `verified ${toSecond(Date.parse(verification.finished))}, ${plural(verification.lost_objects, "object")} lost`;
}

const stateOf = (p: Point) => (p.damaged ? "damaged" : p.partial ? "partial" : "complete");

export function Backups() {
  const { can } = useSession();
  // Each request lists the object store, so this is slower than the rest of the page.
  const status = useResource((signal) => get<Status>("backups", signal), [], { every: 10_000 });
  return (
    <Loaded from={status}>
      {(data) => (
        <>
          <Progress status={data} />
          <Card
            title="Backups"
            actions={
              <>
                <span class="muted">
                  {plural(data.points.length, "point")} ·{" "}
                  {data.interval_ms > 0 ? `every ${duration(data.interval_ms)}` : "not scheduled"} · {verified(data)}
                </span>
                {can.alter_tenants && <Button onClick={() => openDialog(<BackUp status={data} />)}>Back up now</Button>}
              </>
            }
          >
            <Table
              label="Newest backups"
              rows={data.points.slice(-shownPoints).reverse()}
              empty="There is no backup yet. Set backup.interval.ms to schedule them."
              columns={[
                { title: "Time", cell: (p) => toSecond(Date.parse(p.time)) },
                { title: "Point", minor: true, cell: (p) => <span class="mono">{`${p.cluster}/${p.index}`}</span> },
                {
                  title: "State",
                  cell: (p) => <Badge tone={p.partial ? "warn" : "good"}>{label(stateOf(p))}</Badge>,
                },
                { title: "Size", kind: "number", cell: (p) => bytes(p.bytes) },
              ]}
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}
