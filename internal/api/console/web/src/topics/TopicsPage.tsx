import type { TopicLine, TopicList } from "../api/types";
import { bytes, count, plural } from "../lib/format";
import { topicHref } from "../lib/router";
import { useSession } from "../session";
import { Badge, Button, Card, FilterInput, Loaded, Page } from "../ui/basics";
import { openDialog } from "../ui/Dialog";
import { useList } from "../ui/list";
import { Pager, Table } from "../ui/Table";
import { CreateTopic } from "./dialogs";
import { isUnhealthy, MirrorBadge } from "./Mirror";
import { useRates } from "./rates";
import { Welcome } from "./Welcome";

export const Health = ({
  topic: { offline, under_replicated, searchable, is_mirror, mirror },
}: {
  topic: TopicLine;
}) => (
  <>
    {offline > 0 && <Badge tone="bad">{offline} offline</Badge>}
    {under_replicated > 0 && <Badge tone="warn">{under_replicated} under-replicated</Badge>}
    {offline + under_replicated === 0 && !isUnhealthy(mirror) && <Badge tone="good">Healthy</Badge>}
    {is_mirror && <MirrorBadge mirror={mirror} />}
    {searchable && <Badge tone="accent">Searchable</Badge>}
  </>
);

export function TopicsPage() {
  const { can } = useSession();
  const { list, filter, pager } = useList<TopicList>("topics");
  const rateOf = useRates(list.data?.topics);
  const create = can.create_topics && (
    <Button kind="primary" icon="plus" onClick={() => openDialog(<CreateTopic />)}>
      Create topic
    </Button>
  );
  return (
    <Page title="Topics" actions={create}>
      <Card
        actions={
          <>
            <FilterInput label="Filter topics" {...filter} />
            <span class="muted actions">{list.data && plural(list.data.total, "topic")}</span>
          </>
        }
      >
        <Loaded from={list}>
          {({ topics, total }) => (
            <div class="list" aria-busy={list.loading}>
              <Table
                label="Topics"
                rows={topics}
                empty={filter.value || list.loading ? "No topic matches." : <Welcome />}
                columns={[
                  { title: "Name", sort: "name", cell: (t) => <a href={topicHref(t.name)}>{t.name}</a> },
                  { title: "Status", cell: (t) => <Health topic={t} /> },
                  {
                    title: "Partitions",
                    sort: "partitions",
                    kind: "number",
                    minor: true,
                    cell: (t) => count(t.partitions),
                  },
                  { title: "Replicas", kind: "number", minor: true, cell: (t) => t.replicas },
                  { title: "Rate", kind: "number", minor: true, cell: rateOf },
                  { title: "Offsets", sort: "records", kind: "number", cell: (t) => count(t.records) },
                  { title: "Size", sort: "bytes", kind: "number", minor: true, cell: (t) => bytes(t.bytes) },
                ]}
              />
              <Pager {...pager} total={total} />
            </div>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
