import { type Clock, channelFor, workersGroup } from '@trunkline/kernel';
import type { BusEngine } from '../../core/engine.js';
import { engineOf } from '../../core/engine-roles.js';
import { HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import { hasHadSubscriber } from '../../core/topic-of-group.js';
import { readHistory } from '../../engine-kit/read-history.js';

/** Whether a log-based queue has a high-priority channel. A topic or another queue may have that name too. */
export async function hasPriorities(engine: BusEngine, clock: Clock, queue: string): Promise<boolean> {
  const { hasChannel, hasPosition } = engine.capabilities;
  const high = channelFor(queue, 'high');
  // A subscriber or worker of that channel is found by its dead letters, which needs no right on its group.
  if (!(await hasChannel(high)) || (await hasHadSubscriber(engine, high))) return false;
  if (await hasChannel(channelFor(workersGroup(high), 'dead'))) return false;
  // Before its first handler, another contract shows only in the type of its messages. A job has the type of its queue.
  // Another producer may state its own type, so a position of the queue's workers also counts.
  return (await firstType(engine, clock, high)) === queue || (await hasPosition(high, workersGroup(queue)));
}

/** The `ce_type` of a channel's first message. Undefined if that lacks one, or the channel is empty or may not be read. */
async function firstType(engine: BusEngine, clock: Clock, channel: string): Promise<string | undefined> {
  if ((await engineOf(engine, channel).capabilities.isReadDenied?.(channel)) === true) return undefined;
  for await (const { headers } of readHistory({ engine, clock }, channel)) return headerText(headers, HEADER.ceType);
  return undefined;
}
