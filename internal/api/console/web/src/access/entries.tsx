import { useState } from "preact/hooks";
import { kafka } from "../api/kafka";
import type { Binding } from "../api/types";
import { exact, label } from "../lib/format";
import { Badge } from "../ui/basics";
import { Input, Select, type Values } from "../ui/Dialog";
import type { Column } from "../ui/Table";

export const operations = [
  "READ",
  "WRITE",
  "CREATE",
  "DELETE",
  "ALTER",
  "DESCRIBE",
  "DESCRIBE_CONFIGS",
  "ALTER_CONFIGS",
];
export const optionsOf = (constants: string[]) => constants.map((one): [string, string] => [one, label(one)]);

export const principalOf = (name: string) => (name.startsWith("User:") ? name : `User:${name}`);
export const resourceOf = (values: Values) => ({
  kind: values("kind"),
  name: values("kind") === "CLUSTER" ? "kafka-cluster" : values("name"),
});

export function ResourceInputs({ hint }: { hint?: string }) {
  const [kind, setKind] = useState("TOPIC");
  return (
    <>
      <Select
        label="Resource type"
        name="kind"
        value={kind}
        onChange={setKind}
        options={optionsOf(["TOPIC", "GROUP", "TRANSACTIONAL_ID", "CLUSTER"])}
      />
      <Input label="Resource name" name="name" required hint={hint} disabled={kind === "CLUSTER"} />
    </>
  );
}

/** An ACL as CreateAcls and DeleteAcls have it. */
export const entryOf = (acl: Omit<Binding, "text">) => ({
  ResourceType: acl.kind,
  ResourceName: acl.name,
  ResourcePatternType: acl.pattern,
  Principal: acl.principal,
  Host: acl.host,
  Operation: acl.operation,
  PermissionType: acl.permission,
});

type Entry = ReturnType<typeof entryOf>;

export async function listAcls(signal: AbortSignal): Promise<Binding[]> {
  const any = { ResourceType: "ANY", ResourcePatternType: "ANY", Operation: "ANY", PermissionType: "ANY" };
  const { Resources } = await kafka<{ Resources: (Entry & { Text: string; ACLs: Entry[] })[] | null }>(
    "DescribeACLs",
    any,
    undefined,
    signal,
  );
  return (Resources ?? []).flatMap((r) =>
    r.ACLs.map((a) => ({
      kind: r.ResourceType,
      name: r.ResourceName,
      pattern: r.ResourcePatternType,
      text: r.Text,
      principal: a.Principal,
      host: a.Host,
      operation: a.Operation,
      permission: a.PermissionType,
    })),
  );
}

const permissionOf = (a: Binding) => (
  <Badge tone={a.permission === "DENY" ? "bad" : "good"}>{label(a.permission)}</Badge>
);

export const aclColumns: Column<Binding>[] = [
  { title: "Principal", cell: (a) => <b>{exact(a.principal)}</b> },
  { title: "Permission", minor: true, cell: permissionOf },
  {
    title: "Operation",
    cell: (a) => (
      <>
        <div class="phone-only">{permissionOf(a)}</div>
        {label(a.operation)}
      </>
    ),
  },
  {
    title: "Resource",
    cell: (a) => (
      <>
        <span class="muted">{label(a.kind)}</span> <span class="breakable">{a.text}</span>{" "}
        {a.pattern === "PREFIXED" && <Badge>prefix</Badge>}
      </>
    ),
  },
  { title: "Host", minor: true, cell: (a) => a.host },
];
