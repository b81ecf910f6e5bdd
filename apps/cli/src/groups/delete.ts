import { readHistory, sharedChannels } from '@trunkline/bus/engine';
import { retirePatternGroups } from '@trunkline/bus/internal';
import { KafkaError } from '@trunkline/kafka-client';
import { asError, fromUtf8, utf8, shellCommand } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { failIfUnknown } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { countDeadLetters } from '../dead/counts.js';
import { requireOwnOffsets } from './stored-groups.js';

export async function remove(session: Session, groupIds: readonly string[]): Promise<void> {
  const redis = await session.redis();
  for (const groupId of groupIds) await requireOwnOffsets(session, groupId);
  await session.confirm(`delete ${groupIds.join(', ')} and all committed offsets`);
  const deleteOne = async (groupId: string): Promise<unknown> =>
    redis === undefined ? (await (await session.admin()).groups.delete([groupId])).check() : redis.deleteGroup(groupId);
  const unique = [...new Set(groupIds)];
  const results = await Promise.allSettled(unique.map(deleteOne));
  const deleted = unique.filter((_, at) => results[at]!.status === 'fulfilled');
  // A user who may delete a group may lack the rights for its dead letters and checkpoints, so these steps only warn.
  const warn =
    (failure: string) =>
    (reason: unknown): undefined =>
      void session.print.note(`warning: ${failure}: ${asError(reason).message}`);
  await noteDeadLetters(session, deleted).catch(warn('cannot count the dead letters'));
  // A group whose offsets have expired consists only of its checkpoints.
  const absent = unique.filter((_, at) => isAbsent(results[at]!));
  const cleared = await deleteCheckpoints(session, absent).catch(
    warn('a group that returns may resume at its checkpoints'),
  );
  await retirePatternGroups({ engine: await session.engine(), clock: nodeClock }, [
    ...deleted,
    ...(cleared ?? []),
  ]).catch(warn("a pattern that returns may run its topics' history"));
  for (const [at, result] of results.entries())
    if (result.status === 'rejected' && cleared?.includes(unique[at]!) !== true) throw result.reason;
  session.print.result({ deleted: groupIds }, () => `deleted: ${groupIds.join(', ')}`);
}

function isAbsent(deletion: PromiseSettledResult<unknown>): boolean {
  if (deletion.status === 'fulfilled') return true;
  return deletion.reason instanceof KafkaError && deletion.reason.is('GROUP_ID_NOT_FOUND');
}

async function noteDeadLetters(session: Session, groupIds: readonly string[]): Promise<void> {
  const { counts, errors } = await countDeadLetters(session, groupIds);
  for (const { group, letters, redriven } of counts) {
    if (letters === redriven) continue;
    const advice = `list them with "${shellCommand`trunkline dead show ${group}`}", and discard each with "${shellCommand`trunkline dead discard ${group} OFFSET`}", or all in the console`;
    session.print.note(`the open dead letters of ${group} are kept (${letters - redriven}); ${advice}`);
  }
  failIfUnknown([...errors.values()]);
}

/**
 * Resolves with the groups that had checkpoints. A group that returns would otherwise resume at them, report a lost
 * position, or run skipped events.
 */
async function deleteCheckpoints(session: Session, groupIds: readonly string[]): Promise<readonly string[]> {
  if (groupIds.length === 0) return [];
  const engine = await session.engine();
  const topics = (await engine.capabilities.listChannels({ isExact: true })).map(({ channel }) => channel);
  const cleared: string[] = [];
  for (const channel of topics.filter((name) => name.endsWith(sharedChannels().checkpoints.channel))) {
    const keys = new Set<string>();
    for await (const { key, value } of readHistory({ engine, clock: nodeClock }, channel, {}, session.signal)) {
      if (key === null) continue;
      if (value === null) keys.delete(fromUtf8(key));
      else keys.add(fromUtf8(key));
    }
    for (const group of groupIds) {
      const own = [...keys].filter((key) => key.startsWith(`${group}/`));
      if (own.length === 0) continue;
      await engine.publish(own.map((key) => ({ channel, key: utf8(key), value: null, headers: new Map() })));
      cleared.push(group);
    }
  }
  return cleared;
}
