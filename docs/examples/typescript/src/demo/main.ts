// Deposits 1, 2, 3, ... into each account while workers and the leader are killed and responses are
// dropped. After n deposits an account must hold n(n+1)/2, and have one statement per deposit.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Queen } from 'queen-sdk'
import { startCluster, Supervised } from './cluster.js'
import { lossyProxy } from './lossy-proxy.js'

const [messages = 20_000, accountCount = 200] = process.argv.slice(2).map(Number)
const perAccount = messages / accountCount
assert.ok(
  Number.isInteger(perAccount) && perAccount >= 4,
  'MESSAGES must be a multiple of PARTITIONS, at least four times as large',
)
const range = (count: number) => Array.from({ length: count }, (_, index) => index + 1)
const sumUpTo = (n: number) => (n * (n + 1)) / 2
const accounts = range(accountCount).map((n) => `account-${n}`)
const faults = { workersKilled: 0, leadersKilled: 0, responsesDropped: 0 }

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
const cluster = await startCluster()
const queen = new Queen({
  urls: cluster.urls,
  handleSignals: false,
  retryAttempts: 12,
  retryDelayMillis: 100,
})
let commits = 0
const drops = () => ++commits % 40 === 1 && ++faults.responsesDropped > 0
const proxies = await Promise.all(cluster.urls.map((url) => lossyProxy(url, drops)))
const script = fileURLToPath(new URL('worker.js', import.meta.url))
const workers = range(3).map(
  () => new Supervised(() => spawn(process.execPath, [script, ...proxies], { stdio: 'inherit' })),
)

/** Checks every balance, and returns the number of deposits that have been applied. */
async function audit(): Promise<number> {
  let [applied, total, expected] = [0, 0, 0]
  for await (const { key, value } of queen.kv.listAll<{ count: number; balance: number }>(
    'accounts',
    'account-',
    { limit: 1000 },
  )) {
    assert.equal(value.balance, sumUpTo(value.count), `the balance of ${key}`)
    applied += value.count
    total += value.balance
    expected += sumUpTo(value.count)
  }
  console.log(
    `${applied}/${messages} deposits, total ${total}, expected ${expected} | killed ${faults.workersKilled} workers and ${faults.leadersKilled} leaders, dropped ${faults.responsesDropped} responses`,
  )
  return applied
}

async function killSomething(): Promise<void> {
  const leader =
    faults.leadersKilled * 3 < faults.workersKilled ? await cluster.leader() : undefined
  await (leader ?? workers[Math.floor(Math.random() * workers.length)]).crashAndRestart()
  faults[leader ? 'leadersKilled' : 'workersKilled']++
}

async function deposit(amounts: number[]): Promise<void> {
  for (const data of amounts)
    await queen.queue('deposits').push(accounts.map((partition) => ({ data, partition })))
}

// The last deposits wait for the first leader kill, so that even a short run has one.
await deposit(range(perAccount).slice(0, perAccount / 2))
let rest: Promise<void> | undefined
for (let before = 0, applied; (applied = await audit()) < messages; before = applied) {
  await sleep(500 + Math.random() * 1000)
  if (applied > before || (applied > 0 && !rest)) await killSomething()
  if (faults.leadersKilled > 0) rest ??= deposit(range(perAccount).slice(perAccount / 2))
}
await rest

const statements = range(perAccount).map(sumUpTo)
for (let first = 0; first < accounts.length; first += 100) {
  for (const [account, { records }] of await queen
    .queue('statements')
    .fetch(accounts.slice(first, first + 100))) {
    assert.deepEqual(
      records.map((record) => record.payload),
      statements,
      `the statements of ${account}`,
    )
  }
}
console.log(`exact: ${messages} deposits, ${messages} statements, each once and in order`)
process.exit(0)
