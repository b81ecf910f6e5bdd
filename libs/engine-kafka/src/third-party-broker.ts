import type { EngineCapabilities } from '@trunkline/bus/engine';
import type { Admin } from '@trunkline/client';
import { asTrunklineError } from './errors.js';
import type { KafkaSettings } from './options.js';

const RETENTION = 'retention.ms';

/** Describes brokers that have none of Trunkline's extensions. */
export function thirdPartyBroker(
  admin: Admin,
  settings: KafkaSettings,
): NonNullable<EngineCapabilities['thirdPartyBroker']> {
  return {
    sessionMs: settings.thirdPartySessionMs ?? settings.sessionTimeoutMs,
    async retentionMs(name: string): Promise<number> {
      const topic = { type: 'topic', name } as const;
      try {
        const configs = (await admin.configs.describe([topic], { names: [RETENTION] })).value(topic);
        const retentionMs = Number(configs.get(RETENTION)?.value ?? -1);
        return retentionMs < 0 ? Infinity : retentionMs;
      } catch (reason) {
        throw asTrunklineError(reason);
      }
    },
  };
}
