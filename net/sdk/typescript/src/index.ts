import './support/bundling.js'

export { Queen } from './client/queen.js'
export {
  AckError,
  HttpError,
  NetworkError,
  NonRetryable,
  PushError,
  QueenError,
  RetryAfter,
  SchemaError,
  TransactionError,
} from './errors.js'
export { defineQueue } from './queue-definition.js'
export { defineWorkflow } from './workflow/define.js'
export { declareWorkflow } from './workflow/definition.js'
export {
  Cancelled,
  RequestRejected,
  RequestUnanswered,
  ResultTimeout,
  RetryRefused,
  RunEnded,
  RunFailed,
  StepFailed,
} from './workflow/errors.js'

export type {
  Ackable,
  AckOptions,
  AckResult,
  AckStatus,
  BatchAckResult,
  RenewResult,
} from './client/ack.js'
export type { Admin, FlowPolicy, ReplayTarget } from './client/admin.js'
export type { Buffered, BufferOptions, BufferStats } from './client/buffer.js'
export type { ConsumeOperation, ConsumeOptions } from './client/consume.js'
export type { FlowSettings } from './client/flow-settings.js'
export type {
  Job,
  JobCancellation,
  JobCancelOptions,
  JobInfo,
  JobListOptions,
  JobPage,
  JobStatus,
} from './client/jobs.js'
export type { Condition, Expiry, IncrOptions, OnceOptions } from './client/kv-operations.js'
export type { Kv, KvGetResult, KvRow, KvWriteResult, PrefixOptions } from './client/kv.js'
export type { AcquireOptions, Lock, LockOptions } from './client/lock.js'
export type { LockResult, Locks } from './client/locks.js'
export type { Headers, Message, Name } from './client/message.js'
export type { QueenOptions } from './client/options.js'
export type { Guard } from './client/permit.js'
export type { HeldPartition, PopResult, TracedMessage, TraceEvent, Where } from './client/pop.js'
export type {
  OutgoingItem,
  PushItem,
  PushOperation,
  PushOptions,
  PushResult,
} from './client/push.js'
export type { DeadLetterQuery, QueueOperation } from './client/queue-admin.js'
export type { FetchOptions, QueueBuilder } from './client/queue-builder.js'
export type { PeekedTimer } from './client/timer-operation.js'
export type { TimerBuilder, TimerResult } from './client/timer.js'
export type { Transaction, TransactionResult } from './client/transaction.js'
export type { Operations, Schemas } from './generated/openapi.js'
export type { TlsOptions } from './http/connections.js'
export type { BearerToken } from './http/token.js'
export type { Decoded, QueueDefinition, QueueOptions, QueueRef } from './queue-definition.js'
export type { QueueSettings } from './queue-options.js'
export type { Duration, TemporalDuration, TemporalTime } from './support/duration.js'
export type { Logger } from './support/log.js'
export type { WorkerEvent } from './worker/events.js'
export type { WorkerHealth } from './worker/health.js'
export type { StateOptions, WorkerOptions } from './worker/options.js'
export type {
  CancelReason,
  DeadLetterHandler,
  Handler,
  Step,
  StepKv,
  StepPushOptions,
  StepScheduleOptions,
} from './worker/handler.js'
export type { Worker } from './worker/worker.js'
export type { CheckReport } from './workflow/check.js'
export type {
  RequestOptions,
  ResultOptions,
  StartOptions,
  WorkflowClient,
  WorkflowWorkerOptions,
} from './workflow/client.js'
export type {
  MapOptions,
  OperationOptions,
  Responder,
  RunOptions,
  Signal,
  WorkflowContext,
} from './workflow/context.js'
export type {
  PushTarget,
  SignalSchemas,
  StagedCalls,
  Workflow,
  WorkflowOptions,
} from './workflow/definition.js'
export type { PendingOperation, RunError, RunStatus } from './workflow/formats.js'
export type { WorkflowStep } from './workflow/operation.js'
export type { RepairOptions, RepairReport } from './workflow/repair.js'
export type { ScheduleOptions } from './workflow/schedule.js'
