// Generated from the Go types, which have the comments: go test ./internal/api/console -update

export type Base64 = string;

export interface SessionInfo {
  user: string;
  tenant: string;
  login_required: boolean;
  read_only: string;
  node: number;
  version: string;
  kafka: string;
  security: string;
  isolated: boolean;
  can: ClusterPermissions;
  message_fields?: string[];
}

export interface TopicList {
  topics: TopicLine[];
  total: number;
}

export interface TopicDetail {
  topic: TopicLine;
  partitions: PartitionLine[];
}

export interface ScanRequest {
  partition: number | null;
  backward: boolean;
  cursor: Record<string, number>;
  offset: number | null;
  time: number | null;
  words: string[];
  failed_in: string;
  limit: number;
}

export interface ScanResult {
  topic_id: string;
  records: RawRecord[];
  cursor: Record<string, number>;
  ends: Record<string, number>;
  scanned: number;
  remaining: number;
  failures: string[];
  wait_ms: number;
  slowed: boolean;
  lost: string[];
}

export interface ProduceRequest {
  partition: number | null;
  records: NewRecord[];
}

export interface Produced {
  partition: number;
  offset: number;
}

export interface GroupList {
  groups: GroupLine[];
  total: number;
}

export interface GroupDetail {
  name: string;
  share: boolean;
  coordinator: number;
  failure: string;
  state: string;
  protocol: string;
  members: Member[];
  offsets: OffsetLine[];
  omitted: number;
  history: LagHistory | null;
  can_reset: boolean;
  can_delete: boolean;
}

export interface ResetQuestion {
  group: string;
  topic: string;
  partition: number | null;
  to: string;
  value: number;
}

export interface ResetPlan {
  group: string;
  topic: string;
  moves: Move[];
}

export interface Decision {
  allowed: boolean;
  because: string;
  acls: Binding[];
}

export interface ConfigChange {
  topic: string;
  name: string;
  value: string | null;
}

export interface ConfigPreview {
  value: string | null;
  effects: string[];
}

export interface Drain {
  broker: number;
  left: string;
  done: boolean;
  stuck: string;
}

export interface Cluster {
  cluster_id: string;
  node: number;
  controller: number;
  votes: Votes | null;
  brokers: Broker[];
  topics: number;
  partitions: number;
  counts: ClusterCounts;
  under_replicated: ClusterPartition[];
  offline: ClusterPartition[];
  under_min_isr: ClusterPartition[];
  reassignments: ClusterPartition[];
  lag: ReplicaLag[];
  incomplete: Incomplete[];
  truncated?: boolean;
  single_replica_topics: number;
  mirror_topics?: number;
  dead_letters_owed?: number;
  expiry_held?: boolean;
  store_problems?: string[];
  store_warnings?: string[];
  startup_warnings?: string[];
  problems: Problem[];
}

export interface Raft {
  state: string;
  term: number;
  leader: string;
  last_index: number;
  commit_index: number;
  applied_index: number;
  servers: RaftServer[];
  snapshot: RaftSnapshot;
}

export interface Transaction {
  id: string;
  state: string;
  producer_id: number;
  producer_epoch: number;
  coordinator: number;
  timeout_ms: number;
  open_ms: number;
  partitions: TransactionPartition[];
  groups: string[];
}

export interface Tenant {
  name: string;
  state: string;
  limits: Record<string, number>;
  usage: Record<string, number>;
}

export interface ClusterPermissions {
  create_topics: boolean;
  produce: boolean;
  see_cluster: boolean;
  alter_cluster: boolean;
  see_access: boolean;
  alter_access: boolean;
  see_configs: boolean;
  alter_configs: boolean;
  see_tenants: boolean;
  alter_tenants: boolean;
  manage_own_keys: boolean;
}

export interface TopicLine {
  name: string;
  id: string;
  partitions: number;
  replicas: number;
  under_replicated: number;
  offline: number;
  searchable: boolean;
  records: number | null;
  bytes: number | null;
  produced: number | null;
  is_mirror: boolean;
  mirror: MirrorLine | null;
  can: TopicPermissions;
}

