// The process that the demo kills. It contains no code for recovery.
import { setTimeout as sleep } from 'node:timers/promises'
import { defineQueue, Queen } from 'queen-sdk'

const deposits = defineQueue<number>('deposits')
const queen = new Queen({
  urls: process.argv.slice(2),
  logger: { warn() {}, error: console.error },
})

await queen
  .worker(
    deposits,
    {
      group: 'ledger',
      lease: '3s',
      state: { ns: 'accounts', initial: { count: 0, balance: 0 }, forever: true },
    },
    async (message, step) => {
      await sleep(2)
      step.state.count++
      step.state.balance += message.data
      step.push('statements', step.state.balance)
    },
  )
  .run()
