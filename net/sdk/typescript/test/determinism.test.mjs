// A replay in a new process continues exactly like the code that it replaces.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { play } from './support/random-workflows.mjs'

const program = join(import.meta.dirname, 'support/random-workflows.mjs')

test('generated workflows make the same calls with a new process at every operation', async () => {
  let played = Array.from({ length: 100 }, (_, seed) => ({
    journal: [{ at: 0, start: true, value: `${seed}` }],
  }))
  const expected = []
  for (const { journal } of played) expected.push(await play(journal, Infinity))
  assert.ok(expected.every(({ outcome }) => outcome.status === 'completed'))
  const longest = Math.max(...expected.map(({ journal }) => journal.length))
  for (let entries = 1; entries < longest; entries++) {
    const input = JSON.stringify(played.map(({ journal }) => journal))
    played = JSON.parse(execFileSync(process.execPath, [program, 'step'], { input }))
  }
  assert.deepEqual(played, JSON.parse(JSON.stringify(expected)))
})
