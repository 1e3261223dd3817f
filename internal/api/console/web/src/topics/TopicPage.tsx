import { ApiError, get, topicPath } from "../api/client";
import type { TopicDetail, TopicLine } from "../api/types";
import { GroupTable } from "../groups/GroupsPage";
import { bytes, count } from "../lib/format";
import { live, useResource } from "../lib/resource";
import { href, topicHref, useParams } from "../lib/router";
import { Browser } from "../records/Browser";
import { ProduceDialog } from "../records/ProduceDialog";
import { Button, Loaded, Page, Stats, Tabs } from "../ui/basics";
import { openDialog } from "../ui/Dialog";
import { Icon } from "../ui/Icon";
import { Configs } from "./Configs";
import { confirmDelete, EnableSearch } from "./dialogs";
import { MirrorStatus } from "./Mirror";
import { Partitions } from "./Partitions";
import { useRates } from "./rates";
import { Health } from "./TopicsPage";

const Actions = ({ topic }: { topic: TopicLine }) => (
  <>
    {topic.can.delete && (
      <Button kind="danger" onClick={() => confirmDelete(topic)}>
        Delete
      </Button>
    )}
    {topic.can.write && (
      <Button icon="plus" onClick={() => openDialog(<ProduceDialog topic={topic.name} />)}>
        Produce record
      </Button>
    )}
    {!topic.searchable && <EnableSearch topic={topic} />}
    {topic.searchable && topic.can.read && (
      <a class="button primary" href={href("search", { topic: topic.name })}>
        <Icon name="search" /> Search
      </a>
    )}
  </>
);

function Content({ detail }: { detail: TopicDetail }) {
  const { topic } = detail;
  const tabs = [
    ...(topic.can.read ? ["records"] : []),
    "partitions",
    "consumers",
    ...(topic.can.see_configs ? ["configs"] : []),
  ];
  const wanted = useParams().get("tab") ?? "";
  const tab = tabs.includes(wanted) ? wanted : (tabs[0] ?? "");
  const rateOf = useRates([topic]);
  return (
    <>
      {topic.mirror && <MirrorStatus mirror={topic.mirror} />}
      <Stats
        of={{
          Offsets: count(topic.records),
          Size: bytes(topic.bytes),
          Rate: rateOf(topic),
          Partitions: count(topic.partitions),
          Replicas: topic.replicas,
        }}
      />
      <Tabs label="Topic" tabs={tabs} current={tab} link={(tab) => topicHref(topic.name, { tab })} />
      {tab === "records" && <Browser topic={topic} withFilter />}
      {tab === "partitions" && <Partitions {...detail} />}
      {tab === "consumers" && <GroupTable topic={topic.name} />}
      {tab === "configs" && <Configs topic={topic.name} editable={topic.can.alter_configs} />}
    </>
  );
}

export function TopicPage({ name }: { name: string }) {
  const detail = useResource((signal) => get<TopicDetail>(topicPath(name), signal), [name], live);
  const deleted = detail.error instanceof ApiError && detail.error.status === 404;
  const topic = deleted ? undefined : detail.data?.topic;
  return (
    <Page
      title={name}
      under={["topics", "Topics"]}
      badges={topic && <Health topic={topic} />}
      actions={topic && <Actions topic={topic} />}
    >
      <Loaded from={detail}>{(found) => <Content detail={found} />}</Loaded>
    </Page>
  );
}
