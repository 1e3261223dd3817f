import { useLayoutEffect } from "preact/hooks";
import { call, get } from "./api/client";
import type { GroupList, SessionInfo, TopicList } from "./api/types";
import { sentence } from "./lib/format";
import { focusOn, useKeys } from "./lib/keys";
import { groupHref, href, hrefWith, navigate, query, segmentsOf, topicHref, useUrl } from "./lib/router";
import { useSession } from "./session";
import { Badge, Button } from "./ui/basics";
import { Dialog, openDialog } from "./ui/Dialog";
import { Icon } from "./ui/Icon";
import { Picker } from "./ui/Picker";
import { toast } from "./ui/toast";

function sectionsOf({ can, user }: SessionInfo): string[] {
  const access = can.see_access || can.see_configs || user !== "";
  return [
    "search",
    "topics",
    "groups",
    "schemas",
    ...(can.see_cluster ? ["cluster"] : []),
    ...(access ? ["access"] : []),
  ];
}

function jump(sections: string[]) {
  const to = (label: string, note: string, url: string) => ({ label, note, choose: () => navigate(url) });
  const find = async (match: string, signal: AbortSignal) => {
    const asked = query({ match, limit: 8, figures: "false" });
    const [{ topics }, { groups }] = await Promise.all([
      get<TopicList>(`topics${asked}`, signal),
      get<GroupList>(`groups${asked}`, signal),
    ]);
    return [
      ...sections
        .filter((name) => name.startsWith(match.toLowerCase()))
        .map((name) => to(sentence(name), "page", href(name))),
      ...topics.map(({ name }) => to(name, "topic", topicHref(name))),
      ...groups.map(({ name }) => to(name, "consumer group", groupHref(name))),
    ];
  };
  openDialog(<Picker title="Go to" placeholder="Topic, group or page" find={find} />);
}

const shortcuts = {
  "/": "Search or filter",
  "j, k": "Next and previous record",
  Enter: "Open the record",
  Esc: "Close it, or leave the search field",
  f: "Go to the facets",
  t: "Start or stop the live tail",
  y: "Copy a link to these records",
  "Ctrl K": "Go to a topic, group or page",
};

const showShortcuts = () =>
  openDialog(
    <Dialog title="Keyboard shortcuts">
      <dl class="shortcuts">
        {Object.entries(shortcuts).map(([keys, action]) => (
          <div key={keys}>
            <dt>{action}</dt>
            <dd>
              <kbd>{keys}</kbd>
            </dd>
          </div>
        ))}
      </dl>
    </Dialog>,
  );

const page = document.documentElement;
page.dataset.theme = localStorage.getItem("theme") ?? "";

/** Switching back to the system's theme follows the system again. */
function toggleTheme() {
  const opposite = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  page.dataset.theme = page.dataset.theme === opposite ? "" : opposite;
  localStorage.setItem("theme", page.dataset.theme);
}

const signOut = () =>
  call("DELETE", "session").then(
    () => location.assign(href("")),
    (error: Error) => toast(sentence(error.message)),
  );

export function Header() {
  const session = useSession();
  const sections = sectionsOf(session);
  const current = segmentsOf(useUrl())[0] || "search";
  useKeys({ "/": () => focusOn("[data-search]"), "?": showShortcuts });
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent) => {
      if (event.key !== "k" || !(event.ctrlKey || event.metaKey) || document.querySelector("dialog")) return;
      event.preventDefault();
      jump(sections);
    };
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, [sections.join()]);
  return (
    <header class="top">
      <a class="skip" href="#main">
        Skip to content
      </a>
      <a class="brand" href={href("search")}>
        <img src="/console/assets/icon.svg" alt="" width={24} height={24} />
        Chronik
      </a>
      <nav aria-label="Main">
        {sections.map((name) => (
          <a key={name} href={href(name)} aria-current={name === current ? "page" : undefined}>
            {sentence(name)}
          </a>
        ))}
      </nav>
      <div class="actions">
        {session.read_only && (
          <span title={sentence(session.read_only)}>
            <Badge tone="warn">Read-only</Badge>
          </span>
        )}
        <button type="button" class="button jump minor" onClick={() => jump(sections)}>
          <Icon name="search" /> Go to… <kbd>Ctrl K</kbd>
        </button>
        <span class="muted minor" title={`Chronik ${session.version}`}>
          Node {session.node}
        </span>
        <Button kind="quiet" icon="theme" label="Switch between light and dark" onClick={toggleTheme} />
        {session.user && <b class="user">{session.tenant ? `${session.tenant}/${session.user}` : session.user}</b>}
        {session.user ? (
          <Button kind="quiet" onClick={signOut}>
            Sign out
          </Button>
        ) : (
          <a class="button quiet" href={hrefWith({ signin: 1 })}>
            Sign in
          </a>
        )}
      </div>
    </header>
  );
}
