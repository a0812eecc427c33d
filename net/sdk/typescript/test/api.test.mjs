// api.txt is the output of scripts/list-api.mjs for the latest release, without deliberate changes.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

test('every released name and signature still exists', () => {
  const here = import.meta.dirname
  const listing = execFileSync(process.execPath, [join(here, '../scripts/list-api.mjs')])
  const current = new Set(listing.toString().split('\n'))
  const released = readFileSync(join(here, 'api.txt'), 'utf8').split('\n')
  assert.deepEqual(
    released.filter((line) => !current.has(line)),
    [],
  )
})
