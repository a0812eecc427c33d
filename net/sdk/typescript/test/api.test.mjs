// api/ has what each release added to the output of scripts/list-api.mjs. The listings never change.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const here = import.meta.dirname
const listing = execFileSync(process.execPath, [join(here, '../scripts/list-api.mjs')])
const current = new Set(listing.toString().split('\n'))

for (const file of readdirSync(join(here, 'api'))) {
  test(`every name and signature in ${file} still exists`, () => {
    const released = readFileSync(join(here, 'api', file), 'utf8').split('\n')
    assert.deepEqual(
      released.filter((line) => !current.has(line)),
      [],
    )
  })
}
