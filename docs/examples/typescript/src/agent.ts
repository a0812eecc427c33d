// An agent that calls tools until its model is done. It reports its progress, asks for approval now
// and then, and gives up on a model that takes too long.
import { defineWorkflow, NonRetryable } from 'queen-sdk'

export interface Assignment {
  calls: number
  approveEvery: number
}

// Stand-ins for a language model and a search tool.
const askModel = (history: string[], { calls }: Assignment) =>
  Promise.resolve(history.length < calls ? { query: `page ${history.length}` } : null)
const search = (query: string) => Promise.resolve(query.padEnd(100_000, '.'))

export const agent = defineWorkflow('agent', {}, async (ctx, assignment: Assignment) => {
  const history: string[] = []
  for (;;) {
    const { index, value: call } = await ctx.race([
      ctx.run('model', () => askModel(history, assignment)),
      ctx.sleep('deadline', '10m'),
    ])
    if (index === 1) throw new NonRetryable('the model did not answer')
    if (!call) return { characters: history.join('').length }
    if (history.length > 0 && history.length % assignment.approveEvery === 0) {
      const approval = await ctx.receive('approve', { timeout: '1d' })
      if (!approval) throw new NonRetryable('not approved')
      approval.reply({ next: call.query })
    }
    history.push(await ctx.run('tool', () => search(call.query)))
    ctx.setProgress({ calls: history.length })
  }
})
