import type { Clock } from '@trunkline/kernel';
import type { BatchOptions } from '../../../core/options/handler-options.js';
import type { HandlerConsumer } from '../handler-consumer.js';
import { type BatchLimits, BatchScheduler } from './batch-scheduler.js';

/** Creates the scheduler of a consumer's batches. `consumer` is a function, because the scheduler is created first. */
export function createBatchScheduler(
  clock: Clock,
  handlerName: string,
  options: BatchOptions,
  consumer: () => HandlerConsumer,
): BatchScheduler {
  const limits: BatchLimits = {
    concurrency: () => consumer().spec.limits!.concurrency,
    order: () => consumer().spec.order,
    isPaused: () => consumer().pauses.isPausedByUser,
    // A half-open breaker also pauses the subscription, but the batch with its probe must run.
    isBreakerOpen: () => consumer().pauses.has('breaker') && consumer().spec.breaker?.state === 'open',
    admissionOf: (message) => consumer().spec.limits?.policy?.admissionOf(message),
    isWithheld: ({ delivery }) =>
      consumer().pauses.has('slowed') || consumer().spec.source?.current?.tracker?.withholds?.(delivery) === true,
    resize: () => {
      consumer().resize();
      consumer().spec.limits?.rate?.wakeDue();
    },
  };
  return new BatchScheduler(handlerName, options, limits, clock);
}
