// Measures systems in turn, each in a fresh data directory, and prints the medians.
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { stopAll } from './processes.mjs'

/** Work that a server defers for a moment still counts. */
export const settleMillis = 300

/**
 * A setting has the type of its default: a string, a positive integer, or a list. A list takes its
 * items from `choices`, or else from its default.
 */
export function parseSettings(defaults, choices = {}) {
  const options = Object.entries(defaults).map(([name, value]) => [
    name,
    { type: 'string', default: String(value) },
  ])
  const { values } = parseArgs({ options: Object.fromEntries(options) })
  const settings = {}
  for (const [name, value] of Object.entries(values)) {
    if (Array.isArray(defaults[name])) {
      const known = choices[name] ?? defaults[name]
      settings[name] = value.split(',')
      for (const item of settings[name])
        if (!known.includes(item))
          throw new RangeError(`unknown value "${item}" in ${name}; choose from ${known}`)
      continue
    }
    if (typeof defaults[name] === 'string') {
      settings[name] = value
      continue
    }
    if (!/^[1-9]\d*$/.test(value)) throw new RangeError(`${name} must be a positive integer`)
    settings[name] = Number(value)
  }
  return settings
}

const format = (column, value) => value.toFixed(column.endsWith(' ms') && value < 100 ? 1 : 0)

export function median(numbers) {
  const sorted = numbers.toSorted((a, b) => a - b)
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2
}

/** Runs `work` in a temporary folder, which is kept for its logs if `work` fails. */
export async function inFolder(work) {
  const root = mkdtempSync(join(tmpdir(), 'queen-compare-'))
  chmodSync(root, 0o755)
  let result
  try {
    result = await work(root)
  } catch (cause) {
    throw new Error(`the run failed; its servers' logs are in ${root}`, { cause })
  } finally {
    await stopAll()
  }
  rmSync(root, { recursive: true })
  return result
}

for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, () => stopAll().then(() => process.exit(130)))

/** `measure(system, dir, settings)` returns one figure for each column of the table. */
export async function compare(title, settings, measure) {
  const results = new Map(settings.systems.map((system) => [system, []]))
  for (let round = 1; round <= settings.rounds; round++) {
    for (const [system, rounds] of results) {
      await inFolder(async (root) => {
        const dir = join(root, system)
        mkdirSync(dir)
        rounds.push(await measure(system, dir, settings))
      })
      const figures = Object.entries(rounds.at(-1)).map(
        ([name, value]) => `${name} ${format(name, value)}`,
      )
      console.log(
        `round ${round}, ${system}: ${figures.join(', ')}; load ${loadavg()[0].toFixed(1)}`,
      )
    }
  }

  const columns = Object.keys(results.get(settings.systems[0])[0])
  console.log(`\n| ${title} | ${columns.join(' | ')} |\n|${' --- |'.repeat(columns.length + 1)}`)
  for (const [system, rounds] of results) {
    const medians = columns.map((column) =>
      format(column, median(rounds.map((round) => round[column]))),
    )
    console.log(`| ${system} | ${medians.join(' | ')} |`)
  }
}
