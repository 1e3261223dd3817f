import { href, useParams } from "../lib/router";
import { useSession } from "../session";
import { Badge, Notice, Page, Tabs } from "../ui/basics";
import { Acls } from "./Acls";
import { ApiKeys } from "./ApiKeys";
import { Quotas } from "./Quotas";
import { Tenants } from "./Tenants";
import { Users } from "./Users";

export function AccessPage() {
  const { can, security } = useSession();
  const all = [
    { name: "users", title: "Users", visible: can.see_access, Content: Users },
    { name: "acls", title: "ACLs", visible: can.see_access, Content: Acls },
    { name: "quotas", title: "Quotas", visible: can.see_configs, Content: Quotas },
    { name: "tenants", title: "Tenants", visible: can.see_tenants, Content: Tenants },
    { name: "keys", title: "API keys", visible: true, Content: ApiKeys },
  ].filter((tab) => tab.visible);
  const wanted = useParams().get("tab");
  const current = all.find((tab) => tab.name === wanted) ?? all[0];
  const enforced = security === "enforcing";
  return (
    <Page
      title="Access"
      badges={<Badge tone={enforced ? "good" : "warn"}>{enforced ? "ACLs enforced" : "ACLs not enforced"}</Badge>}
    >
      <Tabs
        label="Access"
        tabs={all.map((tab) => tab.name)}
        current={current?.name ?? ""}
        link={(tab) => href("access", { tab })}
        titleOf={(name) => all.find((tab) => tab.name === name)?.title ?? name}
      />
      {!enforced && current?.name === "acls" && (
        <Notice tone="warn">
          Every operation is allowed until you run <code>chronik security enforce</code>.
        </Notice>
      )}
      {current && <current.Content />}
    </Page>
  );
}
