import { get } from "../api/client";
import { describeConfigs, kafka } from "../api/kafka";
import type { GroupDetail, OffsetLine } from "../api/types";
import { count, exact, plural, toSecond, unknown } from "../lib/format";
import { live, useResource } from "../lib/resource";
import { href, navigate, query, replaceParams, topicHref, useParams } from "../lib/router";
import { Badge, Button, Card, Loaded, Meter, Notice, Page, Segments, Stats } from "../ui/basics";
import { LagChart } from "../ui/charts";
import { confirm, openDialog } from "../ui/Dialog";
import { type Column, Table } from "../ui/Table";
import { deadLetterTopicOf, FailedJobs, QueueConfigs } from "./Queue";
import { ResetDialog } from "./ResetDialog";

const confirmDelete = ({ name, share, coordinator }: GroupDetail) =>
  confirm({
    title: `Delete ${share ? "share" : "consumer"} group ${exact(name)}`,
    submit: "Delete",
    body: share
      ? `This deletes the progress of ${name}. Its consumers will start where its share.auto.offset.reset says.`
      : `This deletes the committed offsets of ${name}. Its consumers will start where their auto.offset.reset says.`,
    run: () => kafka("DeleteGroups", { Groups: [name] }, coordinator).then(() => navigate(href("groups"))),
    done: `Deleted group ${name}`,
  });

function History({ group: { history } }: { group: GroupDetail }) {
  const range = useParams().get("range") === "Day" ? "Day" : "Hour";
  return (
    <Card
      title="Lag over time"
      actions={<Segments options={["Hour", "Day"]} current={range} onChoose={(range) => replaceParams({ range })} />}
    >
      <div class="card-body">
        {history && <LagChart series={range === "Day" ? history.day : history.hour} />}
        <small>
          {history ? "" : "There is no history for this group yet. "}
          This node samples the lag every 10 seconds, from the first use of its console until it restarts.
        </small>
      </div>
    </Card>
  );
}

