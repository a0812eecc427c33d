import { randomUUID } from 'node:crypto'

/** The headers that name a pop. A repeat under that name returns the batch that it has leased. */
export type PopName = Record<string, string>

/** A name lasts until its pop gets a response. */
export const newPopName = (headers?: Record<string, string>): PopName => ({
  'queen-pop-id': randomUUID(),
  ...headers,
})
