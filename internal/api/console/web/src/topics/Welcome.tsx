import { useState } from "preact/hooks";
import { search } from "../api/search";
import { shellWord } from "../lib/format";
import { href, navigate } from "../lib/router";
import { useSession } from "../session";
import { Button, Empty, Notice } from "../ui/basics";
import { openDialog } from "../ui/Dialog";
import { Command } from "../ui/toast";
import { CreateTopic } from "./dialogs";
import { loadSample, sampleTopic } from "./sample";

/** What a user sees who has no topics. onStart lets the page keep it while the sample is written. */
export function Welcome({ onStart }: { onStart?: () => void }) {
  const { can, kafka } = useSession();
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({});
  const sample = async () => {
    onStart?.();
    setState({ busy: true });
    try {
      await loadSample();
      await search(sampleTopic, { size: 0, wait: "hw" }).catch(() => {}); // the search page reports what is missing
      navigate(href("search", { topic: sampleTopic }));
    } catch (error) {
      setState({ error: error as Error });
    }
  };
  if (!can.create_topics || !can.produce) {
    return (
      <Empty icon="topics" title="No topics">
        <p>There are no topics that you may read.</p>
      </Empty>
    );
  }
  const server = `-b ${shellWord(kafka)}`;
  return (
    <div class="welcome">
      <Empty icon="search" title="Search your records as you type">
        <p>There are no topics yet. Start with an hour of sample logs, or send a record of your own.</p>
        <div class="actions">
          <Button kind="primary" icon="play" disabled={state.busy} onClick={sample}>
            {state.busy ? "Loading…" : "Load sample data"}
          </Button>
          <Button icon="plus" onClick={() => openDialog(<CreateTopic />)}>
            Create topic
          </Button>
        </div>
      </Empty>
      {state.error && <Notice tone="bad">{state.error.message}</Notice>}
      <ol class="card steps">
        <li>
          <b>Create a searchable topic</b>
          <Command text={`chronik topic create logs --config search.enable=true ${server}`} />
        </li>
        <li>
          <b>Send a record, with any Kafka client</b>
          <Command text={`echo '{"msg":"payment timeout"}' | chronik produce logs ${server}`} />
        </li>
        <li>
          <b>Come back here</b>
          <p class="muted">This page opens the topic as soon as it exists.</p>
        </li>
      </ol>
    </div>
  );
}
