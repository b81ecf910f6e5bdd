import type { ConfigMap } from '../image/image.js';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord } from '../records.js';

/** Followed by a partition's index, it names a topic config that clients can neither see nor change. */
export const LOG_LOSSES_PREFIX = 'trunkline.log.losses.';
const LOSSES_MAX = 16;

/** An unclean election or a rebuilt quorum, after which a partition may give the offsets of lost records to new ones. */
export interface LogLoss {
  /** The last leader epoch before it. The end of that epoch in the current log is where the loss starts. */
  readonly leaderEpoch: number;
  readonly timeMs: number;
}

/** The latest losses of a partition, oldest first. They are stored as `epoch:time,epoch:time`. */
export function logLossesOf(topicConfigs: ConfigMap, partition: number): LogLoss[] {
  const entries = topicConfigs.get(`${LOG_LOSSES_PREFIX}${partition}`)?.split(',') ?? [];
  return entries.map((entry) => {
    const [leaderEpoch, timeMs] = entry.split(':');
    return { leaderEpoch: Number(leaderEpoch), timeMs: Number(timeMs) };
  });
}

/** The record that adds a loss to those of a partition. */
export function logLossRecord(topic: string, topicConfigs: ConfigMap, partition: number, loss: LogLoss): ConfigRecord {
  const losses = [...logLossesOf(topicConfigs, partition), loss].slice(-LOSSES_MAX);
  return {
    kind: 'config',
    resourceType: CONFIG_RESOURCE_TYPES.topic,
    resourceName: topic,
    name: `${LOG_LOSSES_PREFIX}${partition}`,
    value: losses.map(({ leaderEpoch, timeMs }) => `${leaderEpoch}:${timeMs}`).join(','),
  };
}
