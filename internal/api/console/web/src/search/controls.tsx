import { get } from "../api/client";
import type { TopicList } from "../api/types";
import { shownKey } from "../lib/bytes";
import { clip, duration, inputTime, toSecond, units } from "../lib/format";
import { href, navigate, query, setParams, useParams } from "../lib/router";
import { Button } from "../ui/basics";
import type { Choice } from "../ui/choices";
import { Cancel, closeDialog, Dialog, Form, Input, openDialog, Select, type Values } from "../ui/Dialog";
import { Icon } from "../ui/Icon";
import { Picker } from "../ui/Picker";
import type { Fields } from "./fields";
import { usersStart } from "./firstRange";
import { encodeFilter, eventTime, type Filter, isRelative, type Search, timeOf } from "./state";

export const allTopics = "*";
export const isPattern = (topic: string) => /[*,]/.test(topic);

export function TopicButton({ search: { topic, text, from, to } }: { search: Search }) {
  const choice = (name: string, label: string, note: string): Choice => ({
    label,
    note,
    choose: () => navigate(href("search", { topic: name, q: text, from: usersStart(from), to })),
  });
  const find = async (match: string, signal: AbortSignal) => {
    if (isPattern(match)) return [choice(match, match, "all searchable topics that match")];
    const { topics } = await get<TopicList>(`topics${query({ match, limit: 30, figures: "false" })}`, signal);
    const named = topics
      .filter((one) => one.can.read)
      .map((one) => choice(one.name, one.name, one.searchable ? "" : "no index"));
    return match ? named : [choice(allTopics, "All searchable topics", ""), ...named];
  };
  const picker = <Picker title="Choose a topic" placeholder="Name, or a pattern such as logs-*" find={find} />;
  return (
    <Button icon="topics" onClick={() => openDialog(picker)}>
      <span class="hidden">Topic: </span>
      <span class="text">{topic === allTopics ? "All searchable topics" : topic}</span>
      <Icon name="down" />
    </Button>
  );
}

export function rangeLabel(from: string, to: string): string {
  const now = Date.now();
  const [start, end] = [timeOf(from, now), timeOf(to, now)];
  if (start === undefined) return end === undefined ? "All time" : `Until ${toSecond(end)}`;
  if (end === undefined) return isRelative(from) ? `Last ${duration(now - start)}` : `Since ${toSecond(start)}`;
  const [a, b] = [toSecond(start), toSecond(end)];
  return `${a.slice(5)} – ${b.slice(a.slice(0, 10) === b.slice(0, 10) ? 11 : 5)}`;
}

function TimeDialog({ search: { from, to, timeField }, fields }: { search: Search; fields?: Fields }) {
  const dates = [...(fields?.types ?? [])].filter(([, type]) => type.startsWith("date")).map(([name]) => name);
  const names = [...new Set([eventTime, "_timestamp", ...dates, timeField])];
  const labels: Record<string, string> = {
    [eventTime]: "@timestamp: when the event happened",
    _timestamp: "Record timestamp: when it was produced",
  };
  const choose = (start: string | number, end: string | number) => {
    closeDialog();
    setParams({ from: start, to: end, snapshot: null, ...(end ? { tail: null } : {}) });
  };
  const apply = async (values: Values) => {
    // A local time is ambiguous in the hour that daylight saving time repeats, so an unchanged one is not parsed.
    const read = (text: string, before?: number) =>
      before !== undefined && Date.parse(text) === Date.parse(inputTime(before)) ? before : Date.parse(text);
    const [start, end] = [read(values("from"), timeOf(from)), read(values("to"), timeOf(to))];
    if (start >= end) throw new Error("The end must be after the start");
    choose(start, end);
  };
  return (
    <Dialog title="Time range">
      <Form submit="Apply" onSubmit={apply} beside={<Cancel />}>
        <div class="presets">
          {["-5m", "-15m", "-1h", "-6h", "-1d", "-7d", "-30d", ""].map((preset) => (
            <Button key={preset} pressed={preset === from && !to} onClick={() => choose(preset, "")}>
              {rangeLabel(preset, "")}
            </Button>
          ))}
        </div>
        <div class="columns">
          <Input
            label="From"
            name="from"
            type="datetime-local"
            step={1}
            required
            defaultValue={inputTime(timeOf(from) ?? Date.now() - units.h)}
          />
          <Input
            label="To"
            name="to"
            type="datetime-local"
            step={1}
            required
            defaultValue={inputTime(timeOf(to) ?? Date.now())}
          />
        </div>
        <Select
          label="Time field"
          hint={`If a record has no @timestamp, its record timestamp is used. Times are in ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`}
          value={useParams().get("time") ?? eventTime}
          options={names.map((name) => [name, labels[name] ?? name])}
          onChange={(name) => setParams({ time: name === eventTime ? null : name })}
        />
      </Form>
    </Dialog>
  );
}

export const TimeButton = ({ search, fields }: { search: Search; fields?: Fields }) => (
  <Button icon="clock" onClick={() => openDialog(<TimeDialog search={search} fields={fields} />)}>
    <span class="hidden">Time range: </span>
    <span class="text">{rangeLabel(search.from, search.to)}</span>
    <Icon name="down" />
  </Button>
);

export const setFilters = (filters: Filter[]) => setParams({ f: [...new Set(filters.map(encodeFilter))], r: null });

export function Filters({ search: { filters, pinned } }: { search: Search }) {
  if (filters.length === 0 && !pinned) return null;
  return (
    <ul class="pills" aria-label="Filters">
      {filters.map((filter, at) => {
        const alternative = !filter.exclude && filters.slice(0, at).some((f) => !f.exclude && f.field === filter.field);
        const field = filter.field === "_key" ? "key" : filter.field === "_index" ? "topic" : filter.field;
        const text = `${filter.exclude ? "NOT " : alternative ? "OR " : ""}${field}: ${clip(shownKey(String(filter.value)), 60)}`;
        return (
          <li key={encodeFilter(filter)} class={filter.exclude ? "bad" : "accent"}>
            {text}
            <Button
              kind="quiet"
              icon="close"
              label={`Remove the filter ${text}`}
              onClick={() => setFilters(filters.filter((one) => one !== filter))}
            />
          </li>
        );
      })}
      {pinned && (
        <li class="plain">
          As of when the link was copied
          <Button
            kind="quiet"
            icon="close"
            label="Include newer records"
            onClick={() => setParams({ snapshot: null })}
          />
        </li>
      )}
    </ul>
  );
}
