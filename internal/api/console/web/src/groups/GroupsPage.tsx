import type { GroupList } from "../api/types";
import { count, plural } from "../lib/format";
import { groupHref } from "../lib/router";
import { Badge, Card, Empty, FilterInput, Loaded, Page } from "../ui/basics";
import { Sparkline } from "../ui/charts";
import { useList } from "../ui/list";
import { Pager, Table } from "../ui/Table";

const NoGroups = () => (
  <Empty icon="groups" title="No consumer groups">
    <p>
      A group appears here when a consumer with a <code>group.id</code> joins it or commits an offset.
    </p>
  </Empty>
);

/** With topic, lists the groups that have offsets in it. */
export function GroupTable({ topic }: { topic?: string }) {
  const { list, filter, pager } = useList<GroupList>("groups", topic);
  return (
    <Card
      actions={
        <>
          <FilterInput label="Filter groups" {...filter} />
          <span class="muted actions">{list.data && plural(list.data.total, "group")}</span>
        </>
      }
    >
      <Loaded from={list}>
        {({ groups, total }) => (
          <>
            <Table
              label="Consumer groups"
              rows={groups}
              empty={filter.value ? "No group matches." : <NoGroups />}
              columns={[
                {
                  title: "Name",
                  sort: "name",
                  cell: (g) => (
                    <>
                      <a href={groupHref(g.name)}>{g.name || "(empty name)"}</a>{" "}
                      {g.share && <Badge tone="accent">Share</Badge>}
                    </>
                  ),
                },
                {
                  title: "State",
                  cell: (g) =>
                    g.members > 0 ? (
                      <Badge tone="good">Active</Badge>
                    ) : (
                      <Badge>{g.share ? "No workers" : "Empty"}</Badge>
                    ),
                },
                {
                  title: "Topics",
                  minor: true,
                  cell: (g) => g.topics.join(", ") + (g.more > 0 ? ` and ${g.more} more` : ""),
                },
                { title: "Members", sort: "members", kind: "number", minor: true, cell: (g) => count(g.members) },
                { title: "Total lag", sort: "lag", kind: "number", cell: (g) => count(g.lag) },
                {
                  title: "Trend",
                  minor: true,
                  cell: (g) => <Sparkline values={g.trend} label="Lag in the last 10 minutes" />,
                },
              ]}
            />
            <Pager {...pager} total={total} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export const GroupsPage = () => (
  <Page title="Consumer groups">
    <GroupTable />
  </Page>
);
