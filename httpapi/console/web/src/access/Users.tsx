import { post } from "../api/client";
import { kafka } from "../api/kafka";
import { useResource } from "../lib/resource";
import { href, replaceParams, useParams } from "../lib/router";
import { useSession } from "../session";
import { Badge, Button, Card, FilterInput, Loaded } from "../ui/basics";
import { confirm, FormDialog, Input, openDialog, type Values } from "../ui/Dialog";
import { Table } from "../ui/Table";

interface User {
  User: string;
  CredentialInfos: { Mechanism: number }[];
}

function Password({ user, taken = [] }: { user?: string; taken?: User[] }) {
  const save = async (values: Values) => {
    const name = user ?? values("user");
    if (taken.some((one) => one.User === name)) throw new Error(`User ${name} exists already`);
    await post("users", { user: name, password: values("password") });
    return user ? `Changed the password of ${name}` : `Created user ${name}`;
  };
  return (
    <FormDialog
      title={user ? `Change the password of ${user}` : "Create user"}
      submit={user ? "Save" : "Create"}
      onSubmit={save}
    >
      {!user && <Input label="Name" name="user" required />}
      <Input label="Password" name="password" type="password" autocomplete="new-password" required />
    </FormDialog>
  );
}

const confirmDelete = ({ User, CredentialInfos }: User) =>
  confirm({
    title: `Delete user ${User}`,
    submit: "Delete",
    body: "The user's connections, sessions and API keys stop working. ACLs that name the user stay.",
    run: () =>
      kafka("AlterUserSCRAMCredentials", {
        Deletions: CredentialInfos.map(({ Mechanism }) => ({ Name: User, Mechanism })),
      }),
    done: `Deleted user ${User}`,
  });

export function Users() {
  const { can } = useSession();
  const match = useParams().get("match") ?? "";
  const users = useResource(
    async (signal) =>
      (await kafka<{ Results: User[] | null }>("DescribeUserSCRAMCredentials", {}, undefined, signal)).Results ?? [],
    [],
  );
  const actions = (user: User) => (
    <>
      <Button kind="quiet" onClick={() => openDialog(<Password user={user.User} />)}>
        Change password
      </Button>
      <Button kind="quiet" onClick={() => confirmDelete(user)}>
        Delete
      </Button>
    </>
  );
  return (
    <Card
      actions={
        <>
          <FilterInput label="Filter users" value={match} onInput={(match) => replaceParams({ match })} />
          <span class="grow" />
          {can.alter_access && (
            <Button kind="primary" icon="plus" onClick={() => openDialog(<Password taken={users.data} />)}>
              Create user
            </Button>
          )}
        </>
      }
    >
      <Loaded from={users}>
        {(all) => (
          <Table
            label="Users"
            rows={all.filter((user) => user.User.includes(match))}
            empty="No users. A user authenticates with SASL, over HTTP, and in this console."
            columns={[
              {
                title: "Name",
                cell: (u) => (
                  <a href={href("access", { tab: "acls", match: `User:${u.User}` })} title="Show the user's ACLs">
                    {u.User}
                  </a>
                ),
              },
              {
                title: "Mechanisms",
                minor: true,
                cell: (u) =>
                  u.CredentialInfos.map(({ Mechanism }) => <Badge key={Mechanism}>SCRAM-SHA-{Mechanism * 256}</Badge>),
              },
              can.alter_access && { title: "Actions", kind: "actions", cell: actions },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
