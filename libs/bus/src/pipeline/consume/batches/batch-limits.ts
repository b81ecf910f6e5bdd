import type { HandlerConsumer } from '../handler-consumer.js';
import type { BatchLimits } from './batch-scheduler.js';

/** Connects a `BatchScheduler` to its consumer. `consumer` is a function, because the scheduler is created first. */
export function batchLimitsOf(consumer: () => HandlerConsumer): BatchLimits {
  return {
    concurrency: () => consumer().spec.limits!.concurrency,
    isPaused: () => consumer().pauses.isPausedByUser,
    isWithheld: ({ delivery }) => {
      const { pauses, spec } = consumer();
      // A half-open breaker also pauses the subscription, but the batch with its probe must run.
      const isBreakerOpen = pauses.has('breaker') && spec.breaker?.state === 'open';
      return isBreakerOpen || spec.source?.current?.tracker?.withholds?.(delivery) === true;
    },
    resize: () => {
      consumer().resize();
      consumer().spec.limits?.rate?.wakeDue();
    },
  };
}
