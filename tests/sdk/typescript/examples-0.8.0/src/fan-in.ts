// Joins two queues by order id. Both workers share one state row, so whichever input comes second emits the result.
import { defineQueue, type Queen, type Step } from 'queen-sdk'

interface Shipment {
  address: string
  cents: number
}

export const placed = defineQueue<{ address: string }>('orders.placed', { deliveryLimit: 5 })
export const paid = defineQueue<{ cents: number }>('orders.paid', { deliveryLimit: 5 })
export const shipments = defineQueue<Shipment>('shipments')

function join({ data }: { data: Partial<Shipment> }, step: Step<Partial<Shipment>>) {
  const { address, cents } = Object.assign(step.state, data)
  if (address === undefined || cents === undefined) return
  step.push(shipments, { address, cents })
  step.state = undefined
}

export function fanIn(queen: Queen) {
  const options = { group: 'join', state: { ns: 'joins', initial: {}, ttl: '30d' } }
  return [queen.worker(placed, options, join), queen.worker(paid, options, join)]
}
