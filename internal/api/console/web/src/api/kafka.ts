// Kafka's admin requests, with the field names of the Go package kmsg. The node turns an error code into a status.
import { query } from "../lib/router";
import { post } from "./client";
import type { ConfigChange, ConfigPreview } from "./types";

const TimeoutMillis = 15_000;

export const kafka = <T>(api: string, body: object, broker?: number, signal?: AbortSignal) =>
  post<T>(`kafka/${api}${query({ broker })}`, body, signal);

export const createTopic = (name: string, partitions: number, replicas: number, configs: Record<string, string>) =>
  kafka("CreateTopics", {
    TimeoutMillis,
    Topics: [
      {
        Topic: name,
        NumPartitions: partitions,
        ReplicationFactor: replicas,
        Configs: Object.entries(configs).map(([Name, Value]) => ({ Name, Value })),
      },
    ],
  });

export const deleteTopic = (name: string) => kafka("DeleteTopics", { TimeoutMillis, TopicNames: [name] });

export const setPartitions = (Topic: string, Count: number) =>
  kafka("CreatePartitions", { TimeoutMillis, Topics: [{ Topic, Count }] });

/** With null, cancels a reassignment. */
export const reassign = (Topic: string, Partition: number, Replicas: number[] | null) =>
  kafka("AlterPartitionAssignments", { TimeoutMillis, Topics: [{ Topic, Partitions: [{ Partition, Replicas }] }] });

export const electPreferredLeaders = () => kafka("ElectLeaders", { TimeoutMillis });

export interface ConfigResource {
  ResourceType: "TOPIC" | "BROKER" | "GROUP_CONFIG";
  ResourceName: string;
}

export const topicResource = (name: string): ConfigResource => ({ ResourceType: "TOPIC", ResourceName: name });

export interface Config {
  Name: string;
  Value: string | null;
  ReadOnly: boolean;
  Source: string;
  Documentation: string | null;
}

export async function describeConfigs(resource: ConfigResource, signal: AbortSignal): Promise<Config[]> {
  const request = { Resources: [resource], IncludeDocumentation: true };
  const response = await kafka<{ Resources: { Configs: Config[] }[] }>("DescribeConfigs", request, undefined, signal);
  return response.Resources.flatMap((one) => one.Configs);
}

/** Changes several configs at once. With null, a config returns to its default. */
export function setConfigs(resource: ConfigResource, values: Record<string, string | null>) {
  const Configs = Object.entries(values).map(([Name, Value]) => ({
    Name,
    Value,
    Op: Value === null ? "DELETE" : "SET",
  }));
  return kafka("IncrementalAlterConfigs", { Resources: [{ ...resource, Configs }] });
}

export const setConfig = (resource: ConfigResource, name: string, value: string | null) =>
  setConfigs(resource, { [name]: value });

/** Has the node read a value with its unit, and say what the change would delete. */
export const previewConfig = (change: ConfigChange, signal?: AbortSignal) =>
  post<ConfigPreview>("config/preview", change, signal);
