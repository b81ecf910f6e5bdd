// What the channels beside a queue's own show about the queue, to a process that lacks its contract.
import { channelFor, workersGroup } from '@trunkline/kernel';
import type { BusEngine } from './engine.js';
import { engineOf } from './engine-roles.js';
import { TrunklineError } from './errors/error.js';
import { hasHadSubscriber } from './topic-of-group.js';

/** A channel that never exists. It stands for the dead letters of a queue's subscribers, whose names are unknown. */
export function subscriberProbe(queue: string): string {
  return channelFor(channelFor(queue, 'probe'), 'dead');
}

/** Names the first of these channels that ACLs hide, with the remedy. `hasChannel` reports such a channel as missing. */
export async function hiddenChannelProblem(
  engine: BusEngine,
  queue: string,
  channels: readonly string[],
): Promise<string | undefined> {
  const { admin, isReadDenied } = engineOf(engine, queue).capabilities;
  if (isReadDenied === undefined) return undefined;
  for (const channel of channels) {
    try {
      await admin.offsetRanges(channel);
    } catch (reason) {
      if (TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').code !== 'ENGINE_REFUSED') throw reason;
      return `ACLs hide ${channel}; allow Describe on the topic prefix "${queue}."`;
    }
  }
  return undefined;
}

/** Whether a log-based queue has a high-priority channel. A topic or another queue may have that name too. */
export async function hasPriorities(engine: BusEngine, queue: string): Promise<boolean> {
  const { hasChannel } = engine.capabilities;
  const high = channelFor(queue, 'high');
  // A subscriber or worker of that channel is found by its dead letters, which needs no right on its group.
  return (
    (await hasChannel(high)) &&
    !(await hasHadSubscriber(engine, high)) &&
    !(await hasChannel(channelFor(workersGroup(high), 'dead')))
  );
}
