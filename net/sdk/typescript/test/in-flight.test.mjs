import assert from 'node:assert/strict'
import { test } from 'node:test'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { InFlight } from '../dist/support/in-flight.js'

test('work in flight keeps its order while other work comes and goes', () => {
  const work = new InFlight()
  work.set('slow', 'first')
  for (let id = 0; id < 100; id++) {
    work.set(id, id)
    assert.equal(work.delete(id - 2), id >= 2)
  }
  assert.deepEqual(work.values(), ['first', 98, 99])
  assert.deepEqual([work.size, work.get(97), work.get(98)], [3, undefined, 98])
})

test('finished work does not reach the old generation', () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc')
  const oldBytes = () =>
    getHeapSpaceStatistics().find((space) => space.space_name === 'old_space').space_used_size
  const work = new InFlight()
  collect()
  collect()
  const before = oldBytes()
  for (let id = 0; id < 4000; id++) {
    work.set(id, new Array(256).fill(id))
    work.delete(id - 16)
    if (id % 200 === 0) collect({ type: 'minor' })
  }
  const promoted = oldBytes() - before
  assert.ok(promoted < 2 << 20, `${promoted} of eight million bytes were promoted`)
})
