// A queue's stored bytes against its size limit.
import { formatBytes, formatExactBytes, formatPercent, isKnown, type MaybeNumber } from "../lib/format";
import { Meter } from "./values";

/** The broker raises an alert from this share of the limit. */
const fillingFraction = 0.8;

/** Rounded down, so that only a full queue shows 100%. */
export const percentUsed = (storedBytes: number, limit: number) =>
  storedBytes < limit / 100 ? (storedBytes * 100) / limit : Math.floor((storedBytes * 100) / limit);

/** Without a count, the broker is still counting older data, and does not enforce the limit yet. */
export function SizeLimitUsage({ storedBytes, limit }: { storedBytes: MaybeNumber; limit: number }) {
  if (!isKnown(storedBytes)) return <>counting; limit {formatExactBytes(limit)}</>;
  const fraction = storedBytes / limit;
  return (
    <span class="size-limit" title={`${formatBytes(storedBytes)} stored`}>
      {formatPercent(percentUsed(storedBytes, limit))} of {formatExactBytes(limit)}
      <Meter
        fraction={fraction}
        tone={fraction >= 1 ? "critical" : fraction >= fillingFraction ? "warning" : "accent"}
      />
    </span>
  );
}
