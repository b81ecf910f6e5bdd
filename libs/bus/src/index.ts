export { type BatchHandler, type BatchOptions, BatchFailed } from './batches.js';
export { Bus } from './bus.js';
export type { ClaimCheck, ClaimTicket } from './claims.js';
export { breakingChanges } from './async-api/changes.js';
export {
  type AsyncApiChannel,
  type AsyncApiDocument,
  type AsyncApiMessage,
  type AsyncApiOperation,
  type AsyncApiOptions,
  asyncApi,
} from './async-api/document.js';
export {
  type Codec,
  type JsonMapping,
  type JsonSchema,
  type PayloadIssue,
  bytes,
  invalidPayload,
  isPromise,
  json,
  schema,
  text,
} from './codec.js';
export { type CallError, callError } from './call-error.js';
export {
  type Call,
  type CallOptions,
  type ChannelOptions,
  type Contract,
  type DeclaredError,
  type Queue,
  type QueueOptions,
  type StreamCall,
  type StreamCallOptions,
  type Topic,
  type TopicOptions,
  type UploadCall,
  type UploadCallOptions,
  call,
  queue,
  topic,
} from './contract.js';
export { Emptiness, within } from './deadline.js';
export { DeadLetterBox } from './dead-letter-box.js';
export * from './dispatcher.js';
export * from './engine.js';
export { engineLogger } from './engine-logger.js';
export * from './error.js';
export { GrowingPause } from './growing-pause.js';
export {
  type BusFigures,
  type Durations,
  type HandlerFigures,
  type Outcomes,
  type SendFigures,
  DURATION_BOUNDS_S,
  errorType,
} from './figures.js';
export { HEADER } from './headers.js';
export { type DrainOptions, HandlerGroup } from './handler-group.js';
export * from './history.js';
export {
  type Exchange,
  type HandlerKind,
  type Interceptor,
  type Next,
  type SendExchange,
  type SendInterceptor,
  type SendKind,
  type SendNext,
  compose,
  timeout,
} from './interceptor.js';
export { type Claim, type DedupeStore, MemoryDedupeStore, idempotent } from './interceptors/idempotent.js';
export type { Items } from './iterators.js';
export { type LimitOptions, type Limits, DEFAULT_LIMITS, limitsOf } from './limits.js';
export { type Message, type UploadMessage, headerText } from './message.js';
export type { ClassOf } from './native.js';
export type { BusObserver, HandledBy } from './observer.js';
export * from './options.js';
export { type Sent, Outbox } from './outbox.js';
export { hashOf } from './partition-queue.js';
export type { OffsetRange, PendingRetry, Progress } from './progress.js';
export type { PreparedMessage, PreparedMessages } from './prepared.js';
export { PublishCall } from './publish-call.js';
export type { RateLimit } from './rate.js';
export { readHistory } from './reading.js';
export { RecentPlaces } from './recent-places.js';
export {
  type Backoff,
  type ErrorClass,
  type RetryPolicy,
  ATTEMPTS_MAX,
  DEFAULT_RETRY,
  exponential,
  fixed,
} from './retry.js';
export { type Recurrence, every } from './schedules.js';
export { type TableOptions, Table } from './table.js';
export type { BusVerbs } from './verbs.js';
