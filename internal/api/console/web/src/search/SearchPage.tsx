import { useLayoutEffect, useState } from "preact/hooks";
import { get, topicPath } from "../api/client";
import type { TopicDetail, TopicList } from "../api/types";
import { count } from "../lib/format";
import { focusOn } from "../lib/keys";
import { useResource } from "../lib/resource";
import { replaceParams, setParams, useParams } from "../lib/router";
import { Browser } from "../records/Browser";
import { TailButton } from "../records/feed";
import { positionOf } from "../records/row";
import { EnableSearch } from "../topics/dialogs";
import { Welcome } from "../topics/Welcome";
import { Button, Failure, Loaded, Notice, Skeleton, useTitle } from "../ui/basics";
import { allTopics, Filters, isPattern, rangeLabel, TimeButton, TopicButton } from "./controls";
import { type Fields, loadFields } from "./fields";
import { manyRecords, useFirstRange } from "./firstRange";
import { QueryInput } from "./QueryInput";
import { Results } from "./Results";
import { SavedButton } from "./Saved";
import { Surrounding } from "./Surrounding";
import { type Search, searchOf } from "./state";

/** Shows the results once the time range is chosen, and says so if the console has narrowed it. */
function FirstResults({ search, fields, tailing }: { search: Search; fields?: Fields; tailing: boolean }) {
  const chosen = useFirstRange(search);
  if (chosen === undefined) return <Skeleton />;
  const allTime = <Button onClick={() => setParams({ from: null })}>Search all time</Button>;
  return (
    <>
      {chosen !== "" && chosen === search.from && !search.to && (
        <Notice tone="accent" action={allTime}>
          There are more than {count(manyRecords)} records, so the console chose a time range:{" "}
          <b>{rangeLabel(chosen, "")}</b>.
        </Notice>
      )}
      <Results search={search} fields={fields} tailing={tailing} />
    </>
  );
}

function Workspace({ search, tail }: { search: Search; tail: boolean }) {
  const { topic } = search;
  const described = useResource(
    async (signal) => (isPattern(topic) ? null : (await get<TopicDetail>(topicPath(topic), signal)).topic),
    [topic],
  );
  const scanned = described.data && !described.data.searchable ? described.data : undefined;
  const searchable = described.data !== undefined && !scanned;
  // New fields appear as records are indexed.
  const fields = useResource(
    async (signal) => (searchable ? loadFields(topic, signal) : undefined),
    [topic, searchable],
    { every: 30_000 },
  );
  const tailing = tail && !search.to && !search.pinned && !search.oldestFirst;
  useLayoutEffect(() => {
    if (!matchMedia("(pointer: coarse)").matches) focusOn("[data-search]"); // a phone would open its keyboard
  }, []);
  return (
    <>
      <div class="search-bar">
        <TopicButton search={search} />
        <QueryInput search={search} fields={fields.data} scans={scanned !== undefined} />
        {!scanned && <TimeButton search={search} fields={fields.data} />}
        {!scanned && <SavedButton search={search} />}
        {!scanned && (
          <TailButton
            tailing={tailing}
            toggle={() => setParams({ tail: tailing ? null : 1, to: null, snapshot: null, order: null })}
          />
        )}
      </div>
      {described.data === undefined && (described.error ? <Failure error={described.error} /> : <Skeleton />)}
      {scanned && (
        <>
          <Notice tone="accent" action={<EnableSearch topic={scanned} />}>
            <b>This topic has no search index.</b> The console scans its records for your text, a part at a time.
          </Notice>
          <Browser topic={scanned} />
        </>
      )}
      {searchable && (
        <>
          <Filters search={search} />
          {isPattern(topic) && search.filters.some((filter) => filter.field === "_key") && (
            <Notice tone="accent">This key is followed only through topics that have a search index.</Notice>
          )}
          <FirstResults search={search} fields={fields.data} tailing={tailing} />
        </>
      )}
    </>
  );
}

/** Returns "" if there is no topic. Searching all is the default only while that is cheap. */
async function defaultTopic(signal: AbortSignal): Promise<string> {
  const few = 20;
  const searchable = await get<TopicList>("topics?searchable=true&figures=false&limit=1", signal);
  if (searchable.total > 1 && searchable.total <= few) return allTopics;
  const { topics } = searchable.total > 0 ? searchable : await get<TopicList>("topics?figures=false", signal);
  return topics.find((topic) => topic.can.read)?.name ?? "";
}

function FirstVisit() {
  const topic = useResource(defaultTopic, [], { every: 2000 });
  const [sampling, setSampling] = useState(false);
  const found = sampling ? "" : topic.data;
  useLayoutEffect(() => {
    if (found) replaceParams({ topic: found });
  }, [found]);
  return <Loaded from={topic}>{() => (found ? <Skeleton /> : <Welcome onStart={() => setSampling(true)} />)}</Loaded>;
}

export function SearchPage() {
  const params = useParams();
  const topic = params.get("topic");
  const around = positionOf(params.get("around"));
  useTitle("Search");
  if (around) return <Surrounding at={around} search={searchOf(params, around.topic)} />;
  return (
    <div class="page full">
      <h1 class="hidden">Search</h1>
      {topic ? <Workspace key={topic} search={searchOf(params, topic)} tail={params.has("tail")} /> : <FirstVisit />}
    </div>
  );
}
