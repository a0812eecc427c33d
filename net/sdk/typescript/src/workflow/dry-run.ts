// The broker's limits are settings, so only the broker can tell whether a function exceeds them.
import { encodeTimer } from '../client/timer-operation.js'
import { isRejection } from '../errors.js'
import { route } from '../http/path.js'
import { encode, encodeWith } from '../support/json.js'
import { type Effects, splitKeyId } from '../worker/effects.js'
import { toRunError } from './errors.js'
import type { RunError } from './formats.js'
import type { Send } from './reads.js'

const limitReasons = ['timer_horizon_exceeded', 'payload_too_large', 'too_large', 'name_too_long']

/** The writes without their conditions, which only the commit can judge. */
function encodeWrites({ pushes, keys, timers }: Effects): string | undefined {
  const kv = [...keys].flatMap(([id, write]) => {
    if (!write) return []
    const fields = { op: write.op, ...splitKeyId(id) }
    if (write.op === 'put') return encodeWith({ ...fields, ...write.expiry }, 'value', write.json)
    return encode(write.op === 'incr' ? { ...fields, ...write.expiry, delta: write.delta } : fields)
  })
  if (pushes.length + kv.length + timers.size === 0) return undefined
  const scheduled = [...timers.values()].map((timer) => encodeTimer(timer))
  const operations = pushes.length > 0 ? `{"type":"push","items":[${pushes.join()}]}` : ''
  return `{"operations":[${operations}],"kv":[${kv.join()}],"timers":[${scheduled.join()}]}`
}

/** Why the broker would never accept these effects. Other rejections are left to the commit. */
export async function findRejection(send: Send, effects: Effects): Promise<RunError | undefined> {
  const body = encodeWrites(effects)
  if (!body) return undefined
  try {
    const { reason = '', error } = await send<{ reason?: string; error?: string }>({
      method: 'POST',
      path: route`/transaction`,
      query: { explain: 'true' },
      body,
      rejectWhenFull: true,
    })
    return limitReasons.includes(reason) ? toRunError('too_large', error ?? reason) : undefined
  } catch (error) {
    if (!isRejection(error, 400, 401, 403, 404, 409, 413, 429)) throw error
    if (error.status === 413 || limitReasons.includes(error.code ?? ''))
      return toRunError('too_large', error.message)
    return error.status === 400 ? toRunError('non_retryable', error.message) : undefined
  }
}
