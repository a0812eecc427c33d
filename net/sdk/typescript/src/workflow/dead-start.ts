// A child, or a run whose start was only pushed, has no record until its first turn commits.
import { NonRetryable } from '../errors.js'
import { route } from '../http/path.js'
import { parseMessage, type RunMessage, workflowGroup } from './formats.js'
import type { Send } from './reads.js'

type Start = RunMessage & { type: 'start' }

function toStart(data: unknown): Start | undefined {
  try {
    const message = parseMessage(data)
    return message.type === 'start' ? message : undefined
  } catch (error) {
    if (error instanceof NonRetryable) return undefined
    throw error
  }
}

/** The oldest valid `start` among a run's dead letters. */
export async function findDeadStart(
  send: Send,
  queue: string,
  partition: string,
): Promise<Start | undefined> {
  let start: Start | undefined
  for (let offset = 0; ;) {
    const { messages, total } = await send<{ messages: { data: unknown }[]; total: number }>({
      method: 'GET',
      path: route`/dlq`,
      query: { queue, partition, consumerGroup: workflowGroup, offset },
    })
    for (const { data } of messages) start = toStart(data) ?? start
    offset += messages.length
    if (messages.length === 0 || offset >= total) return start
  }
}
