import { useState } from "preact/hooks";
import { get } from "../api/client";
import { kafka } from "../api/kafka";
import type { Binding, Decision } from "../api/types";
import { useResource } from "../lib/resource";
import { query, replaceParams, useParams } from "../lib/router";
import { useSession } from "../session";
import { Button, Card, FilterInput, Loaded, Notice } from "../ui/basics";
import { Checkbox, confirm, Dialog, Form, FormDialog, Input, openDialog, Select, type Values } from "../ui/Dialog";
import { Table } from "../ui/Table";
import {
  aclColumns,
  entryOf,
  listAcls,
  operations,
  optionsOf,
  principalOf,
  ResourceInputs,
  resourceOf,
} from "./entries";

async function create(values: Values, data: FormData) {
  const acl = {
    ...resourceOf(values),
    pattern: "LITERAL", // the node reads a trailing * as a prefix
    principal: principalOf(values("user")),
    host: values("host"),
    permission: values("permission"),
  };
  const chosen = data.getAll("operation").map(String);
  if (chosen.length === 0) throw new Error("Choose at least one operation");
  await kafka("CreateACLs", { Creations: chosen.map((operation) => entryOf({ ...acl, operation })) });
  return `Created ACLs for ${acl.principal}`;
}

const CreateAcl = () => (
  <FormDialog wide title="Create ACLs" submit="Create" onSubmit={create}>
    <div class="columns">
      <Input label="User" name="user" required hint="* means all users" />
      <Select label="Permission" name="permission" options={optionsOf(["ALLOW", "DENY"])} />
      <Input label="Host" name="host" required defaultValue="*" hint="An address, a network, or *" />
    </div>
    <div class="columns">
      <ResourceInputs hint="A name, a prefix followed by *, or * for all" />
    </div>
    <fieldset>
      <legend>Operations</legend>
      {optionsOf([...operations, "ALL"]).map(([value, text]) => (
        <Checkbox key={value} name="operation" value={value}>
          {text}
        </Checkbox>
      ))}
    </fieldset>
  </FormDialog>
);

function reasonOf({ allowed, because }: Decision): string {
  if (because === "super_user") return "ACLs do not apply to a super user.";
  if (because === "acl") return "These ACLs decide.";
  return allowed ? "The resource has no ACL, and allow.everyone.if.no.acl.found is true." : "No ACL allows it.";
}

function Why() {
  const { security } = useSession();
  const [decision, setDecision] = useState<Decision>();
  const check = async (values: Values) => {
    const asked = {
      ...resourceOf(values),
      principal: principalOf(values("user")),
      operation: values("operation"),
      host: values("host"),
    };
    setDecision(await get<Decision>(`why${query(asked)}`));
  };
  return (
    <Dialog wide title="Check access">
      <div onInput={() => setDecision(undefined)}>
        <Form submit="Check" onSubmit={check}>
          <div class="columns">
            <Input label="User" name="user" required />
            <Select label="Operation" name="operation" options={optionsOf(operations)} />
            <ResourceInputs />
          </div>
          <Input label="Client address" name="host" placeholder="One that no ACL names" />
          {decision && (
            <Notice tone={decision.allowed ? "good" : "warn"}>
              <b>
                {decision.allowed
                  ? "Allowed."
                  : security === "enforcing"
                    ? "Denied."
                    : "Denied once ACLs are enforced."}
              </b>{" "}
              {reasonOf(decision)}
            </Notice>
          )}
          <Table label="Deciding ACLs" rows={decision?.acls ?? []} columns={aclColumns} />
        </Form>
      </div>
    </Dialog>
  );
}

const confirmDelete = (acl: Binding) =>
  confirm({
    title: "Delete ACL",
    submit: "Delete",
    body: (
      <>
        <Table label="ACL" rows={[acl]} columns={aclColumns.slice(0, 4)} />
        <p>
          This ACL for {acl.host === "*" ? "all hosts" : `the host ${acl.host}`} stops applying at once, also to clients
          that are connected.
        </p>
      </>
    ),
    run: () => kafka("DeleteACLs", { Filters: [entryOf(acl)] }),
    done: "Deleted the ACL",
  });

export function Acls() {
  const { can } = useSession();
  const match = useParams().get("match") ?? "";
  const acls = useResource(listAcls, []);
  return (
    <Card
      actions={
        <>
          <FilterInput label="Filter by user or resource" value={match} onInput={(match) => replaceParams({ match })} />
          <span class="grow" />
          <Button icon="info" onClick={() => openDialog(<Why />)}>
            Check access
          </Button>
          {can.alter_access && (
            <Button kind="primary" icon="plus" onClick={() => openDialog(<CreateAcl />)}>
              Create ACLs
            </Button>
          )}
        </>
      }
    >
      <Loaded from={acls}>
        {(all) => (
          <Table<Binding>
            label="ACLs"
            rows={all.filter((acl) => acl.principal.includes(match) || acl.text.includes(match))}
            empty="No ACLs. An operation is allowed if an ACL allows it and none denies it."
            columns={[
              ...aclColumns,
              can.alter_access && {
                title: "Actions",
                kind: "actions",
                cell: (acl) => (
                  <Button kind="quiet" onClick={() => confirmDelete(acl)}>
                    Delete
                  </Button>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
