import type { Logger } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, logLossesOf, type MetadataListener } from '@trunkline/broker-metadata';
import { abridged, counted } from '../../core/partition-names.js';
import type { ReplicaManager } from '../replica-manager.js';

/** Warns when this node is elected to lead a topic that syncs, and the controller has recorded a possible loss. */
export function warnOfDoubtfulLeaders(
  replicas: Pick<ReplicaManager, 'partitionById'>,
  logger: Logger,
): MetadataListener {
  return ({ changedTopics }, { configs }) => {
    const names: string[] = [];
    for (const { before, after, partitions } of changedTopics) {
      for (const index of partitions) {
        const [was, replica] = [before.partitions[index], replicas.partitionById(after.id, index)];
        if (was === undefined || replica?.isLeader !== true || replica.config.flush !== 'group-commit') continue;
        const loss = logLossesOf(configs.of(CONFIG_RESOURCE_TYPES.topic, after.name), index).at(-1);
        if (loss !== undefined && loss.leaderEpoch >= was.leaderEpoch)
          names.push(`${replica.name} from offset ${replica.epochStartOffset}`);
      }
    }
    if (names.length === 0) return;
    logger.warn(
      `committed records of ${counted(names)} may be lost (${abridged(names)}): this node now leads, ` +
        'because no running replica was known to be complete',
    );
  };
}
