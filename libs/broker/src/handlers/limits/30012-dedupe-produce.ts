import { ApiError, type Clock } from '@trunkline/kernel';
import { INTERNAL_TOPICS, type MetadataManager } from '@trunkline/broker-metadata';
import { DedupeProduce, type DedupeProduceRequest, errorCode } from '@trunkline/kafka-protocol';
import type { GlobalLimits } from '../../limits/global-limits.js';
import { formerPartitions } from '../../queue-moves/former-partitions.js';
import type { Partition } from '../../replica/partition.js';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import { handler } from '../../server/handler.js';
import { requireRange } from '../../core/require-range.js';
import type { BrokerMetrics } from '../../server/metrics.js';

interface Dependencies {
  readonly clock: Clock;
  readonly metrics: BrokerMetrics;
  readonly metadata: MetadataManager;
  readonly replicas: ReplicaManager;
  readonly globalLimits: GlobalLimits;
}

const WINDOW_MS_MAX = 366 * 86_400_000;
const TIMEOUT_MS_MAX = 30_000;

/**
 * DedupeProduce (30012). The response waits until the log is committed up to its current end. That also holds for a
 * duplicate, whose original could otherwise still be lost.
 */
export const dedupeProduce = handler<typeof DedupeProduce, Dependencies>({
  api: DedupeProduce,
  overlaps: true,
  async handle(request, components) {
    const { globalLimits, clock, metrics } = components;
    const partition = validatedPartition(request, components);
    const { leaderEpoch } = partition;
    const watcher = { moved: (): void => {} };
    const { promise: timedOut, reject } = Promise.withResolvers<never>();
    const timer = clock.after(Math.min(Math.max(1, request.timeoutMs), TIMEOUT_MS_MAX), () =>
      reject(new ApiError('REQUEST_TIMED_OUT', `${partition.name} is still loading its dedupe ids or replicating`)),
    );
    try {
      const loading = globalLimits.dedupe.prepare(partition, async () =>
        partition.config.moved === undefined ? [] : await formerPartitions(partition, components),
      );
      await Promise.race([loading, timedOut]);
      const offsets = globalLimits.dedupe.append(partition, request.records, Number(request.windowMs));
      const appendedCount = offsets.filter((offset) => offset >= 0).length;
      metrics.messagesIn += appendedCount;
      const { endOffset } = partition.log;
      partition.watch(watcher);
      for (partition.mustLead(leaderEpoch); partition.highWatermark < endOffset; partition.mustLead(leaderEpoch)) {
        await Promise.race([new Promise<void>((resolve) => (watcher.moved = resolve)), timedOut]);
      }
      return {
        errorCode: 0,
        errorMessage: null,
        appendedCount,
        offsets: partition.config.isQueue === true ? offsets : [],
      };
    } finally {
      timer.cancel();
      partition.unwatch(watcher);
    }
  },
  failed: (_request, { code, detail }) => ({ errorCode: errorCode(code), errorMessage: detail, appendedCount: 0 }),
});

function validatedPartition(request: DedupeProduceRequest, { replicas }: Dependencies): Partition {
  const { topic, records } = request;
  const windowMs = Number(request.windowMs);
  requireRange('windowMs', windowMs, 1, WINDOW_MS_MAX);
  for (const { id, timestampMs } of records) {
    requireRange('the length of an id', id.length, 1, 64);
    requireRange('timestampMs', Number(timestampMs), 0, Number.MAX_SAFE_INTEGER);
  }
  if (INTERNAL_TOPICS.has(topic))
    throw new ApiError('INVALID_TOPIC_EXCEPTION', `cannot produce to the internal topic ${topic}`);
  const partition = replicas.find(topic, request.partition);
  if (typeof partition === 'string')
    throw new ApiError(partition, `partition ${request.partition} of "${topic}" is not on this broker`);
  partition.mustLead();
  const { deletes, retentionMs } = partition.config;
  if (deletes && retentionMs >= 0 && windowMs > retentionMs) {
    const why = `dedupeMs (${windowMs}) exceeds retention.ms of ${topic} (${retentionMs}), and the ids are stored with the jobs`;
    throw new ApiError('POLICY_VIOLATION', `${why}; raise the retention or lower dedupeMs`);
  }
  return partition;
}
