import { describeConfigs } from "../api/kafka";
import { label } from "../lib/format";
import { useResource } from "../lib/resource";
import { topicHref } from "../lib/router";
import { Badge, Card, Loaded } from "../ui/basics";
import { Table } from "../ui/Table";

const deadLetterTopic = "errors.deadletterqueue.topic.name";

/** The configs of a share group, and where its failed jobs go. */
export function QueueConfigs({ name }: { name: string }) {
  const configs = useResource(
    (signal) => describeConfigs({ ResourceType: "GROUP_CONFIG", ResourceName: name }, signal),
    [name],
  );
  const target = configs.data?.find((c) => c.Name === deadLetterTopic)?.Value;
  const deadLetters = target ? (
    <a href={topicHref(target)}>Dead letters in {target}</a>
  ) : (
    <Badge tone="warn">No dead letter topic: failed jobs are discarded</Badge>
  );
  return (
    <Card title="Configs" actions={configs.data && deadLetters}>
      <Loaded from={configs}>
        {(all) => (
          <Table
            label="Configs"
            empty="The group has no configs."
            rows={all.filter((c) => /^(share|errors)\./.test(c.Name))}
            columns={[
              { title: "Name", cell: (c) => <span class="breakable">{c.Name}</span> },
              { title: "Value", cell: (c) => <span class="mono breakable">{c.Value}</span> },
              { title: "Source", minor: true, cell: (c) => <Badge>{label(c.Source.replace("_CONFIG", ""))}</Badge> },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
