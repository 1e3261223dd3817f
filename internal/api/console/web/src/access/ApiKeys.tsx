import { useState } from "preact/hooks";
import { call, get } from "../api/client";
import { encodeText } from "../lib/bytes";
import { exact, toSecond } from "../lib/format";
import { reloadAll, useResource } from "../lib/resource";
import { hrefWith } from "../lib/router";
import { useSession } from "../session";
import { Badge, Button, Card, Empty, Loaded, Notice } from "../ui/basics";
import { Cancel, Checkbox, confirm, Dialog, Form, Input, openDialog, Select, type Values } from "../ui/Dialog";
import { Table } from "../ui/Table";
import { Command } from "../ui/toast";

interface Key {
  id: string;
  name: string;
  username: string;
  creation: number;
  expiration?: number;
  role_descriptors: object;
}

const isSession = (key: Key) => key.name === "_console";
const readOnly = { read_only: { cluster: ["monitor"], indices: [{ names: ["*"], privileges: ["read"] }] } };

/** Asks for the password again: a key may outlive the session, so a session cannot create one. */
function CreateKey() {
  const { user, tenant } = useSession();
  const [secret, setSecret] = useState("");
  const create = async (values: Values) => {
    const body = {
      name: values("name"),
      expiration: values("life") || undefined,
      role_descriptors: values("read-only") ? readOnly : undefined,
    };
    const headers = {
      Authorization: `Basic ${encodeText(`${tenant ? `${tenant}/` : ""}${user}:${values("password")}`)}`,
    };
    setSecret((await call<{ encoded: string }>("POST", "keys", { body, headers })).encoded);
    reloadAll();
  };
  return (
    <Dialog title="Create API key">
      {secret ? (
        <div class="prose">
          <Notice tone="warn">Copy the key now. It is not shown again.</Notice>
          <Command text={`Authorization: ApiKey ${secret}`} what="the key" />
        </div>
      ) : (
        <Form submit="Create" onSubmit={create} beside={<Cancel />}>
          <Input label="Name" name="name" required />
          <Select
            label="Expires"
            name="life"
            options={[
              ["30d", "In 30 days"],
              ["365d", "In a year"],
              ["", "Never"],
            ]}
          />
          <Checkbox name="read-only" defaultChecked>
            Read-only: it can search and read metrics
          </Checkbox>
          <Input label="Your password" name="password" type="password" autocomplete="current-password" required />
        </Form>
      )}
    </Dialog>
  );
}

const confirmRevoke = (key: Key) =>
  confirm({
    title: isSession(key) ? `End a session of ${key.username}` : `Revoke the key ${key.name}`,
    submit: "Revoke",
    body: `It belongs to ${key.username}, and has the id ${key.id}. It stops working at once, on all nodes.`,
    run: () => call("DELETE", "keys", { body: { ids: [key.id] } }),
    done: "Revoked the key",
  });

function KeyList() {
  const { can, user } = useSession();
  const list = useResource((signal) => get<{ api_keys: Key[] }>("keys", signal), []);
  const revoke = (key: Key) =>
    (key.username === user || can.alter_access) && (
      <Button kind="quiet" onClick={() => confirmRevoke(key)}>
        Revoke
      </Button>
    );
  return (
    <Card
      title="API keys and sessions"
      actions={
        can.manage_own_keys && (
          <Button kind="primary" icon="plus" onClick={() => openDialog(<CreateKey />)}>
            Create API key
          </Button>
        )
      }
    >
      <Loaded from={list}>
        {({ api_keys }) => (
          <Table
            label="API keys"
            rows={api_keys.toSorted((a, b) => b.creation - a.creation)}
            empty="No API keys."
            columns={[
              {
                title: "Name",
                cell: (k) => (isSession(k) ? <span class="muted">Console session</span> : <b>{k.name}</b>),
              },
              { title: "Owner", cell: (k) => exact(k.username) },
              {
                title: "Scope",
                minor: true,
                cell: (k) => <Badge>{Object.keys(k.role_descriptors).length > 0 ? "Read-only" : "As its owner"}</Badge>,
              },
              { title: "Created", minor: true, cell: (k) => toSecond(k.creation) },
              { title: "Expires", minor: true, cell: (k) => (k.expiration ? toSecond(k.expiration) : "Never") },
              can.manage_own_keys && { title: "Actions", kind: "actions", cell: revoke },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

export const ApiKeys = () =>
  useSession().user ? (
    <KeyList />
  ) : (
    <Empty icon="key" title="API keys belong to a user">
      <p>
        <a href={hrefWith({ signin: 1 })}>Sign in</a> to create a key for Grafana or an Elasticsearch client.
      </p>
    </Empty>
  );
