import type { Claim, Claimant, DedupeStore } from '../../../core/dedupe-store.js';
import { RetryLater, TrunklineError } from '../../../core/errors/error.js';
import type { IdempotentOptions } from '../../../core/options/handler-options.js';
import type { Exchange, Interceptor } from '../../../core/interceptor.js';
import { derivedIdSuffix } from '../../../core/messages/inherited-ids.js';
import { storableId } from '../../../core/messages/key-text.js';
import { positionOf } from '../../../core/messages/log-position.js';
import { isBusId } from '../../../core/messages/message-ids.js';
import { DeliveredMessage } from '../../../core/messages/message.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import { reportDuplicateCheck } from '../../../core/messages/duplicate-checks.js';

/**
 * Runs the handler for only one of several messages with the same key, and acknowledges the others. If the handler
 * fails, the key is released so that retries run. A message whose duplicate is currently running is postponed.
 *
 * This is not exactly-once processing: a crash between the handler's work and `done` repeats the message.
 */
export function idempotent(
  options: IdempotentOptions,
  handlerName: string,
  lease: Pick<Claimant, 'leaseMs'> = {},
): Interceptor {
  const { store, ttlMs } = options;
  if (typeof store?.claim !== 'function') throw new TrunklineError('MISUSE', `${handlerName}: ${STORE_REQUIRED}`);
  /**
   * The outcomes that could not be written to the store, by key. Until they are written, the store shows those keys as
   * still running.
   */
  const unwritten = new Map<string, 'done' | 'release'>();
  const write = async (key: string, outcome = unwritten.get(key)): Promise<void> => {
    try {
      await (outcome === 'done' ? store.done(key, ttlMs) : store.release(key));
      unwritten.delete(key);
    } catch (reason) {
      if (outcome !== undefined && unwritten.size < UNWRITTEN_MAX) unwritten.set(key, outcome);
      throw storeOutage(reason);
    }
  };
  return (next) => async (exchange) => {
    const keys = keysOf(exchange, options.key);
    if (keys === undefined) return await next(exchange);
    const { key } = keys;
    if (unwritten.has(key)) await write(key);
    const claimant = { position: positionOf(exchange.message), leaseMs: lease.leaseMs };
    const claim = await claimKey(store, keys, ttlMs, claimant);
    reportDuplicateCheck(exchange.message, claim === 'done');
    if (claim === 'done') return undefined;
    if (claim === 'running')
      throw new RetryLater(DUPLICATE_RUNNING_DELAY_MS, 'a message with the same key is being handled');
    let result: unknown;
    try {
      result = await next(exchange);
    } catch (reason) {
      // The handler's error takes precedence. If the store stays unavailable, the retry reports that.
      await write(key, 'release').catch(() => {});
      throw reason;
    }
    const { message } = exchange;
    const transaction = message instanceof DeliveredMessage ? message.delivery.transaction : undefined;
    if (transaction?.onOutcome !== undefined) {
      // If the key were marked before a commit that fails, the redelivery would be skipped and its sends lost.
      transaction.onOutcome((isCommitted) => write(key, isCommitted ? 'done' : 'release').catch(() => {}));
      return result;
    }
    await write(key, 'done').catch((reason: unknown) => {
      // This rejection rolls the transaction back. The handler then has to run again, so the key must be released and
      // not marked as done.
      if (transaction !== undefined) unwritten.set(key, 'release');
      throw reason;
    });
    return result;
  };
}

const STORE_REQUIRED =
  "idempotent needs a store. Pass redisDedupeStore({ url }) from 'trunkline/redis'. If the ids may be forgotten at " +
  "each restart and need not be shared, pass new MemoryDedupeStore(nodeClock), with nodeClock from 'trunkline/bus'. " +
  'Without Redis, use dedupeMs or the PostgreSQL inbox instead';
const DUPLICATE_RUNNING_DELAY_MS = 500;
/** Past this many unrecorded outcomes, a key stays claimed until its `ttlMs` has passed. */
const UNWRITTEN_MAX = 100_000;
/** The retry delay while the store is unavailable. An outage does not use up a message's attempts. */
const STORE_RETRY_MS = 2_000;

/**
 * Looking up a legacy key claims it briefly. If the process dies before it releases that claim, the claim expires after
 * this long.
 */
const LOOKUP_TTL_MS = 5_000;

interface Keys {
  readonly key: string;
  /** Another key under which the store may already hold the same event. It is looked up, but never marked as done. */
  readonly legacyKey?: string;
}

async function claimKey(
  store: DedupeStore,
  { key, legacyKey }: Keys,
  ttlMs: number,
  claimant: Claimant,
): Promise<Claim> {
  try {
    if (legacyKey !== undefined) {
      // A store has no read operation, so the lookup is a claim that is released immediately.
      const legacy = await store.claim(legacyKey, Math.min(ttlMs, LOOKUP_TTL_MS));
      if (legacy !== 'new') return legacy;
      await store.release(legacyKey);
    }
    return await store.claim(key, ttlMs, claimant);
  } catch (reason) {
    throw storeOutage(reason);
  }
}

function storeOutage(reason: unknown): RetryLater {
  const detail = `the deduplication store is unavailable: ${errorMessage(reason)}`;
  return new RetryLater(STORE_RETRY_MS, detail, {
    cause: new TrunklineError('STORE_UNAVAILABLE', detail, { cause: reason }),
  });
}

function keysOf(
  { kind, group, channel, message, payload }: Exchange,
  ownKey: IdempotentOptions['key'],
): Keys | undefined {
  const scope = group ?? channel;
  const given = ownKey === undefined ? message.header('tl-dedupe-id') : ownKey(message, payload);
  const suffix = ownKey === undefined ? derivedIdSuffix(message) : '';
  if (given !== undefined) return { key: storableId(`${scope}/${given}${suffix}`) };
  if (ownKey !== undefined) return undefined;
  const id = message.header('ce_id');
  if (!id) {
    // A message without an id is identified by its position, which a routed request does not have. The timestamp
    // distinguishes the events of a topic that was deleted and created again.
    const hasPosition = (kind === 'subscribe' || kind === 'work') && message.offset >= 0;
    return hasPosition ? { key: `${scope} ${positionOf(message)}@${message.timestampMs}` } : undefined;
  }
  // The CloudEvents ids of other producers are unique only within their source.
  const source = isBusId(id) ? undefined : message.header('ce_source');
  const byId = `${scope}/${id}${suffix}`;
  if (source === undefined) return { key: byId };
  const bySource = `${scope} ${JSON.stringify([source, id])}`;
  return source === '' ? { key: byId, legacyKey: bySource } : { key: bySource, legacyKey: byId };
}
