import type { DeliveryTracker } from '../consume/delivery-tracker.js';
import type { HandlerConsumer } from '../consume/handler-consumer.js';
import type { Handler } from '../consume/intercepted-handler.js';
import { type RetryingConsumerDependencies, createRetryingConsumer } from '../consume/retrying-consumer.js';
import { highChannel } from '../core/channels.js';
import { type Queue, WORKERS, groupName } from '../core/contract.js';
import { TrunklineError } from '../core/error.js';
import type { Batched, WorkOptions } from '../core/handler-options.js';
import { retryPolicy } from '../core/retry.js';
import type { Delays } from './delays/delays.js';
import { delayIfEarly } from './delays/early-jobs.js';

export interface WorkerDependencies extends RetryingConsumerDependencies {
  readonly delays: Delays;
}

/** Creates the consumer of a queue. Each job is with one worker at a time. `prepare` runs before it starts consuming. */
export function createWorker(
  deps: WorkerDependencies,
  queue: Queue<unknown, never>,
  handler: Handler,
  options: WorkOptions & Partial<Batched>,
  prepare?: () => Promise<void>,
  tracker?: DeliveryTracker,
): HandlerConsumer {
  const group = groupName(queue, WORKERS);
  return createRetryingConsumer(deps, {
    kind: 'work',
    contract: queue,
    codec: queue.codec,
    tombstones: false,
    mode: usesLeases(queue, options) ? { kind: 'group', group, leases: true } : { kind: 'group', group },
    group,
    retry: retryPolicy(options.retry, queue.retry, `work ${queue.name}`),
    handler,
    options,
    tracker,
    ...(!deps.engine.capabilities.nativeDelay && {
      divert: (delivery, consumer) => delayIfEarly(deps, delivery, consumer),
    }),
    prepare: () => {
      deps.delays.forward(queue.priorities ? [queue.name, highChannel(queue.name)] : [queue.name]);
      return prepare?.();
    },
  });
}

function usesLeases({ name, sharing }: Queue<unknown, never>, { order, transactional }: WorkOptions): boolean {
  if (transactional !== true && order !== 'partition') return sharing !== 'partitions';
  if (sharing !== 'leases') return false;
  const option = transactional === true ? 'transactional: true' : `order: 'partition'`;
  throw new TrunklineError('MISUSE', `work ${name}: ${option} needs partitions, but the queue has sharing: 'leases'`);
}
