import { epoch, offset } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';
import { DESCRIBED_EPOCHS_MAX, type ReplicaLog } from '@trunkline/broker-metadata';
import { DescribeReplicaLogs, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { LogDirectories } from '../../directories/log-directories.js';
import { SURVEYED_PARTITIONS_MAX } from '../../node/replica-log-survey.js';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import type { UnsyncedTopics } from '../../replica/unsynced-topics.js';
import { handler } from '../../server/handler.js';
import { requireAtMost } from '../admin/request-size.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly unsyncedTopics?: UnsyncedTopics | undefined;
  readonly directories: LogDirectories;
  readonly replicas: ReplicaManager;
}

/** DescribeReplicaLogs (30051), Trunkline's extension: returns where this broker's logs end. It reads no disk. */
export const describeReplicaLogs = handler<typeof DescribeReplicaLogs, Dependencies>({
  api: DescribeReplicaLogs,
  between: 'nodes',
  handle: ({ partitions }, { replicas, directories, config, unsyncedTopics }) => {
    requireAtMost(partitions.length, SURVEYED_PARTITIONS_MAX);
    const logs = partitions.flatMap(({ topicId, partition }) => {
      const replica = replicas.partitionById(topicId, partition);
      if (replica === undefined || replica.ended !== undefined) return [];
      const { log, leaderEpoch, highWatermark } = replica;
      const { startOffset, endOffset } = log;
      // Changing the mode after a crash does not bring back what the crash has lost.
      const hasSynced = replica.config.flush === 'group-commit' && unsyncedTopics?.has(topicId) !== true;
      const isDurable = hasSynced && log.isDamaged !== true;
      const identity = { topic: replica.topic, topicId, partition };
      const hasCrashed = directories.logsOf(identity)?.wasRecovered(identity) === true;
      const epochs = latestEpochs(log);
      return [
        { topicId, partition, leaderEpoch, startOffset, endOffset, highWatermark, epochs, isDurable, hasCrashed },
      ];
    });
    const brokerEpoch = replicas.image?.brokers.get(config.nodeId)?.epoch ?? -1n;
    return { errorCode: 0, brokerEpoch, logs };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code), logs: [] }),
});

function latestEpochs(log: Log): ReplicaLog['epochs'] {
  const epochs: ReplicaLog['epochs'][number][] = [];
  for (let end = log.endOffset; end > log.startOffset && epochs.length < DESCRIBED_EPOCHS_MAX;) {
    const last = log.epochForOffset(offset(end - 1));
    if (last === undefined) break;
    epochs.push({ epoch: last, endOffset: end });
    end = last === 0 ? log.startOffset : (log.endOffsetForEpoch(epoch(last - 1))?.endOffset ?? log.startOffset);
  }
  return epochs;
}
