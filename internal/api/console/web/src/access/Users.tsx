import { get, post } from "../api/client";
import { kafka } from "../api/kafka";
import { exact } from "../lib/format";
import { useResource } from "../lib/resource";
import { href, replaceParams, useParams } from "../lib/router";
import { useSession } from "../session";
import { Badge, Button, Card, FilterInput, Loaded, Notice } from "../ui/basics";
import { Checkbox, confirm, FormDialog, Input, openDialog, type Values } from "../ui/Dialog";
import { Table } from "../ui/Table";

interface User {
  User: string;
  CredentialInfos: { Mechanism: number }[];
}

function Password({ user }: { user?: string }) {
  const save = async (values: Values, data: FormData) => {
    const name = user ?? values("user");
    await post("users", { user: name, password: values("password"), change: !!user, revoke: data.has("revoke") });
    return user ? `Changed the password of ${name}` : `Created user ${name}`;
  };
  return (
    <FormDialog
      title={user ? `Change the password of ${exact(user)}` : "Create user"}
      submit={user ? "Save" : "Create"}
      onSubmit={save}
    >
      {!user && <Input label="Name" name="user" required />}
      <Input label="Password" name="password" type="password" autocomplete="new-password" required />
      {user && (
        <>
          <p class="muted">
            The user's console sessions end. Kafka connections, API keys and delegation tokens keep working.
          </p>
          <Checkbox name="revoke">
            Revoke them too: close the connections, and delete the API keys and tokens. Do this after a leak.
          </Checkbox>
        </>
      )}
    </FormDialog>
  );
}

const confirmDelete = ({ User, CredentialInfos }: User, own: boolean) =>
  confirm({
    title: `Delete user ${exact(User)}`,
    submit: "Delete",
    body: (
      <>
        <p>
          The user's connections, sessions and API keys stop working, and the alerts of the user's saved searches fail
          until someone else saves them. ACLs that name the user stay.
        </p>
        {own && (
          <Notice tone="warn">
            This is your own account. If you are the only super user, a new one can then be created only through a
            node's admin.sock.
          </Notice>
        )}
      </>
    ),
    retype: own ? User : undefined,
    run: () =>
      kafka("AlterUserSCRAMCredentials", {
        Deletions: CredentialInfos.map(({ Mechanism }) => ({ Name: User, Mechanism })),
      }),
    done: `Deleted user ${User}`,
  });

export function Users() {
  const { can, user: self } = useSession();
  const match = useParams().get("match") ?? "";
  const users = useResource(
    async (signal) =>
      (await kafka<{ Results: User[] | null }>("DescribeUserSCRAMCredentials", {}, undefined, signal)).Results ?? [],
    [],
  );
  const supers = useResource<string[]>(
    async (signal) => (can.see_configs ? get<string[]>("users/super", signal) : []),
    [],
  );
  const actions = (user: User) => (
    <>
      <Button kind="quiet" onClick={() => openDialog(<Password user={user.User} />)}>
        Change password
      </Button>
      <Button kind="quiet" onClick={() => confirmDelete(user, user.User === self)}>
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
            <Button kind="primary" icon="plus" onClick={() => openDialog(<Password />)}>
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
                  <>
                    <a href={href("access", { tab: "acls", match: `User:${u.User}` })} title="Show the user's ACLs">
                      {exact(u.User)}
                    </a>{" "}
                    {supers.data?.includes(u.User) && <Badge tone="accent">Super user</Badge>}
                  </>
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
