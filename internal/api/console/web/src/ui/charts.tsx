import { useState } from "preact/hooks";
import type { LagSeries } from "../api/types";
import { compact, count, tick, toSecond } from "../lib/format";
import type { Parent } from "./basics";

/** The smallest round number that is at least most, and whose half is whole. */
export function axisTop(most: number): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(most, 1)));
  return [1, 2, 3, 4, 6, 8, 10].map((step) => step * unit).find((top) => top >= most && top % 2 === 0) ?? most;
}

/** Where a pointer is in its element, from 0 to 1. */
export function positionOf(event: PointerEvent): number {
  const box = (event.currentTarget as Element).getBoundingClientRect();
  return Math.min(Math.max((event.clientX - box.left) / box.width, 0), 0.9999);
}

export const percent = (part: number) => `${part * 100}%`;

/** The labels are HTML, because the drawing inside stretches. */
export const Axes = ({ top, from, to, children }: Parent & { top: number; from: number; to: number }) => (
  <div class="chart">
    <div class="y-axis" aria-hidden="true">
      {[top, top / 2, 0].map((value) => (
        <span key={value}>{compact(value)}</span>
      ))}
    </div>
    {children}
    <div class="x-axis" aria-hidden="true">
      {[0, 1, 2, 3, 4].map((step) => (
        <span key={step}>{tick(from + ((to - from) * step) / 4, to - from)}</span>
      ))}
    </div>
  </div>
);

export const Tooltip = ({ at, children }: Parent & { at: number }) => (
  <div class={`tooltip ${at > 0.5 ? "before" : ""}`} style={{ left: percent(at) }}>
    {children}
  </div>
);

/** Draws values at the right end of slots steps. A negative value is unknown, and leaves a gap. */
function Line({ values, slots, top, label }: { values: number[]; slots: number; top: number; label: string }) {
  const runs: [number, number][][] = [[]];
  values.forEach((value, index) => {
    if (value < 0) runs.push([]);
    else runs.at(-1)?.push([slots - values.length + index, 100 - (value / top) * 100]);
  });
  const drawn = runs.filter((run) => run.length > 0);
  const line = (run: [number, number][]) => `M${run.join("L")}h0`;
  return (
    <svg viewBox={`0 0 ${slots - 1} 100`} preserveAspectRatio="none" role="img" aria-label={label}>
      <path class="area" d={drawn.map((run) => `${line(run)}V100H${run[0]?.[0]}z`).join("")} />
      <path class="line" d={drawn.map(line).join("")} />
    </svg>
  );
}

export const Sparkline = ({ values, label }: { values: number[]; label: string }) => (
  <span class="sparkline">
    <Line values={values} slots={Math.max(values.length, 6)} top={Math.max(...values, 1)} label={label} />
  </span>
);

export function LagChart({ series: { start, step, values } }: { series: LagSeries }) {
  const [hover, setHover] = useState<number>();
  const slots = Math.max(values.length, 13);
  const from = start - (slots - values.length) * step;
  const top = axisTop(Math.max(...values));
  const value = hover === undefined ? undefined : values[hover - (slots - values.length)];
  return (
    <Axes top={top} from={from} to={from + (slots - 1) * step}>
      <div
        class="plot tall"
        onPointerMove={(event) => setHover(Math.round(positionOf(event) * (slots - 1)))}
        onPointerLeave={() => setHover(undefined)}
      >
        <Line
          values={values}
          slots={slots}
          top={top}
          label={`Lag over time, at most ${count(Math.max(...values, 0))} records`}
        />
        {hover !== undefined && value !== undefined && (
          <Tooltip at={hover / (slots - 1)}>
            <small>{toSecond(from + hover * step)}</small>
            <b>{value < 0 ? "Not known" : `${count(value)} records`}</b>
          </Tooltip>
        )}
      </div>
    </Axes>
  );
}
