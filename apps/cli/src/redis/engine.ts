import { type RedisEngine, redis } from '@trunkline/engine-redis';
import type { Target } from '../core/target.js';
import { redisOptions } from './target.js';

/** Its `start` rejects if it cannot connect within `connectTimeoutMs`. */
export function redisEngine(target: Target, ca: string | undefined, connectTimeoutMs: number): RedisEngine {
  return redis({ ...redisOptions(target, ca), connectTimeoutMs });
}
