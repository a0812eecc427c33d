// An order reserves stock and then charges a card. A failure or timeout undoes what may have happened.
import { defineQueue, type Queen } from 'queen-sdk'

type Phase = 'new' | 'reserving' | 'charging' | 'completed' | 'cancelled'
type Event = 'placed' | 'reserved' | 'charged' | 'declined' | `${Phase} timed out`
type Command = 'reserve' | 'charge' | 'ship' | 'release' | 'refund'

export const events = defineQueue<Event>('saga.events', { deliveryLimit: 5 })
export const commands = defineQueue<Command>('saga.commands')

/** The next phase and its command. Any other event is stale or repeated. */
const transitions: Record<Phase, Partial<Record<Event, [Phase, Command?]>>> = {
  new: { placed: ['reserving', 'reserve'] },
  reserving: { reserved: ['charging', 'charge'], 'reserving timed out': ['cancelled'] },
  charging: {
    charged: ['completed', 'ship'],
    declined: ['cancelled', 'release'],
    'charging timed out': ['cancelled', 'release'],
  },
  completed: {},
  // A service may still succeed after its timeout.
  cancelled: { reserved: ['cancelled', 'release'], charged: ['cancelled', 'refund'] },
}

/** The partition is the order. */
export const saga = (queen: Queen) =>
  queen.worker(
    events,
    { group: 'saga', state: { ns: 'sagas', initial: 'new' as Phase, ttl: '30d' } },
    ({ data, partition }, step) => {
      const transition = transitions[step.state][data]
      if (!transition) return
      const [phase, command] = transition
      step.state = phase
      if (command) step.push(commands, command)
      if (phase === 'reserving' || phase === 'charging')
        step.schedule(events, partition, `${phase} timed out`, { delay: '15m' })
      else step.cancel(events, partition)
    },
  )
