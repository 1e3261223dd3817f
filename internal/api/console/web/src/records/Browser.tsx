import { post, topicPath } from "../api/client";
import type { ScanRequest, ScanResult, TopicLine } from "../api/types";
import { count, exact, inputTime, plural } from "../lib/format";
import { sleep } from "../lib/resource";
import { groupHref, replaceParams, setParams, useParams } from "../lib/router";
import { Button, Card, Empty, Failure, FilterInput, Notice, Skeleton } from "../ui/basics";
import { toast } from "../ui/toast";
import { ExportButton } from "./export";
import { Incomplete, More, Replaced, Skipped, type Source, TailButton, tailRows, useFeed } from "./feed";
import { readRecord } from "./RecordDetail";
import { RecordTable } from "./RecordTable";
import { type Row, rowOfRecord } from "./row";

/** Reads the log itself. The node bounds each scan, and the cursor leads to the next. */
class Scan implements Source {
  scanned = 0;
  remaining = 0;
  slowed = false;
  private topicId?: string;
  private waitMs = 0;
  private cursor: ScanResult["cursor"] = {};
  private ends?: ScanResult["ends"];

  constructor(
    private readonly topic: string,
    private readonly request: Omit<ScanRequest, "cursor" | "limit">,
  ) {}

  private async scan(changes: Partial<ScanRequest>, signal: AbortSignal) {
    const result = await post<ScanResult>(`${topicPath(this.topic)}/scan`, { ...this.request, ...changes }, signal);
    this.topicId ??= result.topic_id;
    if (result.topic_id !== this.topicId) throw new Replaced();
    return {
      ...result,
      rows: result.records.map((record) => ({ ...rowOfRecord(this.topic, record), topicId: this.topicId })),
    };
  }

  /** A consumer quota slows the scan down. A page that it has left empty is asked for again. */
  async page(signal: AbortSignal): ReturnType<Source["page"]> {
    if (this.waitMs > 0) {
      toast(`The consumer quota pauses the scan for ${plural(Math.ceil(this.waitMs / 1000), "second")}`);
      await sleep(this.waitMs, signal);
    }
    const { rows, failures, cursor, ends, scanned, remaining, wait_ms, slowed } = await this.scan(
      { cursor: this.cursor, limit: 50 },
      signal,
    );
    this.cursor = cursor;
    this.ends ??= ends;
    this.scanned += scanned;
    this.remaining = remaining;
    this.waitMs = wait_ms;
    this.slowed = slowed;
    if (wait_ms > 0 && scanned === 0 && failures.length === 0) return this.page(signal);
    return { rows, failures, lost: failures, more: remaining > 0 };
  }

  async news(signal: AbortSignal) {
    const { rows, failures, lost, ends, remaining } = await this.scan(
      { backward: false, cursor: this.ends, limit: tailRows },
      signal,
    );
    this.ends = { ...this.ends, ...ends };
    return { rows: rows.reverse(), failures, lost, skipped: remaining };
  }
}

function Start({ topic }: { topic: TopicLine }) {
  const params = useParams();
  const start = params.get("start") ?? "newest";
  const at = params.get("at");
  const choose = (next: string) => {
    const at = { offset: 0, time: Date.now() - 900_000 }[next];
    setParams({ start: next, at, tail: null, mark: null });
  };
  return (
    <>
      <select
        aria-label="Partition"
        value={params.get("partition") ?? ""}
        onChange={(event) => setParams({ partition: event.currentTarget.value })}
      >
        <option value="">All partitions</option>
        {Array.from({ length: topic.partitions }, (_, partition) => (
          <option key={partition} value={partition}>
            Partition {partition}
          </option>
        ))}
      </select>
      <select aria-label="Start" value={start} onChange={(event) => choose(event.currentTarget.value)}>
        <option value="newest">Newest first</option>
        <option value="oldest">Oldest first</option>
        <option value="offset">From offset</option>
        <option value="time">From time</option>
      </select>
      {start === "offset" && (
        <input
          aria-label="Offset"
          type="number"
          min={0}
          value={at ?? ""}
          onInput={(event) => replaceParams({ at: event.currentTarget.value })}
        />
      )}
      {start === "time" && (
        <input
          aria-label="Time"
          type="datetime-local"
          step={1}
          defaultValue={inputTime(Number(at))}
          onChange={(event) =>
            event.currentTarget.value && replaceParams({ at: Date.parse(event.currentTarget.value) })
          }
        />
      )}
    </>
  );
}

