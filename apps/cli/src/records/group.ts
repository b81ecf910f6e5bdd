import { takenJobsProblem } from '@trunkline/bus/internal';
import { channelFor, queueOfWorkers, shellCommand } from '@trunkline/kernel';
import { CliError, UsageError } from '../core/errors.js';
import { serverOf } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import type { Position } from '../core/time.js';
import { findStored, holdsSchedules, isLeftover, storedQueues } from '../queues/stored.js';
import type { GroupRead } from './group-read.js';
import { consumeKafkaGroup } from './kafka-group.js';
import { requireTopic } from './require-topic.js';

/** Prints messages as a member of a group. A message is committed only after it has been written to standard output. */
export async function consumeInGroup(session: Session, { from, ...rest }: GroupRead<Position>): Promise<void> {
  const { topic, group } = rest;
  if (typeof from !== 'string') {
    throw new UsageError('with --group, --from must be earliest or latest; "trunkline groups reset" moves a group');
  }
  await requireTopic(session, topic);
  const redis = await session.redis();
  const queue = queueOfWorkers(group);
  const isWorkers = queue !== undefined && [queue, channelFor(queue, 'high')].includes(topic);
  const [channel] = (await redis?.overview([topic])) ?? [];
  if (channel?.isWork === true && !isWorkers) {
    throw new UsageError(
      `${topic} is a queue, and on Redis a second group would change when its jobs are deleted; remove --group`,
    );
  }
  const stored = isWorkers ? await findStored(session, topic) : undefined;
  if (stored !== undefined && holdsSchedules(topic))
    throw new CliError(`${topic} holds the runs of schedules, and taking them would end those; remove --group`);
  if (isWorkers && isLeftover(topic, await storedQueues(session, (name) => channelFor(name, 'high') === topic)))
    throw new CliError(`${topic} is no longer used; the job store keeps all priorities in ${queue}`);
  if (isWorkers && stored === undefined) {
    const problem = await takenJobsProblem(queue, await serverOf(session));
    if (problem !== undefined)
      throw new CliError(`${problem}; remove --group to read them, or cancel them with "trunkline queues purge"`);
  }
  if (isWorkers) await session.confirm(`take jobs from ${topic} so that no worker runs them`);
  const read = { from, ...rest };
  const leases =
    stored !== undefined ||
    (redis === undefined
      ? await isShareGroup(session, group)
      : channel?.groups.find((each) => each.group === group)?.sharing === 'leases');
  const printed =
    redis === undefined && !leases
      ? await consumeKafkaGroup(session, read)
      : await (
          await import('./engine-group.js')
        ).consumeEngineGroup(session, await session.engine(), read, { leases, stored });
  if (printed === 0 && !session.signal.aborted) session.print.note(`no new messages for group ${group}`);
  if (!isWorkers) {
    const advice = `when you no longer need it, run "${shellCommand`trunkline groups delete ${group}`}"`;
    session.print.note(`group ${group} keeps its position, and its unread messages can raise an alert; ${advice}`);
  }
}

async function isShareGroup(session: Session, group: string): Promise<boolean> {
  return (await (await session.admin()).groups.describe([group])).get(group)?.value?.type === 'share';
}
