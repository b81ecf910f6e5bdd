import { type Decoded, type OffsetRanges, ReadShareProgress, unpackRanges } from '@trunkline/kafka-protocol';
import type { Cluster, Target } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import { supportsExtension } from '../supports-extension.js';
import { type TopicPartition, nameOfPartition } from '../topic-partition.js';

/** What a share group has stored for a partition. `startOffset` is -1 if it has no position. */
export interface ShareProgress extends Pick<Decoded<(typeof ReadShareProgress)['response']>, 'hasJournal' | 'details'> {
  readonly startOffset: number;
  readonly finished: OffsetRanges;
}

/** Whether every broker serves {@link readShareProgress}. */
export function canReadShareProgress(cluster: Cluster): Promise<boolean> {
  return supportsExtension(cluster, ReadShareProgress);
}

/** Reads the state of a share partition on Trunkline's broker. Rejects with a retriable error while its coordinator moves. */
export async function readShareProgress(
  cluster: Cluster,
  groupId: string,
  { topic, partition }: TopicPartition,
): Promise<ShareProgress> {
  const send = async (target: Target): Promise<Decoded<(typeof ReadShareProgress)['response']>> =>
    (await cluster.request(target, ReadShareProgress, { groupId, topic, partition })).body;
  let body = await send({ kind: 'anyone' });
  if (body.coordinatorId >= 0) body = await send({ kind: 'node', nodeId: body.coordinatorId });
  const about = `the state of share group ${groupId} for ${nameOfPartition({ topic, partition })}`;
  const error = KafkaError.ofCode(body.errorCode, about, body.errorMessage);
  if (error !== undefined) throw error;
  if (body.coordinatorId >= 0) throw new KafkaError('NOT_COORDINATOR', about);
  return { ...body, startOffset: Number(body.startOffset), finished: unpackRanges(body.finished) };
}
