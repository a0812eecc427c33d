import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

void test('totals stay exact while workers and the leader are killed and responses are dropped', async () => {
  const size = process.env.QUEEN_TEST_FULL ? ['100000', '1000'] : ['2000', '100']
  const main = fileURLToPath(new URL('../src/demo/main.js', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [main, ...size], {
    timeout: 800_000,
  })
  assert.match(
    stdout,
    /killed [1-9]\d* workers and [1-9]\d* leaders, dropped [1-9]\d* responses\nexact: /,
  )
})
