// The ticks of a chart's value axis.
import { formatCount, formatLatency, formatSeconds, type NumberFormat } from "./format";

const integerSteps = Array.from({ length: 13 }, (_, power) =>
  [1, 2, 5].map(step => step * 10 ** power),
).flat();
const secondSteps = [
  ...[0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30],
  ...[1, 2, 5, 10, 30, 60, 120, 360, 720].map(minutes => minutes * 60),
  ...integerSteps.map(days => days * 86_400),
];
const units = [
  [86_400_000, "d"],
  [3_600_000, "h"],
  [60_000, "min"],
  [1000, "s"],
] as const;

export function axisSteps(format: NumberFormat | undefined) {
  if (format === formatSeconds) return { incrs: secondSteps };
  return format ? {} : { incrs: integerSteps };
}

/** Durations are exact and share one unit, so that equal distances read as equal. */
export function axisLabels(ticks: number[], format: NumberFormat = formatCount) {
  const scale = format === formatSeconds ? 1000 : format === formatLatency ? 1 : 0;
  if (!scale) return ticks.map(tick => (tick ? format(tick) : "0"));
  const [size, unit] = units.find(([ms]) => ticks.every(tick => (tick * scale) % ms === 0)) ?? [1, "ms"];
  return ticks.map(tick => (tick ? `${Number(((tick * scale) / size).toPrecision(9))} ${unit}` : "0"));
}
