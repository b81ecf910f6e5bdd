import { type EngineCapabilities, type EngineRole, waitAtMost } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';
import { type Sql, TRY_LOCK, TRY_LOCK_PART } from './sql.js';

/** For an engine without a `deliveryTimeoutMs`. */
const DELIVERY_TIMEOUT_MS = 30_000;
const MARGIN_MS = 15_000;
const HEARTBEAT_MS = 5_000;

/** The lock of a table's relays. It ends with its transaction, or when its holder has been silent for `timeoutMs`. */
export interface RelayLock {
  /** On a combined engine, each role has its own lock. */
  readonly role: EngineRole | undefined;
  readonly timeoutMs: number;
}

/** The timeout exceeds that of a send, so a relay that has lost only its database stops sending before the next starts. */
export function relayLock(role: EngineRole | undefined, capabilities: EngineCapabilities): RelayLock {
  const { setUpTimeouts, deliveryTimeoutMs } = capabilities;
  const sendMs = setUpTimeouts?.deliveryMs || deliveryTimeoutMs || DELIVERY_TIMEOUT_MS;
  return { role, timeoutMs: Math.ceil(sendMs) + MARGIN_MS };
}

/**
 * The expression that takes the lock, and is true if it did. The same statement sets the timeouts, so the lock is never
 * held without them. `tcp_user_timeout`, which PostgreSQL has from version 12, covers a holder that disappears while it
 * receives its rows: that session is not idle.
 */
export function tryRelayLock(table: string, { role, timeoutMs }: RelayLock): { text: string; parameters: string[] } {
  const set = (name: string): string => `set_config('${name}', '${timeoutMs}', true) IS NOT NULL`;
  return {
    text: `CASE WHEN ${role === undefined ? TRY_LOCK : TRY_LOCK_PART} THEN ${set('idle_in_transaction_session_timeout')}
  AND CASE WHEN current_setting('tcp_user_timeout', true) IS NULL THEN true ELSE ${set('tcp_user_timeout')} END END`,
    parameters: role === undefined ? [table] : [table, `${table} ${role}`],
  };
}

/** Keeps the lock while `sending` runs. A batch can take several timeouts of a send, such as one to create a topic. */
export async function keepLock<T>(sql: Sql, clock: Clock, sending: Promise<T>): Promise<T> {
  try {
    while (!(await waitAtMost(clock, HEARTBEAT_MS, sending))) await sql.query('SELECT 1', []);
  } catch (reason) {
    await sending; // The next batch must not start beside this one.
    throw reason;
  }
  return await sending;
}
