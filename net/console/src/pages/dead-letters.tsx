// Dead letters grouped by error, because thousands of failures usually have a few causes.
import { deleteMatching, replayMatching, type DeadLetterFilter } from "../actions/dead-letters";
import { apiPath, get } from "../api/client";
import { usePoll } from "../api/poll";
import type { ErrorSignature, QueueList, ResponseOf } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { groupNameColumn, nameColumn } from "../components/columns";
import { EmptyState, Loaded, PageHeader } from "../components/layout";
import { Table, type Column } from "../components/table";
import { Age, Sparkline } from "../components/values";
import { formatCount, plural, sum, toMillis } from "../lib/format";
import { link } from "../lib/router";
import { displayError } from "../lib/text";

const maxQueues = 20;
const sampleSize = 1000;
const dayMs = 86_400_000;

async function loadSignatures(signal: AbortSignal) {
  // Not the cached counts: a message that has just failed must appear.
  const path = apiPath(["resources", "queues"], {
    sort: "deadLetter",
    limit: maxQueues + 1,
    fields: "name,deadLetter",
  });
  const affected = (await get<QueueList>(path, { signal })).queues
    .filter(queue => queue.deadLetter > 0)
    .sort((a, b) => b.deadLetter - a.deadLetter);
  const queues = affected.slice(0, maxQueues);
  const signatures: ErrorSignature[] = [];
  let sampled = 0;
  for (const { name } of queues) {
    const sample = await get<ResponseOf<"listSignatures">>(
      apiPath(["analytics", "dlq-signatures"], { queue: name, limit: sampleSize }),
      { signal },
    );
    sampled += sample.sample;
    signatures.push(...sample.signatures);
  }
  return {
    signatures,
    sampled,
    total: sum(queues, queue => queue.deadLetter),
    moreQueues: affected.length > maxQueues,
  };
}

/** The counts of the seven days up to the newest failure. */
function dailyCounts({ byDay, newest }: ErrorSignature) {
  return Array.from({ length: 7 }, (_, index) => {
    const day = new Date(toMillis(newest) - (6 - index) * dayMs).toISOString().slice(0, 10);
    return byDay.find(entry => entry.day === day)?.n ?? 0;
  });
}

const filterOf = ({ queue, group, text }: ErrorSignature): DeadLetterFilter => ({
  queue,
  consumerGroup: group,
  signature: text,
});

const ageColumn = (
  key: string,
  title: string,
  time: (row: ErrorSignature) => string,
): Column<ErrorSignature> => ({
  key,
  title,
  numeric: true,
  minWidth: 104,
  grow: 0,
  value: row => toMillis(time(row)),
  cell: row => <Age value={time(row)} />,
});

const columns: Column<ErrorSignature>[] = [
  {
    key: "error",
    title: "Error",
    priority: "essential",
    minWidth: 200,
    grow: 10,
    value: row => row.text,
    cell: row => displayError(row.text, 200),
  },
  nameColumn("queue", "Queue", row => row.queue, { minWidth: 100 }),
  groupNameColumn(row => row.group, { minWidth: 80, grow: 1 }),
  {
    key: "letters",
    title: "Count",
    priority: "essential",
    minWidth: 60,
    grow: 0,
    value: row => row.n,
    format: formatCount,
  },
  { ...ageColumn("first", "First", row => row.oldest), priority: "optional" },
  ageColumn("newest", "Latest", row => row.newest),
  {
    key: "days",
    title: "7 days",
    priority: "optional",
    minWidth: 80,
    grow: 0,
    cell: row => <Sparkline values={dailyCounts(row)} label={`Per day: ${dailyCounts(row).join(", ")}`} />,
  },
  {
    key: "replay",
    title: "",
    minWidth: 100,
    grow: 0,
    cell: row => <ActionButton action={replayMatching(filterOf(row))}>Replay…</ActionButton>,
  },
];

export function DeadLettersPage() {
  const result = usePoll("dead letter signatures", { intervalMs: 15_000, load: loadSignatures });
  const { data } = result;
  return (
    <>
      <PageHeader
        title="Dead letters"
        summary={
          data?.total
            ? plural(data.total, "dead letter") +
              (data.moreQueues ? ` in the ${maxQueues} most affected queues` : "") +
              (data.sampled < data.total
                ? `; the newest ${formatCount(data.sampled)} are grouped by error`
                : ", grouped by error")
            : undefined
        }
      />
      <Loaded result={result} label="Dead letters">
        {({ signatures }) =>
          signatures.length ? (
            <Table
              label="Errors"
              rows={signatures}
              columns={columns}
              rowId={row => JSON.stringify([row.queue, row.group, row.text])}
              rowLink={row => link("letters", { queue: row.queue, group: row.group, signature: row.text })}
              actions={row => [replayMatching(filterOf(row)), deleteMatching(filterOf(row))]}
              defaultSort="-letters"
            />
          ) : (
            <EmptyState icon="ok" title="No dead letters">
              <p>
                Messages that exhaust their retries appear here, grouped by error and ready to be replayed.
              </p>
            </EmptyState>
          )
        }
      </Loaded>
    </>
  );
}
