import { KafkaError } from '../error.js';
import { type FetcherOptions, type FetcherSettings, fetcherSettings } from './fetcher-options.js';

/** Options of a consumer, in addition to {@link FetcherOptions}. Kafka's names are in brackets. */
export interface ConsumerOptions extends FetcherOptions {
  /** [max.poll.records] The most records that one `poll` returns. Default: 500. */
  readonly maxPollRecords?: number;
  /**
   * [enable.auto.commit, auto.commit.interval.ms] How often a consumer in a group commits processed records; 0 disables
   * auto-commit. A record counts as processed when the next record or `poll` is requested. Default: 5,000 ms.
   */
  readonly autoCommitIntervalMs?: number;
}

export interface ConsumerSettings {
  readonly fetcher: FetcherSettings;
  readonly maxPollRecords: number;
  readonly autoCommitIntervalMs: number;
}

export const CONSUMER_DEFAULTS = Object.freeze({ maxPollRecords: 500, autoCommitIntervalMs: 5_000 });

/** Applies the defaults. Throws MISUSE with the option, its value and the allowed values. */
export function consumerSettings(options: ConsumerOptions = {}): ConsumerSettings {
  const { maxPollRecords, autoCommitIntervalMs, ...fetching } = options;
  return Object.freeze({
    fetcher: fetcherSettings(fetching),
    maxPollRecords: requireInteger('maxPollRecords', maxPollRecords ?? CONSUMER_DEFAULTS.maxPollRecords, 1, 1_000_000),
    autoCommitIntervalMs: requireInteger(
      'autoCommitIntervalMs',
      autoCommitIntervalMs ?? CONSUMER_DEFAULTS.autoCommitIntervalMs,
      0,
      86_400_000,
    ),
  });
}

function requireInteger(option: string, value: number, lowest: number, highest: number): number {
  if (Number.isInteger(value) && value >= lowest && value <= highest) return value;
  const advice = `use an integer from ${lowest} to ${highest}`;
  throw new KafkaError('MISUSE', `invalid ${option}: ${String(value)}`, { about: 'consumer', advice });
}
