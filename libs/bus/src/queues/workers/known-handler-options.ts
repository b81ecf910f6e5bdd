import type {
  BatchOptions,
  Batched,
  IdempotentOptions,
  RateLimit,
  RespondOptions,
  ScheduleOptions,
  SubscribeOptions,
  WorkOptions,
} from '../../core/options/handler-options.js';
import { checkArrayOptions, checkObjectOptions } from '../../core/options/input-types.js';
import type { NamedRate } from '../../core/options/named-limit.js';
import { type Names, type OptionAdvice, checkOptionNames } from '../../core/options/option-names.js';
import { RETRY_OPTIONS } from '../../core/options/retry.js';
import type { TenantRate } from '../../core/options/tenant-limits.js';

const RESPOND: Names<RespondOptions> = { concurrency: true, timeoutMs: true, interceptors: true };
const CONSUME = {
  ...RESPOND,
  leaseMs: true,
  drainMs: true,
  order: true,
  retry: RETRY_OPTIONS,
  rate: { count: true, perMs: true, by: true, global: true, limit: true, cost: true } satisfies Names<
    RateLimit & NamedRate
  >,
  globalConcurrency: true,
  breaker: true,
  idempotent: { key: true, ttlMs: true, store: true } satisfies Names<IdempotentOptions>,
  transactional: true,
  from: true,
  batch: { size: true, waitMs: true, by: true } satisfies Names<BatchOptions>,
} as const;
const WORK: Names<WorkOptions & Batched> = {
  ...CONSUME,
  tenantConcurrency: true,
  tenantRate: { count: true, perMs: true } satisfies Names<TenantRate>,
  requireOutput: true,
};
const SUBSCRIBE: Names<SubscribeOptions & Batched> = { ...CONSUME, group: true, groupService: true, broadcast: true };
const SCHEDULE: Names<ScheduleOptions> = {
  retry: RETRY_OPTIONS,
  interceptors: true,
  timeoutMs: true,
  leaseMs: true,
  drainMs: true,
};

const RETRY_ADVICE = [
  ['attempts', 'retry.attempts'],
  ['backoff', 'retry.backoff'],
] as const;
const LEASES = 'leaseMs for a process that blocks, or timeoutMs to limit a run; leases are renewed automatically';

/** What to use for the worker options of BullMQ and Bull. */
const WORK_ADVICE = new Map<string, string>([
  ...RETRY_ADVICE,
  ['limiter', 'rate: { count, perMs }'],
  ['lockDuration', LEASES],
  ['lockRenewTime', LEASES],
  ['stalledInterval', LEASES],
  ['settings', 'retry.backoff for a backoff strategy'],
  ['autorun', "the handler's pause() and resume()"],
  ['removeOnComplete', "keepFinishedCount in the queue's options, and keepFailedCount to keep the failed jobs"],
  ['removeOnFail', "keepFailedCount or keepFailedMs in the queue's options"],
]);

/** What to use for the consumer options of KafkaJS. */
const SUBSCRIBE_ADVICE = new Map<string, string>([
  ...RETRY_ADVICE,
  ['groupId', 'group'],
  ['fromBeginning', "from: 'earliest' or 'latest'"],
  ['partitionsConsumedConcurrently', 'concurrency'],
]);

const NAMES = { work: WORK, subscribe: SUBSCRIBE, respond: RESPOND, schedule: SCHEDULE };
const ADVICE: Partial<Record<keyof typeof NAMES, OptionAdvice>> = {
  work: WORK_ADVICE,
  subscribe: SUBSCRIBE_ADVICE,
  schedule: new Map(RETRY_ADVICE),
};

export function checkHandlerOptions(method: keyof typeof NAMES, name: string, options: object): void {
  checkOptionNames(`${method} ${name}`, options, NAMES[method], ADVICE[method]);
  const hasNoRate = (options as WorkOptions).rate === null; // As in `setLimits`, null is no limit.
  checkObjectOptions(`${method} ${name}`, options, ['batch', 'idempotent', ...(hasNoRate ? [] : ['rate'])]);
  checkArrayOptions(`${method} ${name}`, options, ['interceptors']);
}
