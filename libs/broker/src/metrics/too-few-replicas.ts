import type { Logger } from '@trunkline/kernel';
import {
  CLUSTER_REPLICAS,
  INTERNAL_TOPICS,
  type MetadataImage,
  type MetadataListener,
} from '@trunkline/broker-metadata';

/** The names of the topics that have fewer replicas than their cluster could give them. */
export interface TooFewReplicas {
  /** Internal topics with fewer replicas than the default of a cluster of this size. */
  readonly internal: readonly string[];
  /** Other topics with a partition on a single disk. */
  readonly unreplicated: readonly string[];
}

const TOPICS_SHOWN_MAX = 5;

/** Visits every partition. */
export function topicsWithTooFewReplicas({ brokers, topics }: MetadataImage): TooFewReplicas {
  const found = { internal: [] as string[], unreplicated: [] as string[] };
  for (const { name, partitions } of brokers.size > 1 ? topics : []) {
    const isInternal = INTERNAL_TOPICS.has(name);
    const wanted = isInternal ? Math.min(CLUSTER_REPLICAS, brokers.size) : 2;
    if (partitions.some(({ replicas }) => replicas.length < wanted))
      (isInternal ? found.internal : found.unreplicated).push(name);
  }
  return found;
}

/** Checks at the start, when brokers change and when an internal topic is created. Logs a finding only if it is new. */
export function warnOfTooFewReplicas(logger: Logger): MetadataListener {
  let logged: readonly string[] = [];
  return ({ changedBrokers, createdTopics }, image) => {
    if (changedBrokers.length === 0 && !createdTopics.some(({ name }) => INTERNAL_TOPICS.has(name))) return;
    const warnings = warningsOf(topicsWithTooFewReplicas(image), Math.min(CLUSTER_REPLICAS, image.brokers.size));
    for (const warning of warnings) if (!logged.includes(warning)) logger.warn(warning);
    logged = warnings;
  };
}

function warningsOf({ internal, unreplicated }: TooFewReplicas, factor: number): readonly string[] {
  const warnings: string[] = [];
  if (internal.length > 0) {
    warnings.push(
      `internal topics have fewer than ${factor} replicas, so a lost disk can lose offsets, transactions or leases: ${internal.join(', ')}; run "trunkline cluster balance", and unset offsets.topic.replication.factor if it is lower`,
    );
  }
  if (unreplicated.length > 0) {
    const more = unreplicated.length > TOPICS_SHOWN_MAX ? ` and ${unreplicated.length - TOPICS_SHOWN_MAX} more` : '';
    warnings.push(
      `topics have one replica, so a lost disk loses their records: ${unreplicated.slice(0, TOPICS_SHOWN_MAX).join(', ')}${more}; run "trunkline cluster balance --replication-factor ${factor}"`,
    );
  }
  return warnings;
}