export interface PartitionLine {
  partition: number;
  leader: number;
  replicas: number[];
  isr: number[];
  start: number | null;
  end: number | null;
  bytes: number | null;
}

export interface RawRecord {
  partition: number;
  offset: number;
  timestamp: number;
  key: Base64 | null;
  value: Base64 | null;
  headers: Header[];
  cut: boolean;
  decoded?: DecodedRecord | null;
}

export interface NewRecord {
  timestamp: number | null;
  key: Base64 | null;
  value: Base64 | null;
  headers: Header[];
  key_schema?: SchemaRef | null;
  value_schema?: SchemaRef | null;
}

export interface GroupLine {
  name: string;
  share: boolean;
  members: number;
  topics: string[];
  more: number;
  lag: number | null;
  trend: number[];
}

export interface Member {
  id: string;
  instance: string;
  client: string;
  host: string;
  assigned: Assignment[];
}

export interface OffsetLine {
  topic: string;
  partition: number;
  committed: string;
  committed_at: number;
  end: number | null;
  lag: number | null;
  owed: number;
  discarded?: number;
  expired?: number;
}

export interface LagHistory {
  hour: LagSeries;
  day: LagSeries;
}

export interface Move {
  partition: number;
  from: string;
  to: number;
  records: number | null;
}

export interface Binding {
  principal: string;
  host: string;
  permission: string;
  operation: string;
  kind: string;
  pattern: string;
  name: string;
  text: string;
}

export interface Votes {
  up: number[];
  away: number[];
  waiting: number[];
  wanted: number;
  safe: boolean;
  leaving?: number[];
  critical_racks?: string[];
}

export interface Broker {
  id: number;
  state: string;
  host: string;
  port: number;
  peer_address: string;
  rack: string;
  epoch: number;
  draining: boolean;
  leaders: number;
  replicas: number;
  coordinators: number;
  needed: string;
  outage?: string;
  outage_ends?: boolean;
  drain_blocked?: string;
  immovable: number;
  listeners?: Record<string, string>;
}

export interface ClusterCounts {
  under_replicated: number;
  offline: number;
  under_min_isr: number;
  reassignments: number;
  incomplete: number;
}

export interface ClusterPartition {
  tenant?: string;
  topic: string;
  partition: number;
  leader: number;
  replicas: number[];
  isr: number[];
  min_isr: number;
  elr: number[];
  unverified?: number[];
  last_known_elr: number[];
  adding: number[];
  removing: number[];
}

export interface ReplicaLag {
  tenant?: string;
  topic: string;
  partition: number;
  replica: number;
  lag: number;
}

export interface Incomplete {
  topic: string;
  partition: number;
  broker: number;
  missing: string;
}

export interface Problem {
  kind?: string;
  severity: string;
  summary: string;
  runbook?: string;
  nodes?: number[];
  topics?: string[];
  groups?: string[];
}

export interface RaftServer {
  id: string;
  address: string;
  suffrage: string;
  last_contact_ms: number;
}

export interface RaftSnapshot {
  index: number;
  term: number;
}

export interface TransactionPartition {
  topic: string;
  partition: number;
  first_offset: number;
  held_records: number;
}

export interface MirrorLine {
  source: string;
  state: string;
  lag: number | null;
  stops: MirrorStop[];
  stale: boolean;
  damaged: boolean;
  skipped_offsets: number;
  sync_failed: boolean;
  sync_detail: string;
}

export interface TopicPermissions {
  read: boolean;
  write: boolean;
  alter: boolean;
  delete: boolean;
  see_configs: boolean;
  alter_configs: boolean;
}

export interface Header {
  name: Base64 | null;
  value: Base64 | null;
}

export interface DecodedRecord {
  key: Base64 | null;
  value: Base64 | null;
  problem: string;
  key_schema?: SchemaRef | null;
  value_schema?: SchemaRef | null;
}

export interface SchemaRef {
  id: number;
  type: string;
  name: string;
}

export interface Assignment {
  topic: string;
  partitions: number[];
}

export interface LagSeries {
  start: number;
  step: number;
  values: number[];
}

export interface MirrorStop {
  state: string;
  partitions: number;
  detail: string;
}
