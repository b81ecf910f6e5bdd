import type { HandlerConsumer } from '../consume/handler-consumer.js';
import type { SharedLimits } from '../consume/handler-limits.js';
import type { Handler } from '../consume/intercepted-handler.js';
import { type RetryingConsumerDependencies, createRetryingConsumer } from '../consume/retrying-consumer.js';
import type { BusContext } from '../core/context.js';
import { type Topic, groupName } from '../core/contracts/contract.js';
import type { Batched, SubscribeOptions } from '../core/options/handler-options.js';
import { handlerRetryPolicy } from '../core/options/retry.js';
import { GroupRedrives } from '../redrives/group-redrives.js';

export type SubscriberDependencies = RetryingConsumerDependencies & Pick<BusContext, 'service' | 'retry' | 'uniqueId'>;

/** Creates the consumer of a topic. Each group receives every message; with `broadcast`, each process does. */
export function createSubscriber(
  deps: SubscriberDependencies,
  topic: Topic<unknown, never>,
  handler: Handler,
  options: SubscribeOptions & Partial<Batched>,
  limits?: SharedLimits,
): HandlerConsumer {
  const broadcast = options.broadcast ?? false;
  const group = subscriberGroup(deps.service, topic, options);
  return createRetryingConsumer(deps, {
    kind: 'subscribe',
    contract: topic,
    codec: topic.codec,
    tombstones: topic.tombstones,
    mode: broadcast ? { kind: 'broadcast' } : { kind: 'group', group },
    group,
    retry: handlerRetryPolicy(options.retry, deps.retry, `subscribe ${topic.name}`),
    handler,
    options,
    limits,
    redrives: new GroupRedrives(deps, topic.name, group, broadcast),
  });
}

/** The full name of a subscriber's group, which also names its dead letters. */
export function subscriberGroup(service: string, topic: Topic<unknown, never>, options: SubscribeOptions): string {
  const own = options.group === undefined ? service : `${service}.${options.group}`;
  return groupName(topic, options.broadcast === true ? `${own}.broadcast` : own);
}
