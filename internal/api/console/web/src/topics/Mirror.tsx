import type { MirrorLine } from "../api/types";
import { Runbook } from "../cluster/Runbook";
import { count, plural, sentence } from "../lib/format";
import { Badge, Button, Notice, Stats } from "../ui/basics";
import { openDialog } from "../ui/Dialog";

/** What each state means, for the users who do not get the detail. */
const reasons: Record<string, string> = {
  paused: "This cluster cannot take records at the moment.",
  unreachable: "The source does not respond.",
  "source-file": "The file that describes the source is missing or invalid.",
  authentication: "The source rejects the credentials.",
  permission: "The source's user lacks a permission.",
  "source-gone": "The source no longer has the topic that was copied.",
  diverged: "The source has lost or replaced records that were copied from it.",
  "old-format": "The source has records in a format from before Kafka 0.11.",
  corrupt: "The source sent an invalid batch.",
  unknown: "No leader in this cluster responds.",
};

function problemsOf(mirror: MirrorLine): { title: string; detail: string }[] {
  const problems = mirror.stops.map(({ state, partitions, detail }) => ({
    title: `${plural(partitions, "partition")} stopped: ${state}`,
    detail: detail || (reasons[state] ?? ""),
  }));
  if (mirror.sync_failed)
    problems.push({
      title: "The configs or the partition count do not follow the source",
      detail: mirror.sync_detail || "A super user can see the reason.",
    });
  if (mirror.stale)
    problems.push({
      title: "The mirror is stale",
      detail: "It may have missed tombstones, and so may keep records that the source has deleted.",
    });
  if (mirror.damaged)
    problems.push({ title: "The mirror is damaged", detail: "Some records that were copied are corrupt or missing." });
  if (mirror.skipped_offsets > 0)
    problems.push({
      title: `The mirror lacks ${plural(mirror.skipped_offsets, "offset")}`,
      detail: "The source deleted records before they were copied.",
    });
  return problems;
}

export const isUnhealthy = (mirror: MirrorLine | null): boolean => mirror !== null && problemsOf(mirror).length > 0;

export function MirrorBadge({ mirror }: { mirror: MirrorLine | null }) {
  if (!isUnhealthy(mirror)) return <Badge>Mirror</Badge>;
  return <Badge tone="warn">{mirror?.stops.length ? "Mirror stopped" : "Mirror differs"}</Badge>;
}

export const MirrorStatus = ({ mirror }: { mirror: MirrorLine }) => (
  <>
    {problemsOf(mirror).map(({ title, detail }) => (
      <Notice
        key={title}
        tone="warn"
        action={<Button onClick={() => openDialog(<Runbook name="ChronikMirrorUnhealthy" />)}>Runbook</Button>}
      >
        <b>{title}</b>
        <p>{detail}</p>
      </Notice>
    ))}
    <Stats
      of={{
        "Read-only mirror of": mirror.source,
        "Mirror state": sentence(mirror.state),
        "Mirror lag": mirror.lag === null ? "Unknown" : count(mirror.lag),
      }}
    />
  </>
);
