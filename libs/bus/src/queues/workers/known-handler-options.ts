import type {
  Batched,
  RespondOptions,
  ScheduleOptions,
  SubscribeOptions,
  WorkOptions,
} from '../../core/options/handler-options.js';
import type { KnownOptions, Names } from '../../core/options/unknown-option-log.js';
import type { JobFailureOptions } from './job-failure.js';

export type HandlerMethod = 'work' | 'subscribe' | 'respond' | 'schedule' | 'onJobFailed';

const RESPOND: Names<RespondOptions> = { concurrency: true, timeoutMs: true, interceptors: true };
const CONSUME = {
  ...RESPOND,
  leaseMs: true,
  drainMs: true,
  order: true,
  retry: true,
  rate: true,
  globalConcurrency: true,
  breaker: true,
  idempotent: true,
  transactional: true,
  from: true,
  batch: true,
} as const;
const WORK: Names<WorkOptions & Batched> = {
  ...CONSUME,
  tenantConcurrency: true,
  tenantRate: true,
  requireOutput: true,
};
const SUBSCRIBE: Names<SubscribeOptions & Batched> = { ...CONSUME, group: true, groupService: true, broadcast: true };
const SCHEDULE: Names<ScheduleOptions> = {
  retry: true,
  interceptors: true,
  timeoutMs: true,
  leaseMs: true,
  drainMs: true,
};
const FAILURE_HOOK: Names<JobFailureOptions> = {
  concurrency: true,
  from: true,
  groupService: true,
  skipUndecodable: true,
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

export const HANDLER_OPTIONS: Readonly<Record<HandlerMethod, KnownOptions>> = {
  work: { names: WORK, advice: WORK_ADVICE },
  subscribe: { names: SUBSCRIBE, advice: SUBSCRIBE_ADVICE },
  respond: { names: RESPOND },
  schedule: { names: SCHEDULE, advice: new Map(RETRY_ADVICE) },
  onJobFailed: { names: FAILURE_HOOK },
};
