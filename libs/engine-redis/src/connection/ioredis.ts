import { createRequire } from 'node:module';
import { explainMissingPeer } from '@trunkline/kernel';

type IoRedis = typeof import('ioredis');

/** Loads ioredis on first use, so that an app that chooses its engine by configuration needs it only for Redis. */
export function ioredis(): IoRedis {
  try {
    const loaded = createRequire(import.meta.url)('ioredis') as IoRedis;
    restoreFastStringMethods();
    return loaded;
  } catch (reason) {
    throw explainMissingPeer('ioredis', 'The Redis engine', reason);
  }
}

/**
 * ioredis 6 declares a subclass of `String`. V8 then keeps `String.prototype` in dictionary mode, and stops inlining
 * methods such as `charCodeAt` in the whole process. Enumerating an object makes V8 optimize its prototypes again.
 */
function restoreFastStringMethods(): void {
  for (const _ in Object.create(String.prototype)) break;
}
