import { randomUUID } from 'node:crypto'
import { Attempts } from '../http/attempts.js'

/** A repeat under a pop's name returns the batch that it has leased. */
export interface PopName {
  headers: Record<string, string>
  attempts: Attempts
}

/** A name lasts until its pop gets a response. */
export const newPopName = (headers?: Record<string, string>): PopName => ({
  headers: { 'queen-pop-id': randomUUID(), ...headers },
  attempts: new Attempts(),
})
