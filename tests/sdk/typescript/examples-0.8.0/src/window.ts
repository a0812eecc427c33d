// Sums each sensor's readings per minute. A timer closes the window if no later reading does.
import { defineQueue, type Queen } from 'queen-sdk'

interface Window {
  start: number
  count: number
  sum: number
}

const windowMillis = 60_000

export const readings = defineQueue<{ value: number } | { close: number }>('readings', {
  deliveryLimit: 5,
})
export const totals = defineQueue<Window>('totals')

/** The partition is the sensor. Windows follow `createdAt`, which never decreases within a partition. */
export const tumblingWindow = (queen: Queen) =>
  queen.worker(
    readings,
    {
      group: 'windows',
      state: { ns: 'windows', initial: undefined as Window | undefined, forever: true },
    },
    ({ data, partition, createdAt }, step) => {
      const time = Date.parse(createdAt)
      const start = time - (time % windowMillis)
      if (
        step.state &&
        ('close' in data ? data.close === step.state.start : start > step.state.start)
      ) {
        step.push(totals, step.state)
        step.state = undefined
      }
      if ('close' in data) return
      if (!step.state) {
        step.state = { start, count: 0, sum: 0 }
        step.schedule(
          readings,
          partition,
          { close: start },
          { delay: `${start + windowMillis - time}ms` },
        )
      }
      step.state.count++
      step.state.sum += data.value
    },
  )
