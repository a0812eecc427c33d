// Bills thousands of customers, 50 at a time, and reports those that failed.
import { defineWorkflow, NonRetryable, StepFailed, type WorkflowStep } from 'queen-sdk'

export interface Customer {
  id: string
  cents: number
}

function bill({ id, cents }: Customer, step: WorkflowStep): void {
  if (cents <= 0) throw new NonRetryable('the amount must be positive')
  step.push('invoices', { cents }, { partition: id })
}

export const billing = defineWorkflow('billing', {}, async (ctx, customers: Customer[]) => {
  const results = await ctx.map('bill', customers, bill, { concurrency: 50 })
  const failed = customers.filter((_, index) => results[index] instanceof StepFailed)
  return { billed: customers.length - failed.length, failed: failed.map(({ id }) => id) }
})
