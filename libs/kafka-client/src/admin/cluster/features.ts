import { ApiVersions, UpdateFeatures } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { ChangeOptions } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { FEATURE, lookup } from '../core/keys.js';
import { noValue, toOptionalInteger } from '../core/numbers.js';
import type { Outcomes } from '../core/outcome.js';
import { execute, executeOne } from '../core/execute.js';
import { toAnyBroker, toController } from '../core/routes.js';
import { enumTable } from '../core/enum-table.js';

export interface LevelRange {
  readonly min: number;
  readonly max: number;
}

/** The cluster's features by name, such as `transaction.version` and `group.version`. */
export interface FeatureDescription {
  /** The levels in effect across the cluster. */
  readonly finalized: ReadonlyMap<string, LevelRange>;
  /** The epoch of `finalized`; undefined if not reported. */
  readonly finalizedEpoch: number | undefined;
  /** The levels that the responding broker supports. */
  readonly supported: ReadonlyMap<string, LevelRange>;
}

const UPGRADES = enumTable('the update kind', { upgrade: 1, safe_downgrade: 2, unsafe_downgrade: 3 });

export interface FeatureUpdate {
  readonly feature: string;
  /** The new level. 0 disables the feature, which counts as a downgrade. */
  readonly level: number;
  /** `unsafe_downgrade` allows a downgrade that loses metadata. Default: `upgrade`. */
  readonly kind?: (typeof UPGRADES.all)[number];
}

/** ApiVersions requires a valid software name and version, which brokers may display. */
const SOFTWARE = { clientSoftwareName: 'trunkline', clientSoftwareVersion: 'admin' };
const WITH_FEATURES = 3;

export function describeFeatures(call: AdminCall): Promise<FeatureDescription> {
  return executeOne(call, 'features', toAnyBroker, async (target) => {
    const { body } = await call.request(target, ApiVersions, SOFTWARE, { versionMin: WITH_FEATURES });
    KafkaError.check(body.errorCode, 'features');
    return {
      finalized: new Map(
        body.finalizedFeatures.map(({ name, minVersionLevel, maxVersionLevel }) => [
          name,
          { min: minVersionLevel, max: maxVersionLevel },
        ]),
      ),
      finalizedEpoch: toOptionalInteger(body.finalizedFeaturesEpoch, 'the finalized features epoch'),
      supported: new Map(
        body.supportedFeatures.map(({ name, minVersion, maxVersion }) => [name, { min: minVersion, max: maxVersion }]),
      ),
    };
  });
}

const WITH_UPGRADE_TYPE = 1;

/** Updates are atomic. From version 2 on, the response has a single result for all features. */
export function updateFeatures(
  call: AdminCall,
  updates: readonly FeatureUpdate[],
  options: ChangeOptions,
): Promise<Outcomes<string, void>> {
  const { validateOnly = false } = options;
  const updateOf = lookup(FEATURE_OF, updates, (update) => update);
  const needsUpgradeType = validateOnly || updates.some(({ kind }) => kind === 'unsafe_downgrade');
  return execute<string, void>(call, {
    kind: FEATURE,
    keys: updates.map(({ feature }) => feature),
    route: toController(call),
    request: async ({ target, keys }, tracker) => {
      const { version, body } = await call.request(
        target,
        UpdateFeatures,
        (negotiated) => ({
          timeoutMs: call.requestTimeoutMs,
          featureUpdates: keys.map((feature) => {
            const { level, kind = 'upgrade' } = updateOf({ feature });
            const how =
              negotiated < WITH_UPGRADE_TYPE
                ? { allowDowngrade: kind !== 'upgrade' }
                : { upgradeType: UPGRADES.codeOf(kind) };
            return { feature, maxVersionLevel: level, ...how };
          }),
          ...(negotiated >= WITH_UPGRADE_TYPE && { validateOnly }),
        }),
        { versionMin: needsUpgradeType ? WITH_UPGRADE_TYPE : 0 },
      );
      const rejection = KafkaError.ofCode(
        body.errorCode,
        keys.map((feature) => FEATURE.text(feature)).join(', '),
        body.errorMessage,
      );
      for (const feature of keys) {
        const reported = body.results.find((result) => result.feature === feature);
        if (reported !== undefined && version < 2)
          tracker.complete(feature, reported.errorCode, reported.errorMessage, noValue);
        else if (rejection !== undefined) tracker.reject(feature, rejection);
        else tracker.complete(feature, 0, null, noValue);
      }
    },
  });
}

const FEATURE_OF = {
  id: ({ feature }: { readonly feature: string }) => feature,
  text: ({ feature }: { readonly feature: string }) => FEATURE.text(feature),
};
