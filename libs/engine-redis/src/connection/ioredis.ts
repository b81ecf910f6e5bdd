import { createRequire } from 'node:module';
import { explainMissingPeer } from '@trunkline/kernel';

type IoRedis = typeof import('ioredis');

/** Loads ioredis on first use, so that an app that chooses its engine by configuration needs it only for Redis. */
export function ioredis(): IoRedis {
  try {
    return createRequire(import.meta.url)('ioredis') as IoRedis;
  } catch (reason) {
    throw explainMissingPeer('ioredis', 'The Redis engine', reason);
  }
}
