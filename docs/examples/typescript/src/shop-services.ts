// In-memory stand-ins for the shop's external APIs. The order id is their idempotency key.
import { once } from 'node:events'
import { NonRetryable } from 'queen-sdk'

export interface Cart {
  item: string
  cents: number
  /** The test cards `declined` and `hanging` fail. */
  card: string
}

export const stock = {
  reserved: new Map<string, string>(),
  reserve: (id: string, { item }: Cart): Promise<void> =>
    Promise.resolve(void stock.reserved.set(id, item)),
  release: (id: string): Promise<void> => Promise.resolve(void stock.reserved.delete(id)),
}

export const cards = {
  timeout: '30s',
  charged: new Map<string, number>(),
  async charge(id: string, { card, cents }: Cart, signal: AbortSignal): Promise<void> {
    if (card === 'declined') throw new NonRetryable('card declined')
    cards.charged.set(id, cents)
    // The worst case: the money is taken, and the response never arrives.
    if (card === 'hanging') await once(signal, 'abort')
  },
  refund: (id: string): Promise<void> => Promise.resolve(void cards.charged.delete(id)),
}

export const courier = {
  parcels: new Map<string, string>(),
  ship(id: string, { item }: Cart): Promise<string> {
    courier.parcels.set(id, item)
    return Promise.resolve(`parcel-${id}`)
  },
  recall: (id: string): Promise<void> => Promise.resolve(void courier.parcels.delete(id)),
}
