import type { SharePartitionConfig } from '@trunkline/broker-coordinator';
import { ApiError } from '@trunkline/kernel';
import { type MetadataImage, durationMsOf, featureLevel } from '@trunkline/broker-metadata';

/** The configs of a share group that apply on partition leaders. */
export interface ShareGroupSettings extends SharePartitionConfig {
  /** share.auto.offset.reset: where a partition without state starts. A number is milliseconds before now. */
  readonly offsetReset: 'earliest' | 'latest' | number;
  /** share.isolation.level */
  readonly readCommitted: boolean;
  /** share.renew.acknowledge.enable */
  readonly allowsRenewal: boolean;
}

const BY_DURATION = 'by_duration:';

/** @param read Returns the group's effective value of a config. */
export function shareGroupSettingsOf(read: (name: string) => string): ShareGroupSettings {
  const reset = read('share.auto.offset.reset');
  const agoMs = reset.startsWith(BY_DURATION) ? durationMsOf(reset.slice(BY_DURATION.length)) : undefined;
  return {
    lockDurationMs: Number(read('share.record.lock.duration.ms')),
    deliveryCountLimit: Number(read('share.delivery.count.limit')),
    recordLocksMax: Number(read('share.partition.max.record.locks')),
    // A stored duration may be invalid. One that cannot be parsed must not skip records.
    offsetReset: reset === 'latest' ? reset : (agoMs ?? 'earliest'),
    readCommitted: read('share.isolation.level') === 'read_committed',
    allowsRenewal: read('share.renew.acknowledge.enable').trim().toLowerCase() === 'true',
  };
}

/** Throws ApiError UNSUPPORTED_VERSION unless the cluster has share groups enabled. */
export function requireShareGroups(image: MetadataImage): void {
  if (featureLevel(image, 'share.version') > 0) return;
  throw new ApiError('UNSUPPORTED_VERSION', 'share groups are disabled, because the feature share.version is 0');
}