function Offsets({ group: { share, offsets, members, omitted } }: { group: GroupDetail }) {
  const largest = Math.max(...offsets.map((o) => o.lag ?? 0));
  const owners = (o: OffsetLine) =>
    members.filter((m) => m.assigned.some((a) => a.topic === o.topic && a.partitions.includes(o.partition)));
  const ofType: Column<OffsetLine>[] = share
    ? [
        { title: "Members", kind: "number", minor: true, cell: (o) => owners(o).length },
        { title: "Dead letters owed", kind: "number", minor: true, cell: (o) => count(o.owed) },
      ]
    : [
        { title: "Member", minor: true, cell: (o) => owners(o)[0]?.client ?? unknown },
        {
          title: "Last commit",
          minor: true,
          cell: (o) => <span class="muted">{o.committed === "-1" ? "Never" : toSecond(o.committed_at)}</span>,
        },
      ];
  const next = (o: OffsetLine) =>
    topicHref(o.topic, { partition: o.partition, start: "offset", at: o.committed === "-1" ? 0 : o.committed });
  return (
    <Card title="Offsets" actions={omitted > 0 && <Badge tone="warn">{count(omitted)} more are not listed</Badge>}>
      <Table
        label="Offsets"
        rows={offsets}
        empty={share ? "The group has not started in any topic." : "The group has not committed an offset."}
        columns={[
          { title: "Topic", cell: (o) => <a href={topicHref(o.topic)}>{o.topic}</a> },
          { title: "Partition", kind: "number", cell: (o) => o.partition },
          ...ofType,
          {
            title: share ? "Start offset" : "Committed",
            kind: "number",
            cell: (o) => (
              <a href={next(o)} title="Show the next records">
                {o.committed === "-1" ? "None" : BigInt(o.committed).toLocaleString("en-US")}
              </a>
            ),
          },
          { title: "End", kind: "number", minor: true, cell: (o) => count(o.end) },
          {
            title: "Lag",
            kind: "number",
            cell: (o) => (
              <>
                {count(o.lag)}
                <span class="minor">
                  <Meter part={(o.lag ?? 0) / largest} />
                </span>
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}

function Content({ group }: { group: GroupDetail }) {
  const { offsets, members, failure } = group;
  const configs = useResource(
    async (signal) =>
      group.share ? describeConfigs({ ResourceType: "GROUP_CONFIG", ResourceName: group.name }, signal) : [],
    [group.name, group.share],
  );
  const target = deadLetterTopicOf(configs.data);
  // A partition in which a share group has not started has an end, but no lag.
  const known = group.omitted === 0 && offsets.every((o) => o.end !== null);
  const owed = offsets.reduce((sum, o) => sum + o.owed, 0);
  const discarded = offsets.reduce((sum, o) => sum + (o.discarded ?? 0), 0);
  const expired = offsets.reduce((sum, o) => sum + (o.expired ?? 0), 0);
  const lag = known ? count(offsets.reduce((sum, o) => sum + (o.lag ?? 0), 0)) : unknown;
  const coordinator = group.coordinator < 0 ? "None" : `Broker ${group.coordinator}`;
  return (
    <>
      {failure && <Notice tone="warn">The members are not known: {failure}</Notice>}
      {owed > 0 && (
        <Notice tone="warn">
          The group has yet to write {plural(owed, "dead letter")}. Until then, it cannot be reset or deleted. If this
          lasts, the leaders' logs have the reason.
        </Notice>
      )}
      {discarded + expired > 0 && (
        <Notice tone="warn">
          The group has lost {plural(discarded + expired, "job")} since it was created or reset: {count(discarded)}{" "}
          discarded without a dead letter topic, and {count(expired)} deleted before it had finished them.
        </Notice>
      )}
      <Stats
        of={{
          [group.share ? "Unfinished jobs" : "Total lag"]: lag,
          Members: failure ? unknown : members.length,
          Partitions: count(offsets.length + group.omitted),
          Coordinator: coordinator,
        }}
      />
      {target && <FailedJobs group={group.name} topic={target} />}
      <History group={group} />
      <Offsets group={group} />
      {group.share && <QueueConfigs configs={configs} />}
      <Card title="Members" actions={group.protocol && <span class="muted">Assignor: {group.protocol}</span>}>
        <Table
          label="Members"
          rows={members}
          empty={failure ? "Not known." : "No consumer is connected."}
          columns={[
            {
              title: "Client",
              cell: (m) => (
                <>
                  <b>{m.client}</b>
                  <small>{m.instance || m.id}</small>
                </>
              ),
            },
            { title: "Host", minor: true, cell: (m) => m.host },
            {
              title: "Assigned partitions",
              cell: (m) =>
                m.assigned.map((a) => (
                  <div key={a.topic}>
                    {a.topic}: {a.partitions.join(", ")}
                  </div>
                )),
            },
          ]}
        />
      </Card>
    </>
  );
}

export function GroupPage({ name }: { name: string }) {
  const detail = useResource((signal) => get<GroupDetail>(`group${query({ name })}`, signal), [name], live);
  const group = detail.data;
  const state = group?.state && (
    <Badge tone={group.state === "Stable" ? "good" : group.state === "Empty" ? "plain" : "warn"}>
      {group.share && group.state === "Empty" ? "No workers" : group.state}
    </Badge>
  );
  const badges = (
    <>
      {group?.share && <Badge tone="accent">Share group</Badge>}
      {state}
    </>
  );
  const actions = group && (
    <>
      {group.can_delete && (
        <Button kind="danger" onClick={() => confirmDelete(group)}>
          Delete
        </Button>
      )}
      {group.can_reset && (
        <Button icon="replay" onClick={() => openDialog(<ResetDialog group={group} />)}>
          Reset offsets
        </Button>
      )}
    </>
  );
  return (
    <Page title={name || "(empty name)"} under={["groups", "Consumer groups"]} badges={badges} actions={actions}>
      <Loaded from={detail}>{(found) => <Content group={found} />}</Loaded>
    </Page>
  );
}
