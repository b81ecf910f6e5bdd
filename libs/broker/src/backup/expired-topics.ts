import { nodeId, offset } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, type ConfigRecord, emptyImage, stepImage, topicConfigOf } from '@trunkline/metadata';
import type { VerifiedBackup } from './verify-backup.js';

/** The default of `log.retention.check.interval.ms`. */
const FIRST_CHECK_MS = 300_000;
/** The bus's replies and telemetry, which are meant to expire and are of no use to restarted clients. */
const TRANSIENT_TOPIC = /(\.inbox|trunkline\.(announcements|journal))$/;

/**
 * The topics with records that the restored broker's first retention check may delete. Its settings file is not known,
 * so their defaults are assumed. Queues are left out, because retention never deletes an unfinished job.
 */
export function expiredTopicsOf({ manifest, records, oldestMs }: VerifiedBackup, nowMs: number): readonly string[] {
  const { image } = stepImage(emptyImage(manifest.clusterId), records, offset(manifest.metadataEndOffset));
  const statics = { nodeId: nodeId(manifest.nodeId), values: new Map<string, string>() };
  const expired = [...oldestMs].filter(([topic, timestampMs]) => {
    if (TRANSIENT_TOPIC.test(topic)) return false;
    const { deletes, retentionMs, isQueue, keepsUnfinished } = topicConfigOf(image, statics, topic);
    if (!deletes || retentionMs < 0 || isQueue === true || keepsUnfinished === true) return false;
    return timestampMs + retentionMs < nowMs + FIRST_CHECK_MS;
  });
  return expired.map(([topic]) => topic).toSorted();
}

export function unlimitedRetention(topic: string): ConfigRecord {
  const resourceType = CONFIG_RESOURCE_TYPES.topic;
  return { kind: 'config', resourceType, resourceName: topic, name: 'retention.ms', value: '-1' };
}
