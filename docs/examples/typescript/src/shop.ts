// An order reserves stock, charges a card, waits for approval if it is large, and ships.
// After a failure, a timeout or a cancellation, it undoes whatever may have happened.
import { Cancelled, defineQueue, defineWorkflow, NonRetryable, StepFailed } from 'queen-sdk'
import { cards, type Cart, courier, stock } from './shop-services.js'

type Status = 'reserved' | 'paid' | 'shipped' | 'cancelled'

/** The partition is the order. Each event commits with the function that caused it. */
export const orderEvents = defineQueue<{ status: Status }>('shop.events', { deliveryLimit: 5 })

export const order = defineWorkflow('order', { version: 1 }, async (ctx, cart: Cart) => {
  try {
    await ctx.run('reserve', async (step) => {
      await stock.reserve(ctx.id, cart)
      step.push(orderEvents, { status: 'reserved' })
    })
    await ctx.run(
      'charge',
      async (step) => {
        await cards.charge(ctx.id, cart, step.signal)
        step.push(orderEvents, { status: 'paid' })
      },
      { attempts: 3, timeout: cards.timeout },
    )
    if (cart.cents >= 100_000) {
      const decision = await ctx.receive(['approve', 'reject'], { timeout: '2d' })
      if (decision?.name !== 'approve') throw new NonRetryable('not approved')
    }
    return await ctx.run('ship', async (step) => {
      step.push(orderEvents, { status: 'shipped' })
      return { parcel: await courier.ship(ctx.id, cart) }
    })
  } catch (error) {
    // Any other error is a bug, after which corrected code must be able to continue.
    if (![StepFailed, NonRetryable, Cancelled].some((kind) => error instanceof kind)) throw error
    // A call that timed out may have succeeded, so everything is undone.
    const patient = { attempts: 1000, cancellable: false }
    await ctx.run('recall', () => courier.recall(ctx.id), patient)
    await ctx.run('refund', () => cards.refund(ctx.id), patient)
    await ctx.run('release', () => stock.release(ctx.id), patient)
    await ctx.run('notify', (step) => step.push(orderEvents, { status: 'cancelled' }), patient)
    throw error
  }
})