async function* wholeRows(rows: Row[], failures: string[], signal: AbortSignal) {
  if (failures.length > 0) throw new Error(`Nothing was exported, because records would be missing: ${failures[0]}`);
  for (const row of rows) yield [row.cut ? rowOfRecord(row.topic, await readRecord(row, signal)) : row];
}

/** Browses a topic by offset or time. The parameter q keeps the records that contain all of its words. */
export function Browser({ topic, withFilter }: { topic: TopicLine; withFilter?: boolean }) {
  const params = useParams();
  const text = params.get("q") ?? "";
  const start = params.get("start") ?? "newest";
  const at = Number(params.get("at"));
  const tailing = params.has("tail") && start === "newest";
  const request = {
    partition: params.has("partition") ? Number(params.get("partition")) : null,
    backward: start === "newest",
    offset: start === "offset" ? at : null,
    time: start === "time" ? at : null,
    failed_in: params.get("failed_in") ?? "",
    words: (text.match(/"[^"]+"|[^\s"]+/g) ?? []).map((word) => word.replaceAll('"', "")),
  };
  const feed = useFeed(() => new Scan(topic.name, request), JSON.stringify([topic.name, request]), tailing);
  const scan = feed.source;
  const filtered = request.words.length > 0 || request.failed_in !== "";
  return (
    <>
      <Failure error={feed.error} stale={feed.rows.length > 0} />
      <Incomplete failures={feed.failures} />
      <Skipped records={feed.skipped} />
      {request.failed_in && (
        <Notice tone="accent" action={<Button onClick={() => setParams({ failed_in: null })}>Show all records</Button>}>
          These are the failed jobs of <a href={groupHref(request.failed_in)}>{exact(request.failed_in)}</a>.
        </Notice>
      )}
      {scan?.slowed && <Notice tone="accent">A consumer quota slows this scan down.</Notice>}
      <Card
        actions={
          <>
            {withFilter && <FilterInput label="Scan for text" value={text} onInput={(q) => replaceParams({ q })} />}
            <Start topic={topic} />
            <span class="grow" />
            <ExportButton
              what={`The ${plural(feed.rows.length, "record")} in the list.`}
              pages={(signal) => wholeRows(feed.rows, feed.failures, signal)}
            />
            <TailButton
              tailing={tailing}
              toggle={() => setParams({ tail: tailing ? null : 1, start: null, at: null })}
            />
          </>
        }
      >
        {scan && filtered && (
          <p class="status" role="status">
            Found <b>{plural(feed.rows.length, "record")}</b> in {count(scan.scanned)} of{" "}
            {count(scan.scanned + scan.remaining)} scanned.
          </p>
        )}
        <div aria-busy={feed.loading}>
          {feed.rows.length > 0 && <RecordTable rows={feed.rows} words={request.words} />}
          {!scan && !feed.error && <Skeleton />}
          {scan && feed.rows.length === 0 && (
            <Empty icon="topics" title={tailing ? "Waiting for records" : feed.more ? "No match so far" : "No records"}>
              <p>
                {filtered
                  ? "A scan finds records whose key or value contains all of the words. Fields and operators need an index."
                  : "No committed records are in this range. Check the partition and where you start."}
              </p>
            </Empty>
          )}
        </div>
        <More feed={feed} label={filtered ? "Scan further" : "Load more"} />
      </Card>
    </>
  );
}
