import { useErrorBoundary } from "preact/hooks";
import { AccessPage } from "./access/AccessPage";
import { get, sessionEnded } from "./api/client";
import type { SessionInfo } from "./api/types";
import { ClusterPage } from "./cluster/ClusterPage";
import { GroupPage } from "./groups/GroupPage";
import { GroupsPage } from "./groups/GroupsPage";
import { Header } from "./Header";
import { useResource } from "./lib/resource";
import { href, segmentsOf, useUrl } from "./lib/router";
import { SignIn } from "./SignIn";
import { SchemasPage } from "./schemas/SchemasPage";
import { SubjectPage } from "./schemas/SubjectPage";
import { SearchPage } from "./search/SearchPage";
import { Session } from "./session";
import { TopicPage } from "./topics/TopicPage";
import { TopicsPage } from "./topics/TopicsPage";
import { Empty, Failure, Notice, Page, Skeleton } from "./ui/basics";
import { DialogHost } from "./ui/Dialog";
import { Toast } from "./ui/toast";

function Screen({ url }: { url: URL }) {
  const [section, name] = segmentsOf(url);
  const [error] = useErrorBoundary();
  if (error) return <Notice tone="bad">The console failed to show this page: {String(error)}</Notice>;
  const named = url.searchParams.get("name") ?? "";
  if (section === "" || section === "search") return <SearchPage />;
  if (section === "topics") return name ? <TopicPage name={name} /> : <TopicsPage />;
  if (section === "groups") return name ? <GroupPage key={named} name={named} /> : <GroupsPage />;
  if (section === "schemas") return name ? <SubjectPage key={named} name={named} /> : <SchemasPage />;
  if (section === "cluster") return <ClusterPage />;
  if (section === "access") return <AccessPage />;
  return (
    <Page title="Not found">
      <Empty icon="search" title="There is no such page">
        <a href={href("search")}>Go to search</a>
      </Empty>
    </Page>
  );
}

export function App() {
  const url = useUrl();
  const ended = sessionEnded.use();
  const { data: session, error } = useResource((signal) => get<SessionInfo>("session", signal), [], { every: 15_000 });
  if (ended || session?.login_required || url.searchParams.has("signin"))
    return <SignIn reason={ended} optional={!ended && session?.login_required === false} />;
  if (!session) return <main class="page">{error ? <Failure error={error} /> : <Skeleton />}</main>;
  return (
    <Session.Provider value={session}>
      <Header />
      <main id="main" tabIndex={-1}>
        {session.isolated && (
          <Notice tone="bad">This node has no contact with the cluster. What it shows may be out of date.</Notice>
        )}
        <Screen key={url.pathname} url={url} />
      </main>
      <DialogHost />
      <Toast />
    </Session.Provider>
  );
}
