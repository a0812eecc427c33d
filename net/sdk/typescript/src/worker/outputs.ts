// Gives the messages of one step their identities. All SDKs follow docs/design/identity.md.
import { randomInt, randomUUID } from 'node:crypto'
import type { Headers, Message } from '../client/message.js'
import { decode } from '../support/json.js'
import { fitsLimits } from '../tracing.js'
import {
  childMark,
  contentDigest,
  digest,
  type Lineage,
  lineageHeader,
  sha256,
  shortDigest,
} from './identity.js'
import { delayMark, delayMarks, extendTrail } from './trail.js'

const maxPathLength = 9

/** `toString(16)` would call into the runtime. */
const hex = (value: number, digits: number): string =>
  digits === 0 ? '' : hex(value >> 4, digits - 1) + '0123456789abcdef'.charAt(value & 15)
let counter = randomInt(0x10000)

function identityAt(key: string, destination: string, position: number): string {
  const digits = sha256(`${key}\0${destination}\0${position}`, 'hex')
  return `${digits.slice(0, 3)}-8${digits.slice(3, 6)}-b5e${digits.charAt(6)}-${digits.slice(7, 19)}`
}

/** The prefix is new each time, because a duplicate would roll back a step after a seek. */
function toId(identity: string): string {
  counter = (counter + 1) % 0x10000
  const nonce = hex(Math.floor(Date.now() / 1000) % 0x100000, 5) + hex(counter >> 4, 3)
  return `${nonce}-${hex(counter & 15, 1)}${identity}`
}

export interface Address {
  queue: string
  partition: string
  headers: Headers | undefined
}

interface Output {
  id: string
  json: string
  headers: Headers | undefined
  trail: readonly string[]
  /** The queue of a delayed message. */
  delayedTo: string | undefined
  startsRound: boolean
  replaceHeaders: (headers: Headers) => void
}

const contentOf = ({ json, headers }: Pick<Output, 'json' | 'headers'>): string =>
  contentDigest(decode(json), headers)

/** The `<path>:<occurrence>` of each output. Equal sets get equal ones, in whatever order. */
function locate(outputs: Output[], familyKey: string, path: readonly string[]): string[] {
  if (outputs.length < 2) return [`${path.join('.')}:`]
  const contents = outputs.map(contentOf)
  const sorted = [...contents].sort()
  const set = digest(familyKey, path.at(-1)!, sorted.join(''))
  const ranks = new Map([...new Set(sorted)].map((content, rank) => [content, rank]))
  const counts = new Map<string, number>()
  return contents.map((content) => {
    const occurrence = counts.get(content) ?? 0
    counts.set(content, occurrence + 1)
    const scope = digest(set, ranks.get(content)!, occurrence)
    return `${[...path, set, scope].slice(-maxPathLength).join('.')}:${occurrence}`
  })
}

function labelledHeaders(
  { id, headers, trail }: Output,
  family: string,
  location: string,
): Headers {
  const labelled: Headers = headers ? { ...headers } : {}
  labelled[lineageHeader] = `${shortDigest(id)}:${family}:${location}:${trail.join('.')}`
  return labelled
}

/** Labels an output outside any set, if it has room for another header. */
function labelAlone(output: Output, family = '', location = ':'): void {
  const headers = labelledHeaders(output, family, location)
  if (!output.headers || fitsLimits(headers)) output.replaceHeaders(headers)
}

/** Labels all of the outputs, or none if one has no room for another header. */
function label(outputs: Output[], family: string, locations: string[]): void {
  const labelled = outputs.map((output, index) =>
    labelledHeaders(output, family, locations[index]!),
  )
  if (labelled.every((headers, index) => !outputs[index]!.headers || fitsLimits(headers)))
    outputs.forEach((output, index) => output.replaceHeaders(labelled[index]!))
}

export class Outputs {
  readonly #byDestination = new Map<string, Output[]>()

  constructor(
    private readonly stableKey: string,
    private readonly familyKey: string,
    private readonly inputQueue: string,
    private readonly input: Lineage,
    /** A workflow's function has none. */
    private readonly message: Message | undefined,
  ) {}

  /** Returns the message's `transactionId`. `finish` may call `replaceHeaders`. */
  add(
    { queue, partition, headers }: Address,
    json: string,
    isDelayed: boolean,
    replaceHeaders: Output['replaceHeaders'],
  ): string {
    const { trail } = this.input
    const delayedTo = isDelayed ? queue : undefined
    const startsRound = isDelayed && this.#closesLoop(queue, json, headers)
    const destination = `${queue}\0${partition}`
    const outputs = this.#byDestination.getOrInsert(destination, [])
    const key = startsRound ? randomUUID() : this.stableKey
    const id = toId(identityAt(key, destination, outputs.length))
    outputs.push({ id, json, headers, trail, delayedTo, startsRound, replaceHeaders })
    return id
  }

  /** Whether a delayed message repeats an earlier delay of its chain, or the step's input. */
  #closesLoop(queue: string, json: string, headers: Headers | undefined): boolean {
    const { input, inputQueue, message } = this
    if (input.trail.length > 0 && input.trail.includes(delayMark(inputQueue, queue))) return true
    if (queue !== inputQueue || !message) return false
    return contentOf({ json, headers }) === contentDigest(message.data, message.headers)
  }

  #trailOf({ startsRound, delayedTo }: Output): readonly string[] {
    const { trail } = this.input
    if (startsRound) return delayMarks(trail)
    return extendTrail(trail, this.inputQueue, delayedTo && delayMark(this.inputQueue, delayedTo))
  }

  #childFamily(destination: string): string | undefined {
    const { childId } = this.input
    if (!childId || !destination.endsWith(`\0${childId}`)) return undefined
    const queue = destination.slice(0, -childId.length - 1)
    return childMark(childId) + digest(this.familyKey, queue).slice(0, 17)
  }

  /**
   * A seek leaves the first copy of a round in place, so the inbox must not apply both. Any
   * redelivery may be due to a seek. If it was a retry instead, and a restore repeats the step, the
   * only copy of the round becomes a conflict, which an operator resolves.
   */
  #labelRounds(rounds: Output[], destination: string): void {
    if (rounds.length === 0) return
    const family = identityAt(`${this.stableKey}:round`, destination, 0)
    let sets = digest((this.message?.deliveryAttempt ?? 1) > 1 ? randomUUID() : 'first')
    // Only a restore removes a round, so two copies in one timeline conflict.
    if (this.message?.timeline) sets += `.${digest(this.message.timeline)}.${digest(randomUUID())}`
    for (const round of rounds) labelAlone(round, family, `.${sets}.${digest(randomUUID())}:`)
  }

  /** Adds the lineage header to each message. */
  finish(): void {
    for (const [destination, outputs] of this.#byDestination) {
      for (const output of outputs) output.trail = this.#trailOf(output)
      const childFamily = this.#childFamily(destination)
      const isAlone = outputs.length === 1 && !outputs[0]!.startsRound
      if (isAlone && this.familyKey === this.stableKey && !childFamily) {
        labelAlone(outputs[0]!)
        continue
      }
      const rounds = outputs.filter((output) => output.startsRound)
      this.#labelRounds(rounds, destination)
      const members = outputs.filter((output) => !output.startsRound)
      const locations = locate(members, this.familyKey, this.input.path)
      label(members, childFamily ?? identityAt(this.familyKey, destination, 0), locations)
    }
  }
}
