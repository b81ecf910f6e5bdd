import { UsageFault } from '../core/fault.js';
import type { Session } from '../core/session.js';
import type { Place } from '../core/time.js';
import { consumeKafkaGroup } from './kafka-group.js';
import type { PrintRecord } from './output.js';
import { mustBeThere } from './there.js';

export interface GroupRead<From = 'earliest' | 'latest'> {
  readonly topic: string;
  readonly group: string;
  /** Where to start in a partition for which the group has no offset. */
  readonly from: From;
  /** Infinity for all. */
  readonly limit: number;
  /** Waits for new messages instead of stopping at the end of the topic. */
  readonly follow: boolean;
  readonly stop: AbortSignal;
  readonly print: PrintRecord;
}

/** Prints messages as a member of a group. A message is committed only after it has been written to standard output. */
export async function consumeInGroup(session: Session, { from, ...rest }: GroupRead<Place>): Promise<void> {
  const { topic, group } = rest;
  if (typeof from !== 'string') {
    throw new UsageFault('with --group, --from must be earliest or latest; "trunkline groups reset" moves a group');
  }
  await mustBeThere(session, topic);
  const redis = await session.redis();
  const isWorkers = [group, group.replace(/\.workers$/, '.high.workers')].includes(`${topic}.workers`);
  const [channel] = (await redis?.overview((name) => name === topic)) ?? [];
  if (channel?.isWork === true && !isWorkers) {
    throw new UsageFault(
      `${topic} is a queue, and on Redis a second group would change when its jobs are deleted; remove --group`,
    );
  }
  if (isWorkers) await session.confirm(`take jobs from ${topic} so that no worker runs them`);
  const read = { from, ...rest };
  const printed =
    redis === undefined
      ? await consumeKafkaGroup(session, read)
      : await (await import('../redis/group.js')).consumeRedisGroup(session, redis, read);
  if (printed === 0 && !session.signal.aborted) session.print.note(`no new messages for group ${group}`);
}
