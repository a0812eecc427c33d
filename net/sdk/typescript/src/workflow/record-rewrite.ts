// Lets a client change a record without changing the journal in its tail.
//
// JavaScript would turn 10.50 into 10.5, round long fractions, and sort members with numeric names.
// A Python worker could then replay the run with other amounts, or in another order.
import { randomUUID } from 'node:crypto'
import { encode } from '../support/json.js'
import type { RunRecord } from './formats.js'
import { readRow, type Send } from './reads.js'

const tag = randomUUID()
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
const masked = new RegExp(`"${tag}([ns])([^"]+)"`, 'g')

function mask(token: string): string {
  if (!token.startsWith('"')) return `"${tag}n${token}"`
  return /^"\d+"$/.test(token) ? `"${tag}s${token.slice(1)}` : token
}

/** The record's `tail` is masked, and of use only to `encodeRewrite`. */
export async function readForRewrite(transport: { send: Send }, ns: string, id: string) {
  let text = ''
  const onText = (response: string) => void (text = response)
  const row = await readRow<RunRecord>(transport, ns, id, { onText })
  if (row?.value.tail)
    row.value.tail = (JSON.parse(text.replace(tokens, mask)) as typeof row).value.tail
  return row
}

/** Encodes the `put` of a record, with the original text of its `tail`. */
export const encodeRewrite = (ns: string, key: string, value: object, options: object): string =>
  encode({ op: 'put', ns, key, value, ...options }).replace(masked, (_, kind, text: string) =>
    kind === 'n' ? text : `"${text}"`,
  )
