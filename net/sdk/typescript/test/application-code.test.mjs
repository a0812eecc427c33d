// Unusual errors and async contexts in the application's code.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { describeError } from '../dist/errors.js'
import { Execution } from '../dist/worker/execution.js'
import { isInboxConflict } from '../dist/worker/failures.js'
import { toDetailedError } from '../dist/workflow/errors.js'

test('an error is described even if its properties cannot be read', () => {
  class ImportError extends AggregateError {
    errors
  }
  assert.equal(describeError(new ImportError([], 'the import failed')), 'the import failed')
  for (const name of ['stack', 'name', 'message', 'code', 'cause', 'errors']) {
    const error = new AggregateError([], 'declined')
    Object.defineProperty(error, name, { get: () => assert.fail(name) })
    assert.match(toDetailedError('error', error).message, /declined|AggregateError/)
    assert.equal(isInboxConflict(error), false)
  }
})

test('a handler does not see what another call of its batch has entered', async () => {
  const [user, seen] = [new AsyncLocalStorage(), []]
  const step = { host: { worker: { timeouts: new Set() } }, finish: () => ({}) }
  const call = (name) =>
    new Promise((resolve) => {
      const code = () => {
        seen.push(user.getStore())
        user.enterWith(name)
      }
      new Execution(code, step, 60_000, [], () => false, resolve)
    })
  await Promise.all([call('anna'), call('ben')])
  assert.deepEqual(seen, [undefined, undefined])
})
