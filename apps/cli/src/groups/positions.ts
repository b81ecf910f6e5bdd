import type { GroupState } from '@trunkline/bus/engine';
import { resetOffsets } from '@trunkline/bus/internal';
import { offsetsAt } from '@trunkline/kafka-client';
import { shellCommand } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
import { inspect } from '../core/inspection.js';
import { lagsOfGroups } from '../core/lag.js';
import type { Session } from '../core/session.js';
import type { Position } from '../core/time.js';
import { topicPartitionsOf } from '../records/read.js';
import type { OffsetChange } from './format.js';
import { requireOwnOffsets } from './stored-groups.js';

/** The stored positions of a group. */
export interface GroupPositions {
  readonly topics: readonly string[];
  readonly hasMembers: boolean;
  /** The changes that would move the group in these topics, or wherever it has a position. */
  changesTo(to: Position, topics: readonly string[] | undefined): Promise<readonly OffsetChange[]>;
  /** Rejects if the group has members. */
  write(changes: readonly OffsetChange[]): Promise<void>;
}

export async function positionsOf(session: Session, group: string): Promise<GroupPositions> {
  await requireOwnOffsets(session, group);
  return await ((await session.redis()) === undefined ? onKafka : onRedis)(session, group);
}

async function onKafka(session: Session, groupId: string): Promise<GroupPositions> {
  const admin = await session.admin();
  const { type, members = [] } = (await admin.groups.describe([groupId])).get(groupId)?.value ?? {};
  const current = (await lagsOfGroups(admin, [{ groupId, type }])).get(groupId) ?? [];
  const committed = new Map(current.map((each) => [`${each.topic}/${each.partition}`, each.committed]));
  return {
    topics: current.map(({ topic }) => topic),
    hasMembers: members.length > 0,
    async changesTo(position, topics) {
      const named = topics && (await Promise.all([...new Set(topics)].map((topic) => topicPartitionsOf(admin, topic))));
      const partitions = named?.flat() ?? current.map(({ topic, partition }) => ({ topic, partition }));
      if (partitions.length === 0)
        throw new CliError(`group ${groupId} has no committed offsets; name its topics with --topic`);
      const targets = await offsetsAt(admin, partitions, position);
      return partitions.map(({ topic, partition }) => {
        const name = `${topic}/${partition}`;
        const to = targets.get(name);
        if (to === undefined) throw new CliError(`the offsets of ${name} are unavailable; nothing was changed`);
        return { topic, partition, from: committed.get(name), to };
      });
    },
    async write(changes) {
      const offsets = changes.map(({ topic, partition, to }) => ({ topic, partition, offset: to, startOffset: to }));
      (await (type === 'share' ? admin.shareGroups : admin.groups).alterOffsets(groupId, offsets)).check();
    },
  };
}

/** `isWork` says whether the group reads a queue, if the engine knows. Throws CliError if there is no such group. */
export async function inspectGroup(
  session: Session,
  group: string,
): Promise<{ readonly inspected: GroupState; readonly isWork: boolean }> {
  const { topics, groups } = (await inspect(session, { groups: [group], offsets: () => false })).state;
  const inspected = groups.get(group);
  if (inspected === undefined)
    throw new CliError(`there is no group ${group}; a subscriber's group is named TOPIC.SERVICE`);
  return { inspected, isWork: inspected.partitions.some(({ topic }) => topics.get(topic)?.isWork === true) };
}

async function onRedis(session: Session, group: string): Promise<GroupPositions> {
  const engine = await session.engine();
  const { moveGroup } = engine.capabilities.admin;
  const { isWork, inspected } = await inspectGroup(session, group);
  if (isWork) throw new CliError(`group ${group} works on a queue; use "trunkline queues" or "trunkline dead redrive"`);
  const { memberCount, partitions } = inspected;
  const channel = partitions[0]!.topic;
  return {
    topics: [channel],
    hasMembers: memberCount !== 0,
    async changesTo(to, topics = []) {
      if (topics.some((topic) => topic !== channel)) throw new CliError(`group ${group} reads only ${channel}`);
      return (await resetOffsets(engine, channel, to)).map(({ partition, offset }) => {
        const from = partitions.find((each) => each.partition === partition)?.position;
        return { topic: channel, partition, from, to: offset };
      });
    },
    async write(changes) {
      const targets = changes.map(({ partition, to }) => ({ channel, partition, offset: to }));
      if (!(await moveGroup({ group, targets, skipsUnfinished: true }))) throw activeGroup(group);
    },
  };
}

export function activeGroup(group: string): CliError {
  const advice = `stop them, or run "${shellCommand`trunkline groups pause ${group}`}" if they are Trunkline subscribers`;
  return new CliError(`group ${group} has members and is not paused; ${advice}`);
}
