import type { Logger } from '@trunkline/kernel';
import type { Channels } from './channels.js';
import type { Connection } from './connection.js';
import type { Keys } from './keys.js';
import type { RedisSettings } from './options.js';
import type { Trimmer } from './trimmer.js';
import type { Wakes } from './wakes.js';

/** What there is between `start` and `close`, and what a subscription is made of. */
export interface RedisParts {
  readonly settings: RedisSettings;
  readonly logger: Logger;
  readonly keys: Keys;
  readonly channels: Channels;
  /** For what is published: nothing large that is read stands before it. */
  readonly writes: Connection;
  /** For all else. */
  readonly reads: Connection;
  readonly wakes: Wakes;
  readonly trimmer: Trimmer;
}

/** A partition, as it is named to people and kept in maps. */
export function nameOf(channel: string, partition: number): string {
  return `${channel}/${partition}`;
}
