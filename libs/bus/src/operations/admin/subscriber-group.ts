import { forwardersGroup, respondersGroup, workersGroup } from '@trunkline/kernel';
import { bytes } from '../../core/contracts/codec.js';
import { type Contract, topic } from '../../core/contracts/contract.js';
import type { HandlerGroup } from './handler-group.js';

const NOT_SUBSCRIBERS = [workersGroup, respondersGroup, forwardersGroup];

/** For tools: the subscribers with this full group name, given the topics that it reads. Undefined for any other group. */
export function subscriberGroup(
  bus: { group(contract: Contract, name: string): HandlerGroup },
  fullName: string,
  topics: readonly string[],
): HandlerGroup | undefined {
  const [topicName, other] = new Set(topics);
  if (topicName === undefined || other !== undefined || !fullName.startsWith(`${topicName}.`)) return undefined;
  const name = fullName.slice(topicName.length + 1);
  if (NOT_SUBSCRIBERS.some((groupOf) => groupOf(topicName) === fullName)) return undefined;
  try {
    return bus.group(topic(topicName, bytes()), name);
  } catch {
    return undefined; // A bus cannot have these names.
  }
}
