// One message: its payload, its state in each consumer group, and its history.
import type { ComponentChildren } from "preact";
import { usePageActions } from "../actions/action";
import { deleteDeadLetter, replaySelected } from "../actions/dead-letters";
import { apiPath, get } from "../api/client";
import { usePoll } from "../api/poll";
import type { DeadLetter, ResponseOf } from "../api/types";
import { ActionButton } from "../components/action-dialog";
import { JsonView } from "../components/json-view";
import {
  Callout,
  Card,
  Loaded,
  LoadError,
  PageHeader,
  PropertyList,
  type Property,
} from "../components/layout";
import { Badge, GroupName, MessageStatus, Name, Time } from "../components/values";
import { formatAge, formatCount, formatTime } from "../lib/format";
import { partitionLink, queueLink } from "../lib/navigation";
import { link, useRoute } from "../lib/router";
import { display, displayError, summarizeJson } from "../lib/text";

type MessageDetail = ResponseOf<"getMessage">;
type HistoryEntry = { id: string; time: string; content: ComponentChildren };

const pushEntry = (message: MessageDetail): HistoryEntry => ({
  id: "push",
  time: message.createdAt,
  content: (
    <>
      <b>Pushed</b>
      {message.producerSub && ` by ${display(message.producerSub)}`}
      {message.transactionId.startsWith("dlq:") && " as the replay of a dead letter"}
    </>
  ),
});

const traceEntry = (trace: ResponseOf<"listTraces">["traces"][number]): HistoryEntry => ({
  id: trace.traceId,
  time: trace.createdAt,
  content: (
    <>
      <b>{display(trace.eventType)}</b> in <GroupName value={trace.consumerGroup} />{" "}
      {trace.data !== null && <code>{summarizeJson(trace.data, 400)}</code>}
    </>
  ),
});

const deadLetterEntry = (deadLetter: DeadLetter): HistoryEntry => ({
  id: deadLetter.id,
  time: deadLetter.failedAt,
  content: (
    <>
      <b class="text-critical">Dead-lettered</b> by <GroupName value={deadLetter.consumerGroup} /> (retries:{" "}
      {formatCount(deadLetter.retryCount)}): {displayError(deadLetter.errorMessage)}
      <span class="buttons">
        <ActionButton action={replaySelected([deadLetter])} />
        <ActionButton action={deleteDeadLetter(deadLetter)} />
      </span>
    </>
  ),
});

function deliveryState(group: MessageDetail["consumerGroups"][number], deadLetters: DeadLetter[]) {
  if (deadLetters.some(({ consumerGroup }) => consumerGroup === group.name))
    return <Badge tone="critical">dead-lettered</Badge>;
  if (group.consumed) return <MessageStatus status="completed" />;
  return group.leaseExpiresAt ? (
    <Badge tone="info">leased until {formatTime(group.leaseExpiresAt)}</Badge>
  ) : (
    <Badge>pending</Badge>
  );
}

export function MessagePage() {
  const route = useRoute();
  const [id, partitionId, queue, partition] = ["id", "in", "queue", "partition"].map(route.get);
  const result = usePoll<MessageDetail>(apiPath(["messages", partitionId, id]), {
    intervalMs: 5000,
    exact: true,
    primary: true,
  });
  const traces = usePoll<ResponseOf<"listTraces">>(apiPath(["traces", partitionId, id]), {
    intervalMs: 10_000,
    exact: true,
  });
  const deadLetterResult = usePoll(`dead letters ${partitionId} ${id}`, {
    intervalMs: 10_000,
    load: async signal => {
      const page = await get<ResponseOf<"listDeadLetters">>(
        apiPath(["dlq"], { queue, partition, limit: 1000 }),
        { exact: true, signal },
      );
      return page.messages.filter(deadLetter => deadLetter.transactionId === id);
    },
  });
  const deadLetters = deadLetterResult.data ?? [];
  usePageActions([
    ...deadLetters.map(deadLetter => replaySelected([deadLetter])),
    ...deadLetters.slice(0, 1).map(deleteDeadLetter),
  ]);

  const isDeleted = result.error?.isNotFound;
  const message = isDeleted ? undefined : result.data;
  const content = message ?? deadLetters.at(0);
  const history = [
    ...(message ? [pushEntry(message)] : []),
    ...(traces.data?.traces ?? []).map(traceEntry),
    ...deadLetters.map(deadLetterEntry),
  ].sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  return (
    <>
      <PageHeader
        parents={[
          [<Name value={queue} />, queueLink(queue)],
          [<Name value={partition} />, partitionLink(queue, partition)],
        ]}
        title={<Name value={id} maxLength={80} />}
        status={message && <MessageStatus status={message.status} />}
        summary={
          message &&
          `Message at offset ${formatCount(message.offset)}, pushed ${formatAge(message.createdAt)} ago`
        }
      >
        <a class="button" href={link("messages", { queue, partition, since: "3650d" })}>
          Browse this partition
        </a>
      </PageHeader>
      {isDeleted ? (
        <Callout tone="warning">
          This message is no longer stored.{deadLetters.length > 0 && " Its dead letter has a copy."}
        </Callout>
      ) : (
        <Loaded result={result} label="Message">
          {() => null}
        </Loaded>
      )}
      <div class="columns">
        {content && (
          <div class="stack">
            <Card title="Payload">
              <JsonView value={content.data} />
            </Card>
            {content.headers && (
              <Card title="Headers">
                <PropertyList
                  properties={Object.entries(content.headers).map(([name, value]): Property => [
                    display(name),
                    display(value),
                  ])}
                />
              </Card>
            )}
          </div>
        )}
        <div class="stack">
          <Card title="History" flush>
            <LoadError result={traces} label="Traces" />
            <LoadError result={deadLetterResult} label="Dead letters" />
            <ol class="timeline">
              {history.map(entry => (
                <li key={entry.id}>
                  <Time value={entry.time} />
                  <span>{entry.content}</span>
                </li>
              ))}
            </ol>
          </Card>
          {!!message?.consumerGroups.length && (
            <Card title="Consumer groups">
              <PropertyList
                properties={message.consumerGroups.map((group): Property => [
                  <GroupName value={group.name} />,
                  deliveryState(group, deadLetters),
                ])}
              />
            </Card>
          )}
          {message && (
            <Card title="Identifiers">
              <PropertyList
                properties={[
                  ["Message id", message.id],
                  ["Transaction id", display(id)],
                  ["Trace id", message.traceId],
                ]}
              />
            </Card>
          )}
        </div>
      </div>
    </>
  );
}
