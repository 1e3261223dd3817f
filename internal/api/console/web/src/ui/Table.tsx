import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { count } from "../lib/format";
import { setParams, useParams } from "../lib/router";
import { Button } from "./basics";
import { Icon } from "./Icon";

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  /** A number is aligned right. Actions have no visible title. */
  kind?: "number" | "actions";
  /** Is left out on a phone. */
  minor?: boolean;
  /** The column that the node sorts by, through the parameter sort. */
  sort?: string;
}

export const pageSize = 50;

const classOf = <T,>(column: Column<T>) => `${column.kind ?? ""} ${column.minor ? "minor" : ""}`;

function Heading<T>({ column }: { column: Column<T> }) {
  const current = useParams().get("sort") ?? "name";
  const { sort, title, kind } = column;
  const order = current === sort ? "ascending" : current === `-${sort}` ? "descending" : undefined;
  const descendsNext = order ? order === "ascending" : kind === "number";
  return (
    <th scope="col" class={classOf(column)} aria-sort={order}>
      {sort ? (
        <button type="button" onClick={() => setParams({ sort: descendsNext ? `-${sort}` : sort, offset: null })}>
          {title}
          {order && <Icon name={order === "ascending" ? "up" : "down"} />}
        </button>
      ) : (
        <span class={kind === "actions" ? "hidden" : ""}>{title}</span>
      )}
    </th>
  );
}

interface PagerProps {
  offset: number;
  total: number;
  onMove: (offset: number) => void;
}

export const Pager = ({ offset, total, onMove }: PagerProps) =>
  total > pageSize || offset > 0 ? (
    <div class="card-foot">
      <span class="muted grow">
        {count(Math.min(offset + 1, total))}–{count(Math.min(offset + pageSize, total))} of {count(total)}
      </span>
      <Button disabled={offset === 0} onClick={() => onMove(Math.max(offset - pageSize, 0))}>
        Previous
      </Button>
      <Button disabled={offset + pageSize >= total} onClick={() => onMove(offset + pageSize)}>
        Next
      </Button>
    </div>
  ) : null;

interface TableProps<T> {
  label: string;
  columns: (Column<T> | false)[];
  rows: T[];
  empty?: ComponentChildren;
}

/** Shows a page of rows at a time. */
export function Table<T>({ label, columns: given, rows, empty }: TableProps<T>) {
  const [wanted, setOffset] = useState(0);
  const offset = wanted < rows.length ? wanted : 0;
  const columns = given.filter((column) => column !== false);
  if (rows.length === 0) return typeof empty === "string" ? <p class="nothing">{empty}</p> : empty;
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it */}
      <section class="scroll" aria-label={label} tabIndex={0}>
        <table class="table">
          <thead>
            <tr>
              {columns.map((column) => (
                <Heading key={column.title} column={column} />
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.slice(offset, offset + pageSize).map((row, index) => (
              <tr key={index}>
                {columns.map((column) => (
                  <td key={column.title} class={classOf(column)}>
                    {column.cell(row)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      <Pager offset={offset} total={rows.length} onMove={setOffset} />
    </>
  );
}
