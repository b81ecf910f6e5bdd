import type { BusEngine } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';

/** Throws `UNSUPPORTED` if the engine of a transactional handler has no transactions. */
export function requireTransactions(handler: string, engine: Pick<BusEngine, 'name' | 'capabilities'>): void {
  if (engine.capabilities.transactions) return;
  const detail = `${handler}: transactional: true needs transactions, which the ${engine.name} engine or its broker does not support`;
  const advice = 'use a current Trunkline broker, embedded() or Apache Kafka, or the idempotent option instead';
  throw new TrunklineError('UNSUPPORTED', `${detail}; ${advice}`);
}
