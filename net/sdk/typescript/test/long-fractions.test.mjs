import assert from 'node:assert/strict'
import { test } from 'node:test'
import { restoreFractions } from '../dist/support/long-fractions.js'

test('a long fraction keeps its digits only where it is unchanged', () => {
  const expand = (text) => text.replaceAll('L', '1.50000000000000000001')
  for (const [stored, changed, expected] of [
    ['L', '1.5', 'L'],
    ['{"a":L,"b":L}', '{"a":1.5,"b":2,"c":1.5}', '{"a":L,"b":2,"c":1.5}'],
    ['[0,{"a":-L,"b":"L"}]', '[{"a":-1.5,"b":"L"}]', '[{"a":-L,"b":"L"}]'],
    ['[L,L2]', '[1.5,1.5,1.5]', '[L,L2,1.5]'],
    ['[12345678901234567890.5]', '[12345678901234567000]', '[12345678901234567890.5]'],
  ])
    assert.equal(restoreFractions(expand(stored), expand(changed)), expand(expected))
  assert.throws(() => restoreFractions(expand('[L,L2]'), '[1.5]'), /store them as strings/)
})
