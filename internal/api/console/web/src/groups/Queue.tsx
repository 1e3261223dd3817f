import { post, topicPath } from "../api/client";
import type { ScanResult } from "../api/types";
import { Incomplete } from "../records/feed";
import type { Config } from "../api/kafka";
import { label, plural } from "../lib/format";
import { type Resource, useResource } from "../lib/resource";
import { topicHref } from "../lib/router";
import { Badge, Card, Loaded, Notice } from "../ui/basics";
import { Table } from "../ui/Table";

export const deadLetterTopicOf = (configs: Config[] = []) =>
  configs.find((c) => c.Name === "errors.deadletterqueue.topic.name")?.Value;

/** The most that one scan returns. */
const maxCounted = 200;

/** Counts by a scan, because the topic may have no index, and may take the dead letters of other groups too. */
export function FailedJobs({ group, topic }: { group: string; topic: string }) {
  const request = { failed_in: group, backward: true, limit: maxCounted };
  const scan = useResource((signal) => post<ScanResult>(`${topicPath(topic)}/scan`, request, signal), [group, topic], {
    every: 10_000,
  });
  return (
    <Loaded from={scan}>
      {({ records, remaining, failures }) => (
        <>
          <Incomplete failures={failures} />
          <Notice tone={records.length > 0 ? "warn" : "plain"}>
            <a href={topicHref(topic, { failed_in: group })}>
              {remaining > 0 || failures.length > 0 ? "At least " : ""}
              {plural(records.length, "failed job")} in {topic}
            </a>
          </Notice>
        </>
      )}
    </Loaded>
  );
}

export function QueueConfigs({ configs }: { configs: Resource<Config[]> }) {
  const discards = <Badge tone="warn">No dead letter topic: failed jobs are discarded</Badge>;
  return (
    <Card title="Configs" actions={configs.data && !deadLetterTopicOf(configs.data) && discards}>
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
