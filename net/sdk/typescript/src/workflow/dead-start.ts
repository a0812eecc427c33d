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

interface DeadLetter {
  messageId: string
  replayOf?: { messageId: string } | null
  data: unknown
}

/** The valid `start` messages among a run's dead letters, by original message id, oldest first. */
export async function findDeadStarts(
  send: Send,
  queue: string,
  partition: string,
): Promise<[messageId: string, start: Start][]> {
  const starts: [string, Start][] = []
  for (let offset = 0; ;) {
    const { messages, total } = await send<{ messages: DeadLetter[]; total: number }>({
      method: 'GET',
      path: route`/dlq`,
      query: { queue, partition, consumerGroup: workflowGroup, offset },
    })
    for (const letter of messages) {
      const start = toStart(letter.data)
      if (start) starts.unshift([(letter.replayOf ?? letter).messageId, start])
    }
    offset += messages.length
    if (messages.length === 0 || offset >= total) return starts
  }
}
