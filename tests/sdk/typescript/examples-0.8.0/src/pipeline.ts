// Four stages. A step pushes to its input's partition, so each order's events stay in order.
import { defineQueue, type Queen } from 'queen-sdk'

export interface OrderEvent {
  sequence: number
  stages: string[]
}

const stages = ['validated', 'enriched', 'priced', 'shipped']
const queueAfter = (stage: string) =>
  defineQueue<OrderEvent>(`orders.${stage}`, { deliveryLimit: 5 })

export const received = queueAfter('received')
export const shipped = queueAfter('shipped')

export const pipeline = (queen: Queen) =>
  stages.map((stage, index) =>
    queen.worker(
      index === 0 ? received : queueAfter(stages[index - 1]),
      { group: stage },
      ({ data }, step) => {
        step.push(queueAfter(stage), { ...data, stages: [...data.stages, stage] })
      },
    ),
  )
