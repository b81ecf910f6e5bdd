import { ApiError } from '@trunkline/kernel';
import type { StaticBrokerConfig } from '../config/effective.js';
import { brokerNumber } from '../config/topic-config.js';
import type { ConfigRecord } from '../records.js';
import { configBytes, type Configs } from './configs.js';

const MIN_LIMIT_BYTES = 32 * 1024 * 1024;
/** The limit grows with max.partitions, because a larger cluster has more topics with configs. */
const LIMIT_BYTES_PER_PARTITION = 1024;

/**
 * Limits the total size of dynamic configs during one decision. Every node keeps them all in memory, so without a limit
 * clients could store more than a node can load. Replay is not limited, and a change that frees space is always allowed.
 */
export class ConfigBudget {
  readonly #limitBytes: number;
  #usedBytes: number;

  constructor(
    private readonly configs: Configs,
    statics: StaticBrokerConfig,
  ) {
    const maxPartitions = brokerNumber(configs, statics, 'max.partitions');
    this.#limitBytes = Math.max(MIN_LIMIT_BYTES, maxPartitions * LIMIT_BYTES_PER_PARTITION);
    this.#usedBytes = configs.totalBytes;
  }

  /** Accounts for the records of one resource. Throws POLICY_VIOLATION if they would grow the total beyond the limit. */
  reserve(records: readonly ConfigRecord[]): void {
    let growth = 0;
    for (const { resourceType, resourceName, name, value } of records) {
      growth += configBytes(name, value) - configBytes(name, this.configs.of(resourceType, resourceName).get(name));
    }
    if (growth > 0 && this.#usedBytes + growth > this.#limitBytes) {
      throw new ApiError(
        'POLICY_VIOLATION',
        `The cluster's dynamic configs would exceed ${this.#limitBytes} bytes; delete unused configs or topics`,
      );
    }
    this.#usedBytes += growth;
  }
}
