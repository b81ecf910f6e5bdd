import { ApiError, type Clock } from '@trunkline/kernel';
import type { FeatureUpdate, MetadataManager, QuorumMetadataLog } from '@trunkline/broker-metadata';
import { UpdateFeatures, type UpdateFeaturesRequest } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { withTimeout } from '../../core/with-timeout.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';

interface Dependencies {
  readonly clock: Clock;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
}

/** Indexed by Kafka's upgrade type; 0 is unknown. */
const KINDS: readonly (FeatureUpdate['kind'] | undefined)[] = [
  undefined,
  'upgrade',
  'safe-downgrade',
  'unsafe-downgrade',
];
/** From this version on, the request has an upgrade type instead of `allow_downgrade`. */
const UPGRADE_TYPE_FROM = 1;
/** From this version on, there is one result for all features. */
const ONE_RESULT_FROM = 2;

/** UpdateFeatures (57), v0 to v2: changes feature levels atomically (KIP-584). `validate_only` exists from v1. */
export const updateFeatures = handler<typeof UpdateFeatures, Dependencies>({
  api: UpdateFeatures,
  handle: async ({ featureUpdates, validateOnly, timeoutMs }, { metadata, clock, quorum }, { apiVersion }) => {
    requireAtMost(featureUpdates.length, CHANGED_MAX);
    const updates = featureUpdates.map((update) => updateOf(update, apiVersion));
    const voters = quorum?.status.voters.map(({ id }) => id) ?? [];
    const work = metadata.submit((controller) => controller.updateFeatures(updates, { validateOnly, voters }));
    await withTimeout(clock, timeoutMs, work);
    const success = adminError(undefined);
    const results = apiVersion >= ONE_RESULT_FROM ? [] : updates.map(({ feature }) => ({ feature, ...success }));
    return { throttleTimeMs: 0, ...success, results };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error), results: [] }),
});

function updateOf(update: UpdateFeaturesRequest['featureUpdates'][number], apiVersion: number): FeatureUpdate {
  const { feature, maxVersionLevel, allowDowngrade, upgradeType } = update;
  const old = allowDowngrade ? 'safe-downgrade' : 'upgrade';
  const kind = apiVersion >= UPGRADE_TYPE_FROM ? KINDS[upgradeType] : old;
  if (kind === undefined)
    throw new ApiError('INVALID_REQUEST', `Feature ${feature}: unknown upgrade type ${upgradeType}`);
  return { feature, level: maxVersionLevel, kind };
}
