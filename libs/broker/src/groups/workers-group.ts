import { ApiError, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import { isJobQueue, JOB_STORE_CONFIG, type MetadataImage } from '@trunkline/broker-metadata';
import type { Partition } from '../replica/partition.js';

type Image = Pick<MetadataImage, 'configs'>;

/** The queue of the job store whose workers' group this is. The group may read other topics, but not that one. */
export function queueOfGroup(groupId: string, { configs }: Image): string | undefined {
  const topic = queueOfWorkers(groupId);
  return topic !== undefined && isJobQueue(configs, topic) ? topic : undefined;
}

/**
 * Throws INCONSISTENT_GROUP_PROTOCOL if a member of a queue's workers' group subscribes to that queue, whose jobs it
 * would run a second time. A subscription that is undefined may include any topic.
 */
export function requireOrdinaryMember(
  groupId: string,
  image: Image,
  topicsOf: () => readonly string[] | undefined,
): void {
  const queue = queueOfGroup(groupId, image);
  if (queue !== undefined && topicsOf()?.includes(queue) !== false) throw reserved(groupId);
}

/** Like {@link requireOrdinaryMember}, for a fetch, which the leader would serve without asking the coordinator. */
export function requireOrdinaryReader(groupId: string, partition: Partition): void {
  const error = readerError(groupId, partition);
  if (error !== undefined) throw error;
}

/** The error of {@link requireOrdinaryReader}, if there is one. */
export function readerError(groupId: string, { topic, config }: Partition): ApiError | undefined {
  return config.isQueue === true && groupId === workersGroup(topic) ? reserved(groupId) : undefined;
}

/** Throws UNKNOWN_MEMBER_ID if a member that joined before a topic became a queue still reads it, or commits for it. */
export function fenceQueueReader(groupId: string, image: Image, topicsOf: () => readonly string[]): void {
  const queue = queueOfGroup(groupId, image);
  if (queue === undefined || !topicsOf().includes(queue)) return;
  throw new ApiError('UNKNOWN_MEMBER_ID', reserved(groupId).detail);
}

function reserved(groupId: string): ApiError {
  const reason = `its topic has ${JOB_STORE_CONFIG}=true`;
  const remedy = 'use a Trunkline worker with the job store, or another group to only read the records';
  return new ApiError(
    'INCONSISTENT_GROUP_PROTOCOL',
    `group ${groupId} belongs to the job store, because ${reason}; ${remedy}`,
  );
}
