// Measures systems in turn, each in a fresh data directory, and prints the medians.
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { stopAll } from './processes.mjs'

/** Work that a server defers for a moment still counts. */
export const settleMillis = 300

/** A setting is a positive integer, or a list from its `choices`, which are by default its default. */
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
    if (!/^[1-9]\d*$/.test(value)) throw new RangeError(`${name} must be a positive integer`)
    settings[name] = Number(value)
  }
  return settings
}

const format = (column, value) => value.toFixed(column.endsWith(' ms') && value < 100 ? 1 : 0)

function median(numbers) {
  const sorted = numbers.toSorted((a, b) => a - b)
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2
}

/** `measure(system, dir, settings)` returns one figure for each column of the table. */
export async function compare(title, settings, measure) {
  const results = new Map(settings.systems.map((system) => [system, []]))
  const root = mkdtempSync(join(tmpdir(), 'queen-compare-'))
  chmodSync(root, 0o755)
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.on(signal, () => stopAll().then(() => process.exit(130)))

  for (let round = 1; round <= settings.rounds; round++) {
    for (const [system, rounds] of results) {
      const dir = join(root, `${system}-${round}`)
      mkdirSync(dir)
      try {
        rounds.push(await measure(system, dir, settings))
      } catch (cause) {
        throw new Error(`${system} failed; its servers' logs are in ${root}`, { cause })
      } finally {
        await stopAll()
        rmSync(dir, { recursive: true })
      }
      const figures = Object.entries(rounds.at(-1)).map(
        ([name, value]) => `${name} ${format(name, value)}`,
      )
      console.log(
        `round ${round}, ${system}: ${figures.join(', ')}; load ${loadavg()[0].toFixed(1)}`,
      )
    }
  }
  rmSync(root, { recursive: true })

  const columns = Object.keys(results.get(settings.systems[0])[0])
  console.log(`\n| ${title} | ${columns.join(' | ')} |\n|${' --- |'.repeat(columns.length + 1)}`)
  for (const [system, rounds] of results) {
    const medians = columns.map((column) =>
      format(column, median(rounds.map((round) => round[column]))),
    )
    console.log(`| ${system} | ${medians.join(' | ')} |`)
  }
}
