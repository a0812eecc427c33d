// A line chart over time. No other file depends on uPlot's API.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type uPlot from "uplot";
import { formatCount, formatMinute, isKnown, type NumberFormat } from "../lib/format";
import { axisLabels, axisSteps } from "../lib/axis";
import { setParams } from "../lib/router";
import type { Series } from "../lib/time-series";
import { useMark } from "./mark";

/** The first line is filled, and the others are dashed, so they differ by more than colour. */
export type Line = { label: string; colour: "violet" | "teal" | "amber" | "red" };

type Props = {
  title: string;
  lines: Line[];
  series: Series;
  /** Defaults to whole numbers, and an axis without fractions. */
  format?: NumberFormat;
  /** The values are samples of a level, which a busy broker takes less often. The line connects them. */
  sampled?: boolean;
  /** The current value, shown large above the chart. */
  headline?: ComponentChildren;
};

const height = 132;
const cssColour = (name: string) =>
  getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

function areaFill(plot: uPlot, colour: string) {
  const { top, height: areaHeight } = plot.bbox;
  const gradient = plot.ctx.createLinearGradient(0, top || 0, 0, top + areaHeight || 0);
  const withAlpha = (alpha: number) => cssColour(colour).replace(")", `, ${alpha})`);
  gradient.addColorStop(0, withAlpha(0.28));
  gradient.addColorStop(1, withAlpha(0.02));
  return gradient;
}

/** A value between two gaps has no line, so it is drawn as a point. */
function isolatedPoints(plot: uPlot, seriesIndex: number) {
  const values = [...plot.data[seriesIndex]];
  return [...values.keys()].filter(
    i => isKnown(values[i]) && !isKnown(values[i - 1]) && !isKnown(values[i + 1]),
  );
}

/** Dragging selects a time range for all charts. */
function selectRange(plot: uPlot) {
  const { left, width } = plot.select;
  if (width < 8) return;
  const from = Math.floor(plot.posToVal(left, "x") / 60) * 60_000;
  const to = Math.ceil(plot.posToVal(left + width, "x") / 60) * 60_000;
  plot.setSelect({ left: 0, width: 0, top: 0, height: 0 }, false);
  setParams({ range: `${from}-${to}` });
}

function drawMark(plot: uPlot, mark: number) {
  const { ctx, bbox } = plot;
  const x = plot.valToPos(mark / 1000, "x", true);
  if (!(x >= bbox.left && x <= bbox.left + bbox.width)) return;
  ctx.save();
  ctx.fillStyle = cssColour("text");
  ctx.fillRect(x, bbox.top, devicePixelRatio, bbox.height);
  ctx.restore();
}

function plotOptions(
  { lines, format, sampled }: Props,
  width: number,
  hooks: uPlot.Hooks.Arrays,
): uPlot.Options {
  const axis = {
    stroke: () => cssColour("muted"),
    ticks: { show: false },
    font: "11px Inter, system-ui, sans-serif",
  };
  const spansDays = (plot: uPlot) => plot.scales.x.max! - plot.scales.x.min! > 2 * 86400;
  return {
    width,
    height,
    hooks,
    padding: [8, 18, 0, 0],
    legend: { show: false },
    cursor: {
      y: false,
      sync: { key: "time" },
      drag: { x: true, y: false, setScale: false },
      points: { size: 7 },
    },
    scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.15 : 1] } },
    axes: [
      {
        ...axis,
        size: 24,
        grid: { show: false },
        space: (_plot, _axis, min, max) => (max - min > 2 * 86400 ? 90 : 56),
        values: (plot, ticks) => ticks.map(tick => formatMinute(tick * 1000, spansDays(plot))),
      },
      {
        ...axis,
        ...axisSteps(format),
        space: 28,
        size: (_plot, labels) => 12 + 6.5 * Math.max(2, ...(labels ?? []).map(label => label.length)),
        grid: { stroke: () => cssColour("border"), width: 1 },
        values: (_plot, ticks) => axisLabels(ticks, format),
      },
    ],
    series: [
      {},
      ...lines.map(({ colour }, index) => ({
        stroke: () => cssColour(colour),
        width: 2,
        spanGaps: sampled,
        points: { show: true, size: 5, fill: () => cssColour(colour), filter: isolatedPoints },
        ...(index === 0 ? { fill: (plot: uPlot) => areaFill(plot, colour) } : { dash: [5, 4] }),
      })),
    ],
  };
}

export function Chart(props: Props) {
  const { title, lines, series } = props;
  const format = props.format ?? formatCount;
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const [hoveredIndex, setHoveredIndex] = useState<number | null>(null);
  const mark = useRef(0);
  mark.current = useMark();
  const data: uPlot.AlignedData = [series.times, ...series.values];

  useEffect(() => {
    if (!globalThis.Plot) loadChunk("chart");
    const element = container.current!;
    const options = plotOptions(props, element.clientWidth || 300, {
      setCursor: [({ cursor }) => setHoveredIndex(cursor.idx ?? null)],
      setSelect: [selectRange],
      draw: [instance => drawMark(instance, mark.current)],
    });
    const instance = (plot.current = new globalThis.Plot(options, data, element));
    const observer = new ResizeObserver(() => instance.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    const listeners = new AbortController();
    const redraw = () => instance.redraw();
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", redraw, {
      signal: listeners.signal,
    });
    addEventListener("themechange", redraw, { signal: listeners.signal });
    return () => {
      observer.disconnect();
      listeners.abort();
      instance.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data), [JSON.stringify(data), mark.current]);

  const hoveredTime = hoveredIndex === null ? undefined : series.times[hoveredIndex];
  const known = series.values.map(values => values.filter(isKnown));
  const description = lines.map(({ label }, index) =>
    known[index].length
      ? `${label}: latest ${format(known[index].at(-1))}, peak ${format(Math.max(...known[index]))}`
      : `${label}: no data`,
  );
  return (
    <figure class="card chart-card">
      <figcaption>{title}</figcaption>
      {props.headline && <p class="headline">{props.headline}</p>}
      <div class="chart" ref={container} role="img" aria-label={`${title}. ${description.join("; ")}`} />
      {known.every(values => !values.length) && <p class="chart-empty">No data in this range</p>}
      <p class="legend">
        {lines.map(({ label, colour }, index) => (
          <span>
            <i class={index ? `${colour} dashed` : colour} />
            {label}{" "}
            {hoveredTime ? (
              <b>{format(series.values[index][hoveredIndex!])}</b>
            ) : (
              !props.headline && <b>{format(known[index].at(-1))}</b>
            )}
          </span>
        ))}
        {hoveredTime && <span>{formatMinute(hoveredTime * 1000, false)}</span>}
      </p>
    </figure>
  );
}
