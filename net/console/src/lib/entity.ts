// Summaries of what the broker holds under one name.
import type { Entity } from "../api/types";
import { plural } from "./format";
import { hasEnded, isRunRecord, toRunRow, workflowGroup, workflowOf, type RunRow } from "./workflow";

/** Separates the keys that are run records from the others. */
export function splitKeys(entity: Entity) {
  const runs: RunRow[] = [];
  const keys: Entity["keys"] = [];
  for (const row of entity.keys) {
    const workflow = workflowOf(row.namespace);
    if (!workflow || !isRunRecord(row.value)) {
      keys.push(row);
      continue;
    }
    const run = toRunRow(workflow, row.key, row.value);
    const letter = entity.deadLetters.find(
      ({ queue, partition, consumerGroup }) =>
        queue === row.namespace && partition === row.key && consumerGroup === workflowGroup,
    );
    runs.push(
      letter && !hasEnded(row.value) ? { ...run, status: "stalled", detail: letter.errorMessage } : run,
    );
  }
  return { runs, keys };
}

/** "1 run, 2 keys, 5 messages", or "" if there is nothing. */
export function describeEntity(entity: Entity) {
  const { runs, keys } = splitKeys(entity);
  return Object.entries({
    run: runs,
    "dead letter": entity.deadLetters,
    key: keys,
    timer: entity.timers,
    message: entity.messages,
  })
    .filter(([, rows]) => rows.length)
    .map(([noun, rows]) => plural(rows.length, noun))
    .join(", ");
}

export const isSinglePartition = ({ keys, timers, deadLetters, messages }: Entity) =>
  keys.length + timers.length + deadLetters.length === 0 &&
  new Set(messages.map(message => message.partitionId)).size === 1;
