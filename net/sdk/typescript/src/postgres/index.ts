export { Inbox } from './inbox.js'
export { outbox } from './outbox.js'
export { DatabaseError } from './failures.js'

export type { ConnectionPool, PooledClient } from './connection.js'
export type { InboxOptions, InboxResult, InboxStep, InboxTransactionOptions } from './inbox.js'
export type { Outbox, OutboxOptions, OutboxPushOptions } from './outbox.js'
export type { Queryable } from './schema.js'
