import { ApiError } from '@trunkline/kernel';
import { isJobQueue, JOB_STORE_CONFIG, type MetadataImage } from '@trunkline/metadata';
import type { Partition } from '../replica/partition.js';

const SUFFIX = '.workers';

/** Throws INCONSISTENT_GROUP_PROTOCOL for the workers' group of a queue: a member would run its jobs a second time. */
export function requireOrdinaryGroup(groupId: string, { configs }: Pick<MetadataImage, 'configs'>): void {
  if (groupId.endsWith(SUFFIX) && isJobQueue(configs, groupId.slice(0, -SUFFIX.length))) throw reserved(groupId);
}

/** Like {@link requireOrdinaryGroup}, for a fetch, which the leader would serve without asking the coordinator. */
export function requireOrdinaryReader(groupId: string, { topic, config }: Partition): void {
  if (config.isQueue === true && groupId === topic + SUFFIX) throw reserved(groupId);
}

function reserved(groupId: string): ApiError {
  const reason = `its topic has ${JOB_STORE_CONFIG}=true`;
  const remedy = 'use a Trunkline worker with the job store, or another group to only read the records';
  return new ApiError(
    'INCONSISTENT_GROUP_PROTOCOL',
    `group ${groupId} belongs to the job store, because ${reason}; ${remedy}`,
  );
}
