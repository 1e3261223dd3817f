import { Fragment } from "preact";
import { useLayoutEffect, useMemo } from "preact/hooks";
import { shownKey } from "../lib/bytes";
import { dateTime, unknown } from "../lib/format";
import { fieldOf, textOf } from "../lib/json";
import { useKeys } from "../lib/keys";
import { replaceParams, useParams } from "../lib/router";
import { Badge } from "../ui/basics";
import { Icon } from "../ui/Icon";
import { RecordDetail } from "./RecordDetail";
import { idOf, positionOf, type Row } from "./row";
import { JobFailure, Marked, Summary } from "./Summary";
import type { FieldActions } from "./ValueView";

interface Layout {
  words: string[];
  columns: string[];
  withTopic: boolean;
  withKey: boolean;
  latest: string[];
}

function Cells({ row, words, columns, withTopic, withKey, latest }: Layout & { row: Row }) {
  return (
    <>
      {withTopic && <td class="topic">{row.topic}</td>}
      <td class="position">
        {row.partition}:{row.offset}
      </td>
      {withKey && <td class="key">{row.key !== undefined && <Marked text={shownKey(row.key)} words={words} />}</td>}
      {columns.map((name) => {
        const value = fieldOf(row.source, name);
        return <td key={name}>{value === undefined ? unknown : <Marked text={textOf(value)} words={words} />}</td>;
      })}
      <td class="value">
        {latest.includes(idOf(row)) && (
          <>
            <Badge tone="accent">latest</Badge>{" "}
          </>
        )}
        {row.undecoded && (
          <span title={row.undecoded}>
            <Badge tone="warn">decoding problem</Badge>{" "}
          </span>
        )}
        {row.job && <JobFailure job={row.job} />}
        <Summary row={row} words={words} without={columns} />
      </td>
    </>
  );
}

function Line({ row, layout, open, marked }: { row: Row; layout: Layout; open: boolean; marked: boolean }) {
  const cells = useMemo(() => <Cells row={row} {...layout} />, [row, layout]);
  const at = "time" in row ? row.time : row.timestamp;
  const time = at === undefined ? "" : dateTime(at);
  const toggle = () => {
    if (getSelection()?.type !== "Range") replaceParams({ r: open ? null : idOf(row) }); // or the user selects text
  };
  return (
    <tr class={`record ${open || marked ? "current" : ""}`} onClick={toggle}>
      <td class="time">
        <button type="button" class="opener" aria-expanded={open}>
          <Icon name={open ? "down" : "right"} />
          <span class="date">{time.slice(0, 11)}</span>
          {time.slice(11) || "No time"}
        </button>
      </td>
      {cells}
    </tr>
  );
}

function moveFocus(by: number) {
  const openers = [...document.querySelectorAll<HTMLElement>(".opener")];
  const at = openers.indexOf(document.activeElement as HTMLElement);
  openers[at < 0 ? 0 : at + by]?.focus();
}

/** Scrolls by as much as new rows push down the record that is open, if that is in view. */
function useOpenRecordInPlace(firstRow: Row | undefined) {
  const box = () => document.querySelector(".detail-cell")?.getBoundingClientRect();
  const before = useMemo(box, [firstRow]);
  useLayoutEffect(() => {
    const after = box();
    if (before && after && before.bottom > 0 && before.top < innerHeight) scrollBy(0, after.top - before.top);
  }, [firstRow]);
}

interface Props {
  rows: Row[];
  words: string[];
  columns?: string[];
  withTopic?: boolean;
  actions?: FieldActions;
  /** The field that the first column shows. */
  timeField?: string;
  /** The ids of the rows that are the latest record of their key. */
  latest?: string[];
}

/** The parameter r names the record that is open, and mark one to point at. */
export function RecordTable({ rows, words, columns = [], withTopic = false, actions, timeField, latest = [] }: Props) {
  const params = useParams();
  const open = positionOf(params.get("r"));
  const withKey = rows.some((row) => row.key !== undefined);
  const layout = useMemo(
    () => ({ words, columns, withTopic, withKey, latest }),
    [JSON.stringify([words, columns, withTopic, withKey, latest])],
  );
  useOpenRecordInPlace(rows[0]);
  useKeys({ j: () => moveFocus(1), k: () => moveFocus(-1), Escape: () => replaceParams({ r: null }) });

  const isOpen = (row: Row) => open !== undefined && idOf(row) === idOf(open);
  const detail = open && (
    <tr key={`open ${idOf(open)}`}>
      <td class="detail-cell" colSpan={3 + columns.length + Number(withTopic) + Number(withKey)}>
        <RecordDetail at={rows.find(isOpen) ?? open} actions={actions} timeField={timeField} />
      </td>
    </tr>
  );
  return (
    <table class="records">
      <thead>
        <tr>
          <th class="time">{timeField && timeField !== "_timestamp" ? timeField : "Timestamp"}</th>
          {withTopic && <th class="topic">Topic</th>}
          <th class="position" title="Partition and offset">
            Offset
          </th>
          {withKey && <th class="key">Key</th>}
          {columns.map((name) => (
            <th class="chosen" key={name}>
              {name}
            </th>
          ))}
          <th>Value</th>
        </tr>
      </thead>
      <tbody>
        {!rows.some(isOpen) && detail}
        {rows.map((row) => (
          <Fragment key={idOf(row)}>
            <Line row={row} layout={layout} open={isOpen(row)} marked={idOf(row) === params.get("mark")} />
            {isOpen(row) && detail}
          </Fragment>
        ))}
      </tbody>
    </table>
  );
}
