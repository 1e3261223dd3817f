import { useState } from "preact/hooks";
import { clip, count, duration, toSecond } from "../lib/format";
import { toneOf } from "../records/Summary";
import { Axes, axisTop, percent, positionOf, Tooltip } from "../ui/charts";
import type { Bar } from "./overview";

interface Series {
  name: string;
  color: string;
  countIn: (bar: Bar) => number;
}

const maxSeries = 5;
const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0);

/** The most frequent values, and one series for all the others. */
function seriesOf(bars: Bar[]): Series[] {
  const totals = new Map<string, number>();
  for (const bar of bars) for (const [name, n] of bar.parts) totals.set(name, (totals.get(name) ?? 0) + n);
  const names = [...totals]
    .sort((a, b) => b[1] - a[1])
    .slice(0, maxSeries)
    .map(([name]) => name);
  let plain = 0;
  const series = names.map((name) => ({
    name,
    color: toneOf(name) ?? `series-${plain++}`,
    countIn: (bar: Bar) => bar.parts.get(name) ?? 0,
  }));
  const rest = (bar: Bar) => Math.max(bar.count - sum(series.map((one) => one.countIn(bar))), 0);
  if (names.length === 0) return [{ name: "records", color: "series-0", countIn: rest }];
  return bars.some(rest) ? [...series, { name: "other", color: "rest", countIn: rest }] : series;
}

function Bars({ bars, series, top }: { bars: Bar[]; series: Series[]; top: number }) {
  const width = Math.min(0.8, bars.length / 30);
  const stacked = bars.map(() => 100);
  const pathOf = ({ countIn }: Series) =>
    bars.map((bar, at) => {
      if (countIn(bar) === 0) return "";
      const height = Math.max((countIn(bar) / top) * 100, 1); // one error among thousands must be visible
      const y = (stacked[at] ?? 0) - height;
      stacked[at] = y;
      return `M${at + (1 - width) / 2} ${y}h${width}v${height}h${-width}z`;
    });
  return (
    <svg
      viewBox={`0 0 ${bars.length} 100`}
      preserveAspectRatio="none"
      role="img"
      aria-label="Matching records over time"
    >
      {series.map((one) => (
        <path key={one.name + one.color} class={`fill ${one.color}`} d={pathOf(one).join("")} />
      ))}
    </svg>
  );
}

const Key = ({ of }: { of: Series }) => (
  <>
    <i class={`swatch fill ${of.color}`} />
    {clip(of.name, 24)}
  </>
);

/** A click or a drag chooses a time range. The keyboard has the time range dialog for that. */
export function Histogram({ bars, onChoose }: { bars: Bar[]; onChoose: (from: number, to: number) => void }) {
  const [hover, setHover] = useState<number>();
  const [anchor, setAnchor] = useState<number>();
  const [first, last] = [bars[0], bars.at(-1)];
  if (!first || !last) return null;
  const series = seriesOf(bars);
  const top = axisTop(Math.max(...bars.map((bar) => bar.count)));
  const barAt = (event: PointerEvent) => Math.floor(positionOf(event) * bars.length);
  const hovered = hover === undefined ? undefined : bars[hover];
  const [low, high] = [Math.min(anchor ?? hover ?? 0, hover ?? 0), Math.max(anchor ?? hover ?? 0, hover ?? 0)];

  const press = (event: PointerEvent) => {
    if (event.button !== 0) return;
    (event.currentTarget as Element).setPointerCapture(event.pointerId);
    setAnchor(barAt(event));
    setHover(barAt(event));
  };
  const leave = () => {
    setAnchor(undefined);
    setHover(undefined);
  };
  const release = () => {
    if (anchor !== undefined) onChoose(bars[low]?.start ?? first.start, bars[high]?.end ?? last.end);
    leave();
  };
  return (
    <div class="histogram">
      <Axes top={top} from={first.start} to={last.end}>
        <div
          class="plot brush"
          onPointerDown={press}
          onPointerMove={(event) => setHover(barAt(event))}
          onPointerUp={release}
          onPointerLeave={leave}
        >
          {hovered && (
            <div
              class="selection"
              style={{ left: percent(low / bars.length), width: percent((high - low + 1) / bars.length) }}
            />
          )}
          <Bars bars={bars} series={series} top={top} />
          {hovered && anchor === undefined && (
            <Tooltip at={(low + 0.5) / bars.length}>
              <small>{toSecond(hovered.start)}</small>
              {series.map((one) => (
                <span key={one.name + one.color}>
                  <Key of={one} />
                  <b>{count(one.countIn(hovered))}</b>
                </span>
              ))}
            </Tooltip>
          )}
        </div>
      </Axes>
      <div class="legend">
        {series.map((one) => (
          <span key={one.name + one.color}>
            <Key of={one} />
          </span>
        ))}
        <span class="hint">{duration(first.end - first.start)} per bar · drag to zoom</span>
      </div>
    </div>
  );
}
