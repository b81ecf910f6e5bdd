import { type Deliver, type Subscription, type SubscriptionOptions, TrunklineError } from '@trunkline/bus/engine';
import {
  type Admin,
  type Cluster,
  JOB_STORE_CONFIG,
  KafkaError,
  type TopicImage,
  canReadShareProgress,
} from '@trunkline/kafka-client';
import { existingTopic } from '../channels.js';
import { asTrunklineError } from '../errors.js';
import { warnAboutExpiredOffsets } from '../expired-offsets.js';
import type { KafkaSettings } from '../options.js';
import type { Publisher } from '../publisher.js';
import { READY_TIMEOUT_MS } from '../readiness.js';
import { KafkaSubscription, type SharedState, partitionsOf } from '../subscription.js';
import { convertForWorker } from './conversion.js';
import { findShareGroup, groupTypeOf } from './group-type.js';
import { LeaseSubscription } from './lease-subscription.js';
import { canUseShareGroups, prepareShareGroup } from './share-groups/setup.js';

export interface GroupDependencies {
  readonly cluster: Cluster;
  readonly admin: Admin;
  readonly publisher: Publisher;
  readonly settings: KafkaSettings;
  readonly shared: SharedState;
}

/** Another worker may create the group with the other type between the lookup and the join. */
const JOIN_ATTEMPTS = 3;

export function wantsLeases({
  mode,
  order,
  transactional,
}: Pick<SubscriptionOptions, 'mode' | 'order' | 'transactional'>): boolean {
  return 'leases' in mode && order !== 'partition' && transactional !== true;
}

/** Joins a share group if leases are requested and both the cluster and the group allow it, or else owns partitions. */
export async function openGroup(
  deps: GroupDependencies,
  group: string,
  options: SubscriptionOptions,
  deliver: Deliver,
): Promise<Subscription> {
  const { cluster, admin, settings, shared } = deps;
  // Looks up the coordinator early, in parallel with the topics. The member reuses the result, and reports any failure.
  cluster.coordinator('group', group).catch(() => {});
  for (let attempt = 1; ; attempt++) {
    try {
      const leased = wantsLeases(options) ? await openLeases(deps, group, options, deliver) : undefined;
      return leased ?? (await KafkaSubscription.open(cluster, settings, options, deliver, shared, deps.publisher));
    } catch (reason) {
      const error = asTrunklineError(reason);
      const isOtherType =
        error.cause instanceof KafkaError && error.cause.is('INCONSISTENT_GROUP_PROTOCOL', 'GROUP_ID_NOT_FOUND');
      if (!isOtherType || error.detail.includes(JOB_STORE_CONFIG)) throw error;
      if (wantsLeases(options) && attempt < JOIN_ATTEMPTS) continue;
      const share = await findShareGroup(cluster, admin, group, READY_TIMEOUT_MS).catch(() => undefined);
      throw share === undefined ? error : needsPartitions(group, options, error);
    }
  }
}

/** Resolves with undefined if the group must own partitions. */
async function openLeases(
  { cluster, admin, publisher, settings, shared }: GroupDependencies,
  group: string,
  options: SubscriptionOptions,
  deliver: Deliver,
): Promise<Subscription | undefined> {
  const [canShare, canConvert] = await Promise.all([
    canUseShareGroups(cluster, options),
    canReadShareProgress(cluster),
  ]);
  if (!canShare && !canConvert) return undefined;
  const type = await groupTypeOf(cluster, admin, group, READY_TIMEOUT_MS);
  const worker = { ...options, canShare };
  if (type === 'share' && canConvert && (await convertForWorker(cluster, admin, group, worker))) return undefined;
  if (type === 'classic' || !canShare) return undefined;
  const topics = await currentTopics(cluster, options.channels);
  const partitions = partitionsOf(topics, undefined);
  const limits = await prepareShareGroup(cluster, admin, { group, isNew: type === undefined, options, partitions });
  if (limits === undefined) return undefined;
  if (type === undefined && options.from === 'earliest') {
    for (const { topic, partition } of partitions) options.noPosition?.(topic, partition);
    if (!shared.deletesFinished(options.channels[0]!))
      void warnAboutExpiredOffsets(cluster, group, partitions, READY_TIMEOUT_MS);
  }
  return await LeaseSubscription.open({
    cluster,
    settings,
    publisher,
    group,
    options,
    limits,
    topics,
    deliver,
    shared,
  });
}

async function currentTopics(cluster: Cluster, channels: readonly string[]): Promise<readonly TopicImage[]> {
  await cluster.refresh(channels, true);
  return await Promise.all(channels.map((channel) => existingTopic(cluster, channel)));
}

function needsPartitions(group: string, { channels }: SubscriptionOptions, cause: Error): TrunklineError {
  const detail =
    `group ${group} leases its jobs, but this worker must own partitions, because of its options or its brokers; ` +
    `stop the other workers, upgrade the brokers and run "trunkline queues migrate ${channels[0]} --to partitions", ` +
    'or on Apache Kafka let the queue run empty and use a new one';
  return new TrunklineError('ENGINE_REFUSED', detail, { cause });
}
