// Formatting and parsing of numbers and times. An unknown value is shown as "–", never as 0.
import { now } from "./clock";

export type MaybeNumber = number | null | undefined;
export type NumberFormat = (value: MaybeNumber) => string;
/** An ISO 8601 string, or milliseconds since the epoch. */
export type Timestamp = string | number | null | undefined;

export const isKnown = (value: MaybeNumber): value is number =>
  typeof value === "number" && Number.isFinite(value);

// Intl is avoided because its first use takes a fifth of the time to first paint.
const integer = (value: number) => String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ",");
const threeDigits = (value: number) => String(Number(value.toPrecision(3)));

export function formatCount(value: MaybeNumber) {
  if (!isKnown(value)) return "–";
  if (Math.abs(value) < 1e6) return integer(value);
  return Math.abs(value) < 1e9
    ? `${threeDigits(value / 1e6)} million`
    : `${threeDigits(value / 1e9)} billion`;
}

export const plural = (count: MaybeNumber, noun: string) =>
  `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;

export function formatRate(perSecond: MaybeNumber) {
  if (!isKnown(perSecond)) return "–";
  if (perSecond > 0 && perSecond < 0.005) return "<0.01/s";
  return `${perSecond >= 100 ? integer(perSecond) : Number(perSecond.toFixed(perSecond >= 10 ? 1 : 2))}/s`;
}

export const formatPercent = (value: MaybeNumber) =>
  isKnown(value) ? `${value > 0 && value < 1 ? "<1" : integer(value)}%` : "–";

export function formatChange(value: MaybeNumber, format: NumberFormat = formatCount) {
  if (!isKnown(value)) return "–";
  return value === 0 ? "0" : (value > 0 ? "+" : "−") + format(Math.abs(value));
}

export function formatBytes(bytes: MaybeNumber) {
  if (!isKnown(bytes)) return "–";
  const units = ["B", "KB", "MB", "GB", "TB", "PB"];
  let unit = 0;
  for (; Math.abs(bytes) >= 1000 && unit < units.length - 1; ++unit) bytes /= 1000;
  return `${unit ? threeDigits(bytes) : bytes} ${units[unit]}`;
}

const byteUnits = Object.entries({
  TiB: 2 ** 40,
  TB: 1e12,
  GiB: 2 ** 30,
  GB: 1e9,
  MiB: 2 ** 20,
  MB: 1e6,
  KiB: 2 ** 10,
  KB: 1e3,
  B: 1,
});

/** The size in the largest unit that divides it, which `parseBytes` reads back: "500 MB", "2 GiB". */
export function formatExactBytes(bytes: number) {
  const [unit, size] = byteUnits.find(([, candidate]) => bytes >= candidate && bytes % candidate === 0) ?? [
    "B",
    1,
  ];
  return `${bytes / size} ${unit}`;
}

/** Parses "1048576", "500 MB" or "1.5GiB" into bytes. */
export function parseBytes(text: string): number | null {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/.exec(text.trim().toLowerCase()) ?? [];
  const size = byteUnits.find(([name]) => name.toLowerCase() === (unit || "b"))?.[1];
  const bytes = Math.round(Number(amount) * (size ?? NaN));
  // Without a unit, "0.4" would round to 0, which means no limit.
  return Number.isSafeInteger(bytes) && (size !== 1 || bytes === Number(amount)) ? bytes : null;
}

/** "41 s", "48 min", "3 h 5 min", "9 days". */
export function formatDuration(ms: MaybeNumber) {
  if (!isKnown(ms)) return "–";
  const seconds = Math.max(0, ms / 1000);
  if (seconds < 1) return seconds === 0 ? "0 s" : `${Math.max(1, Math.round(ms))} ms`;
  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds >= 86400) return plural(Math.floor(seconds / 86400), "day");
  const minutes = Math.floor((seconds % 3600) / 60);
  return `${Math.floor(seconds / 3600)} h${minutes ? ` ${minutes} min` : ""}`;
}

/** Like `formatDuration` if that loses nothing. Rounding would hide a change such as 60 → 90 s. */
export function formatExactDuration(ms: number) {
  const step = ms < 1000 ? 1 : ms < 60_000 ? 1000 : ms < 86_400_000 ? 60_000 : 86_400_000;
  if (ms % step === 0) return formatDuration(ms);
  return ms % 1000 === 0 ? `${ms / 1000} s` : `${ms} ms`;
}

export const formatSeconds = (seconds: MaybeNumber) =>
  formatDuration(isKnown(seconds) ? seconds * 1000 : null);

/** Like `formatDuration`, with three significant digits below a minute: "0.42 ms", "1.25 s". */
export function formatLatency(ms: MaybeNumber) {
  if (!isKnown(ms) || ms >= 60_000) return formatDuration(ms);
  return ms < 1000 ? `${threeDigits(ms)} ms` : `${threeDigits(ms / 1000)} s`;
}

/** Milliseconds since the epoch, or NaN if the time is unknown. */
export const toMillis = (time: Timestamp) => (typeof time === "number" ? time : Date.parse(time ?? ""));

const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
const twoDigits = (value: number) => String(value).padStart(2, "0");
const dayAndMonth = (date: Date) => `${date.getDate()} ${months[date.getMonth()]}`;
const hourAndMinute = (date: Date) => `${twoDigits(date.getHours())}:${twoDigits(date.getMinutes())}`;

/** "02:14:07" for today, otherwise "17 Dec 02:14", with the year if it is not the current one. */
export function formatTime(time: Timestamp) {
  const date = new Date(toMillis(time));
  if (Number.isNaN(date.getTime())) return "–";
  const today = new Date(now());
  if (date.toDateString() === today.toDateString())
    return `${hourAndMinute(date)}:${twoDigits(date.getSeconds())}`;
  const year = date.getFullYear() === today.getFullYear() ? "" : ` ${date.getFullYear()}`;
  return `${dayAndMonth(date)}${year} ${hourAndMinute(date)}`;
}

export function formatMinute(ms: number, withDate: boolean) {
  const date = new Date(ms);
  return withDate ? `${dayAndMonth(date)} ${hourAndMinute(date)}` : hourAndMinute(date);
}

export const formatAge = (time: Timestamp) => formatDuration(now() - toMillis(time));

/** The time in UTC, and its distance from now. */
export function formatFullTime(time: Timestamp) {
  const ms = toMillis(time);
  if (Number.isNaN(ms)) return "";
  const remaining = ms - now();
  const distance = remaining > 0 ? `in ${formatDuration(remaining)}` : `${formatDuration(-remaining)} ago`;
  return `${new Date(ms).toISOString()}, ${distance}`;
}

/** Parses "30s", "5m", "2 h", "3 days" or "1w" into milliseconds. */
export function parseDuration(text: string): number | null {
  const match = /^(\d+(?:\.\d+)?)\s*(s|m|min|h|d|days?|w)$/i.exec(text.trim());
  if (!match) return null;
  const unitSeconds: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86400, w: 604800 };
  return Math.round(Number(match[1]) * unitSeconds[match[2][0].toLowerCase()] * 1000);
}

/**
 * Parses ISO 8601, milliseconds since the epoch, the most recent "02:14", or a duration ago.
 * A date or time is local, unless it has a zone. "UTC", which alerts print, counts as one.
 */
export function parseTime(input: string): number | null {
  const text = input.trim();
  if (/^\d{12,14}$/.test(text)) return Number(text);
  const age = parseDuration(text.replace(/\s+ago$/i, ""));
  if (age !== null) return now() - age;
  const clock = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text);
  if (clock) {
    const today = new Date(now()).setHours(Number(clock[1]), Number(clock[2]), Number(clock[3] ?? 0), 0);
    return today > now() ? today - 86_400_000 : today;
  }
  const date = /^\d{4}-\d{2}-(\d{2})/.exec(text);
  // Date.parse would turn 30 February into a day in March.
  if (!date || new Date(date[0]).getUTCDate() !== Number(date[1])) return null;
  // Date.parse would read a date without a time as UTC.
  const iso = text
    .replace(/\s*UTC$/i, "Z")
    .replace(" ", "T")
    .replace(/^.{10}(?=Z?$)/, "$&T00:00");
  const ms = Date.parse(iso);
  return Number.isNaN(ms) ? null : ms;
}

export const sum = <T>(items: T[], value: (item: T) => MaybeNumber) =>
  items.reduce((total, item) => total + (value(item) ?? 0), 0);

/** The mean of the known values, or null if there are none. */
export function mean(values: MaybeNumber[]) {
  const known = values.filter(isKnown);
  return known.length ? sum(known, value => value) / known.length : null;
}
