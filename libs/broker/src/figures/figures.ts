import { topicConfigText } from '@trunkline/metadata';
import type { Parts } from '../parts.js';
import { type PartitionFigures, partitionFigures } from './partition-figures.js';

/** How the metadata quorum is, as this node sees it. */
export interface QuorumFigures {
  /** -1: not known. */
  readonly leaderId: number;
  readonly epoch: number;
  readonly highWatermark: number;
  readonly logEndOffset: number;
  /** Records that each voter lacks, by its id; only the leader knows them. */
  readonly lagOfVoters: ReadonlyMap<number, number>;
}

/** How a node and its cluster are now. Counters are in BrokerMetrics. */
export interface Figures {
  readonly partitions: PartitionFigures;
  /** Replicas of this node whose log cannot be used. */
  readonly offlineReplicas: number;
  /** Replicas of this node in which a read has found damaged records. */
  readonly damagedReplicas: number;
  /** Records by which the furthest behind of this node's followers lacks what its leader has committed. */
  readonly followerLagMax: number;
  readonly isActiveController: boolean;
  readonly activeBrokers: number;
  readonly fencedBrokers: number;
  /** Everything below it has been taken in of the metadata. */
  readonly metadataOffset: number;
  readonly quorum: QuorumFigures;
}

/** Looks at everything there is: for a scrape, not for a request. */
export function figuresOf(parts: Parts): Figures {
  const { metadata, config } = parts;
  const { image } = metadata;
  const minIsrOf = (topic: string): number =>
    Number(topicConfigText(image.configs, config.statics, topic, 'min.insync.replicas') ?? 1);
  const brokers = [...image.brokers.values()];
  const fencedBrokers = brokers.filter(({ fenced }) => fenced).length;
  return {
    partitions: partitionFigures(image.topics, config.nodeId, minIsrOf),
    ...replicaFigures(parts),
    isActiveController: metadata.role.isActive,
    activeBrokers: brokers.length - fencedBrokers,
    fencedBrokers,
    metadataOffset: image.endOffset,
    quorum: quorumFigures(parts),
  };
}

function replicaFigures({
  replicas,
  metadata,
}: Parts): Pick<Figures, 'offlineReplicas' | 'damagedReplicas' | 'followerLagMax'> {
  let [offlineReplicas, followerLagMax] = [0, 0];
  for (const { name, partitions } of metadata.image.topics) {
    for (const { index } of partitions) {
      const found = replicas.find(name, index);
      const error = typeof found === 'string' ? found : found.ended?.code;
      if (error === 'KAFKA_STORAGE_ERROR') offlineReplicas += 1;
      else if (typeof found !== 'string') followerLagMax = Math.max(followerLagMax, found.follower?.lag ?? 0);
    }
  }
  const damagedReplicas = [...replicas.partitions()].filter(({ log }) => log.isDamaged === true).length;
  return { offlineReplicas, damagedReplicas, followerLagMax };
}

/** A cluster of one has no quorum, and tells of its log. */
function quorumFigures({ quorum, metadata, config }: Parts): QuorumFigures {
  if (quorum === undefined) {
    const { endOffset } = metadata.image;
    const { epoch } = metadata.role;
    const lagOfVoters = new Map([[config.nodeId, 0]]);
    return { leaderId: config.nodeId, epoch, highWatermark: endOffset, logEndOffset: endOffset, lagOfVoters };
  }
  const { leaderId = -1, epoch, highWatermark, logEndOffset, voterProgress } = quorum.status;
  const lagOf = (end: number | undefined): number => Math.max(0, logEndOffset - (end ?? 0));
  const lagOfVoters = new Map(voterProgress.map((voter) => [voter.id, lagOf(voter.logEndOffset)]));
  return { leaderId, epoch, highWatermark, logEndOffset, lagOfVoters };
}
