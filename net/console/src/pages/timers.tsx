// Scheduled timers, the next one first.
import { useMemo } from "preact/hooks";
import { usePageActions } from "../actions/action";
import { cancelTimer, createTimer, fireTimer } from "../actions/timers";
import { apiPath } from "../api/client";
import { usePoll } from "../api/poll";
import { readTimerPages } from "../api/queries";
import type { ResponseOf, Timer } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { CodeSample } from "../components/code-sample";
import { nameColumn } from "../components/columns";
import { openDetails } from "../components/details-dialog";
import { JsonView } from "../components/json-view";
import { EmptyState, FilterInput, FilterSelect, Loaded, PageHeader, Toolbar } from "../components/layout";
import { Table, type Column } from "../components/table";
import { ErrorCount, Name, Time } from "../components/values";
import { now } from "../lib/clock";
import { parseStrict } from "../lib/exact-json";
import { formatCount, formatDuration, formatFullTime, plural, toMillis } from "../lib/format";
import { partitionLink } from "../lib/navigation";
import { describeRecurrence } from "../lib/recurrence";
import { setParams, useRoute } from "../lib/router";
import { display } from "../lib/text";

/** The payload as JSON if it is JSON, otherwise as text. */
function decodePayload({ payload }: Timer): unknown {
  const text = new TextDecoder().decode(Uint8Array.from(atob(payload), character => character.charCodeAt(0)));
  try {
    return parseStrict(text);
  } catch {
    return text;
  }
}

function Due({ timer }: { timer: Timer }) {
  const remainingMs = toMillis(timer.deliverAt) - now();
  return (
    <span class={remainingMs < -60_000 ? "text-critical" : undefined} title={formatFullTime(timer.deliverAt)}>
      {remainingMs > 0 ? `in ${formatDuration(remainingMs)}` : `${formatDuration(-remainingMs)} late`}
    </span>
  );
}

const columns: Column<Timer>[] = [
  nameColumn("key", "Key", timer => timer.timerKey, { priority: "essential" }),
  {
    key: "due",
    title: "Due",
    priority: "essential",
    minWidth: 112,
    grow: 0,
    value: timer => toMillis(timer.deliverAt),
    cell: timer => <Due timer={timer} />,
  },
  nameColumn("queue", "Queue", timer => timer.queue),
  nameColumn("partition", "Partition", timer => timer.partition, {
    priority: "optional",
    minWidth: 90,
    grow: 1,
  }),
  { key: "repeats", title: "Schedule", minWidth: 210, value: describeRecurrence },
  {
    key: "attempts",
    title: "Failures",
    grow: 0,
    value: timer => timer.attempts,
    format: formatCount,
    cell: timer => <ErrorCount value={timer.attempts} />,
  },
  {
    key: "error",
    title: "Last error",
    value: timer => timer.lastError,
    cell: timer => display(timer.lastError, 200),
  },
];

const timerActions = (timer: Timer) => [fireTimer(timer), cancelTimer(timer)];

const openTimer = (timer: Timer) =>
  openDetails({
    title: display(timer.timerKey, 80),
    properties: [
      [
        "Due",
        <>
          <Time value={timer.deliverAt} />, <Due timer={timer} />
        </>,
      ],
      [
        "Destination",
        <a href={partitionLink(timer.queue, timer.partition)}>
          <Name value={timer.queue} /> / <Name value={timer.partition} />
        </a>,
      ],
      [
        "Schedule",
        describeRecurrence(timer) +
          (timer.count ? `, at most ${plural(timer.count, "time")}` : "") +
          (timer.cron ? ` (${timer.cron})` : ""),
      ],
      ["Next run number", formatCount(timer.run)],
      ["Message id", timer.messageId],
      ["Transaction id", <Name value={timer.txn} />],
      ["Failures", timer.attempts ? `${formatCount(timer.attempts)}: ${display(timer.lastError)}` : "none"],
      ["Updated", <Time value={timer.updatedAt} />],
    ],
    content: <JsonView value={decodePayload(timer)} />,
    actions: timerActions(timer),
  });

export function TimersPage() {
  const route = useRoute();
  const queue = route.get("queue");
  const onlyFailed = route.get("failed") === "1";
  const keyFilter = route.get("q").toLowerCase();
  const pathAfter = (after?: string) =>
    queue
      ? apiPath(["timers", queue], { limit: 1000, after })
      : apiPath(["timers"], { limit: 1000, failed: onlyFailed || null, after });
  // The broker does not apply these filters, so they need more than the first page.
  const isSearch = keyFilter !== "" || (onlyFailed && queue !== "");
  const result = usePoll<ResponseOf<"listAllTimers">>(
    isSearch ? `search ${pathAfter()}` : pathAfter(),
    isSearch
      ? { intervalMs: 30_000, load: signal => readTimerPages(pathAfter, signal) }
      : { intervalMs: 5000, primary: true },
  );
  const searched =
    isSearch && result.data?.nextAfter ? ` among the first ${formatCount(result.data.rows.length)}` : "";
  const timers = useMemo(
    () =>
      (result.data?.rows ?? []).filter(
        timer => (!onlyFailed || timer.attempts > 0) && timer.timerKey.toLowerCase().includes(keyFilter),
      ),
    [result.data, onlyFailed, keyFilter],
  );
  usePageActions([createTimer(queue)]);
  return (
    <>
      <PageHeader
        title="Timers"
        summary={
          result.data &&
          `${result.data.nextAfter && !isSearch ? "The first " : ""}${plural(timers.length, "timer")}${searched}`
        }
      >
        <ActionButton action={createTimer(queue)} primary />
      </PageHeader>
      <Toolbar>
        <FilterInput label="Queue" param="queue" />
        <FilterInput label="Timer key" live />
        <FilterSelect
          label="State"
          param="failed"
          options={[
            ["", "All timers"],
            ["1", "Failed to fire"],
          ]}
        />
      </Toolbar>
      <Loaded result={result} label="Timers">
        {() => {
          if (timers.length)
            return (
              <Table
                label="Timers"
                rows={timers}
                columns={columns}
                rowId={timer => JSON.stringify([timer.queue, timer.timerKey])}
                onOpen={openTimer}
                actions={timerActions}
                defaultSort="due"
              />
            );
          return onlyFailed || queue || keyFilter ? (
            <EmptyState title={`No matching timers${searched}`}>
              <button onClick={() => setParams({ failed: null, queue: null, q: null })}>Clear filters</button>
            </EmptyState>
          ) : (
            <EmptyState icon="timer" title="No timers yet">
              <p>A timer pushes a message later: once, at an interval, or on a cron schedule.</p>
              <CodeSample topic="timer" />
            </EmptyState>
          );
        }}
      </Loaded>
    </>
  );
}
