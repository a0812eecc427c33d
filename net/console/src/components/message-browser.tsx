// The newest messages of one queue or of all queues, with filters.
import { useMemo, useRef } from "preact/hooks";
import { apiPath } from "../api/client";
import { usePoll, type TimeRange } from "../api/poll";
import type { Message, ResponseOf } from "../api/types";
import { now } from "../lib/clock";
import { ExactNumber } from "../lib/exact-json";
import { formatTime, parseDuration, parseTime } from "../lib/format";
import { messageLink } from "../lib/navigation";
import { setParams, useRoute } from "../lib/router";
import { display } from "../lib/text";
import { CodeSample } from "./code-sample";
import { messageColumns } from "./columns";
import { EmptyState, FilterInput, FilterSelect, Loaded, Toolbar } from "./layout";
import { Table } from "./table";
import { messageStatusLabel } from "./values";

export const maxListedMessages = 200;
const statuses = ["pending", "processing", "completed", "dead_letter"];
const windows: [param: string, label: string][] = [
  ["", "Last hour"],
  ["1d", "Last day"],
  ["7d", "Last week"],
  ["3650d", "All time"],
];

function toRange(since: string): TimeRange {
  const ms = parseDuration(since || "1h");
  if (ms !== null) return { lastSeconds: Math.min(ms, now()) / 1000 };
  const from = parseTime(since);
  return from === null ? { lastSeconds: 3600 } : { from };
}

/** The payload and header fields of some messages, as suggestions for a filter. */
function filterFields(messages: Message[]) {
  const fields = new Set(["transactionId", "partition"]);
  const visit = (value: unknown, path: string, depth: number) => {
    if (
      value === null ||
      typeof value !== "object" ||
      Array.isArray(value) ||
      value instanceof ExactNumber ||
      depth > 3
    )
      return;
    for (const [name, member] of Object.entries(value)) {
      if (/[\s=!<>']/.test(name) || fields.size > 60) continue;
      fields.add(`${path}.${name}`);
      visit(member, `${path}.${name}`, depth + 1);
    }
  };
  for (const message of messages.slice(0, 30)) {
    visit(message.data, "data", 0);
    visit(message.headers, "headers", 0);
  }
  return [...fields];
}

function WhereInput({ fields }: { fields: string[] }) {
  const input = useRef<HTMLInputElement>(null);
  const text = useRoute().get("where");
  const partialWord = /\S*$/.exec(text)![0];
  const before = text.slice(0, text.length - partialWord.length).trim();
  let suggestions = ["and"];
  if (fields.includes(before.split(/\s+/).at(-1)!))
    suggestions = ["=", "!=", ">", "<", "in", "prefix", "exists"];
  else if (!before || /\band$/i.test(before))
    suggestions = fields.filter(
      field => field !== partialWord && field.toLowerCase().includes(partialWord.toLowerCase()),
    );
  const complete = (word: string) => {
    setParams({ where: `${before} ${word} `.trimStart() });
    input.current!.focus();
  };
  return (
    <div class="where">
      <input
        ref={input}
        type="search"
        aria-label="Filter expression"
        placeholder="Filter, e.g. data.total > 100"
        spellcheck={false}
        value={text}
        onInput={event => setParams({ where: event.currentTarget.value })}
      />
      <div class="chips">
        {suggestions.slice(0, 8).map(word => (
          <button onClick={() => complete(word)}>{display(word, 32)}</button>
        ))}
      </div>
    </div>
  );
}

export function MessageBrowser({ queue }: { queue?: string }) {
  const route = useRoute();
  const since = route.get("since");
  const filters = {
    queue: queue ?? route.get("queue"),
    partition: route.get("partition"),
    status: route.get("status"),
    where: route.get("where").trim(),
  };
  const result = usePoll<ResponseOf<"listMessages">>(
    apiPath(["messages"], { ...filters, limit: maxListedMessages }),
    {
      intervalMs: 5000,
      exact: true,
      primary: true,
      range: useMemo(() => toRange(since), [since]),
    },
  );
  const fields = useMemo(() => filterFields(result.data?.messages ?? []), [result.data]);
  const windowIndex = windows.findIndex(([param]) => param === since);
  const widerWindow = windowIndex < 0 ? undefined : windows.at(windowIndex + 1);
  const isFiltered = Object.values(filters).some(Boolean);
  return (
    <>
      <Toolbar>
        {queue === undefined && <FilterInput label="Queue" param="queue" />}
        <FilterInput label="Partition" param="partition" />
        <FilterSelect
          label="Status"
          param="status"
          options={[
            ["", "Any status"],
            ...statuses.map((status): [string, string] => [status, messageStatusLabel(status)]),
          ]}
        />
        <FilterSelect
          label="Time range"
          param="since"
          options={windowIndex < 0 ? [...windows, [since, `Since ${formatTime(parseTime(since))}`]] : windows}
        />
        <input
          type="text"
          aria-label="Since"
          placeholder="Since 02:14 or 5m"
          onChange={event =>
            parseTime(event.currentTarget.value) !== null && setParams({ since: event.currentTarget.value })
          }
        />
      </Toolbar>
      <WhereInput fields={fields} />
      <Loaded result={result} label="Messages">
        {({ messages }) =>
          messages.length ? (
            <Table
              label="Messages"
              rows={messages}
              columns={
                queue === undefined ? messageColumns : messageColumns.filter(column => column.key !== "queue")
              }
              rowId={message => `${message.partitionId}/${message.offset}`}
              rowLink={messageLink}
              footnote={messages.length >= maxListedMessages && `The newest ${maxListedMessages}`}
            />
          ) : (
            <EmptyState
              icon="message"
              title={`No ${isFiltered ? "matching " : ""}messages in this time range`}
            >
              {widerWindow && (
                <button onClick={() => setParams({ since: widerWindow[0] })}>
                  Widen to: {widerWindow[1].toLowerCase()}
                </button>
              )}
              {!isFiltered && <CodeSample topic="push" />}
            </EmptyState>
          )
        }
      </Loaded>
    </>
  );
}
