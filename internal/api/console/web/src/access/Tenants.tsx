import { call, get, post } from "../api/client";
import type { Tenant } from "../api/types";
import { bytes, count, label } from "../lib/format";
import { live, useResource } from "../lib/resource";
import { useSession } from "../session";
import { Badge, Button, Card, Loaded } from "../ui/basics";
import { Checkbox, confirm, FormDialog, Input, openDialog, type Values } from "../ui/Dialog";
import { Table } from "../ui/Table";

const limits = {
  partitions: "Partitions",
  storage_bytes: "Storage, bytes",
  connections: "Connections",
  produce_bytes: "Produce, bytes/s",
  fetch_bytes: "Fetch, bytes/s",
  search_ms: "Search CPU, ms/s",
};

function Edit({ tenant }: { tenant?: Tenant }) {
  const save = async (values: Values) => {
    const changed = Object.keys(limits).filter((name) => values(name) !== String(tenant?.limits[name] ?? ""));
    const state = values("suspended") ? "suspended" : "active";
    // It has only what the user has changed, so that it undoes nobody else's change.
    const body = {
      name: tenant?.name ?? values("name"),
      state: state === tenant?.state ? undefined : state,
      limits: Object.fromEntries(changed.map((name) => [name, values(name) === "" ? null : Number(values(name))])),
    };
    await (tenant ? call("PATCH", `tenants/${tenant.name}`, { body }) : post("tenants", body));
    return `Saved tenant ${body.name}`;
  };
  return (
    <FormDialog title={tenant ? `Edit tenant ${tenant.name}` : "Create tenant"} submit="Save" onSubmit={save}>
      {!tenant && <Input label="Name" name="name" required hint="Lowercase letters, digits and hyphens" />}
      <div class="columns">
        {Object.entries(limits).map(([name, title]) => (
          <Input
            key={name}
            label={title}
            name={name}
            type="number"
            min={0}
            placeholder="No limit"
            defaultValue={String(tenant?.limits[name] ?? "")}
          />
        ))}
      </div>
      {tenant && (
        <Checkbox name="suspended" defaultChecked={tenant.state === "suspended"}>
          Suspend: block access, and keep the data
        </Checkbox>
      )}
    </FormDialog>
  );
}

const confirmDelete = ({ name }: Tenant) =>
  confirm({
    title: `Delete tenant ${name}`,
    submit: "Delete",
    body: "This deletes all of the tenant's topics, records, groups and users. It cannot be undone.",
    retype: name,
    run: () => call("DELETE", `tenants/${name}`),
    done: `Deleting tenant ${name}`,
  });

const usage = (name: string, format: typeof count) => (tenant: Tenant) => (
  <>
    {format(tenant.usage[name])}
    {name in tenant.limits && <span class="muted"> of {format(tenant.limits[name])}</span>}
  </>
);

export function Tenants() {
  const { can } = useSession();
  const list = useResource((signal) => get<{ tenants: Tenant[] }>("tenants", signal), [], live);
  const actions = (tenant: Tenant) =>
    tenant.state !== "deleting" && (
      <>
        <Button kind="quiet" onClick={() => openDialog(<Edit tenant={tenant} />)}>
          Edit
        </Button>
        <Button kind="quiet" onClick={() => confirmDelete(tenant)}>
          Delete
        </Button>
      </>
    );
  return (
    <Card
      title="Tenants"
      actions={
        can.alter_tenants && (
          <Button kind="primary" icon="plus" onClick={() => openDialog(<Edit />)}>
            Create tenant
          </Button>
        )
      }
    >
      <Loaded from={list}>
        {({ tenants }) => (
          <Table
            label="Tenants"
            rows={tenants}
            empty="No tenants. A tenant has its own topics, groups, users and limits, and sees nothing of the others."
            columns={[
              { title: "Name", cell: (t) => <b>{t.name}</b> },
              {
                title: "State",
                cell: (t) => <Badge tone={t.state === "active" ? "good" : "warn"}>{label(t.state)}</Badge>,
              },
              { title: "Partitions", kind: "number", minor: true, cell: usage("partitions", count) },
              { title: "Storage", kind: "number", minor: true, cell: usage("storage_bytes", bytes) },
              { title: "Connections", kind: "number", minor: true, cell: usage("connections", count) },
              can.alter_tenants && { title: "Actions", kind: "actions", cell: actions },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
