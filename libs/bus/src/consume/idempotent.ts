import { asError } from '@trunkline/kernel';
import type { Claim, DedupeStore } from '../core/dedupe-store.js';
import { RetryLater } from '../core/error.js';
import type { IdempotentOptions } from '../core/handler-options.js';
import type { Interceptor } from '../core/interceptor.js';
import type { Message } from '../core/message.js';

/**
 * Runs the handler for only one of several messages with the same key, and acknowledges the others. If the handler
 * fails, the key is released so that retries run. A message whose duplicate is currently running is postponed.
 *
 * This is not exactly-once processing: a crash between the handler's work and `done` repeats the message.
 */
export function idempotent(options: IdempotentOptions & { readonly store: DedupeStore }): Interceptor {
  const { store, ttlMs } = options;
  const keyOf = options.key ?? idOf;
  return (next) => async (exchange) => {
    const id = keyOf(exchange.message, exchange.payload);
    if (id === undefined) return await next(exchange);
    const scope = exchange.group ?? exchange.channel;
    const idKey = `${scope}/${id}`;
    const source = options.key === undefined ? foreignSource(exchange.message, id) : undefined;
    const key = source === undefined ? idKey : `${scope} ${JSON.stringify([source, id])}`;
    const claim = await claimKey(store, key, ttlMs, source === undefined ? undefined : idKey);
    if (claim === 'done') return undefined;
    if (claim === 'running')
      throw new RetryLater(DUPLICATE_RUNNING_DELAY_MS, `a message with the same key is being handled`);
    let result: unknown;
    try {
      result = await next(exchange);
    } catch (reason) {
      await store.release(key);
      throw reason;
    }
    await store.done(key, ttlMs);
    return result;
  };
}

const DUPLICATE_RUNNING_DELAY_MS = 500;
/** The retry delay while the store is unavailable. An outage does not use up a message's attempts. */
const STORE_RETRY_MS = 2_000;

/** How long a lookup holds a key if the process dies before it releases it. */
const LOOKUP_TTL_MS = 5_000;
/** The ids that the bus generates: a version 4 UUID in base64url, a dot and a counter. They are unique without their source. */
const BUS_ID = /^[\w-]{8}[Q-T][\w-]{12}[AQgw]\.\d+$/;

/** `legacyKey` is the key without the source, under which earlier releases stored the same event. */
async function claimKey(store: DedupeStore, key: string, ttlMs: number, legacyKey: string | undefined): Promise<Claim> {
  try {
    if (legacyKey !== undefined) {
      // A store has no read operation, so the lookup is a claim that is released immediately.
      const legacy = await store.claim(legacyKey, Math.min(ttlMs, LOOKUP_TTL_MS));
      if (legacy !== 'new') return legacy;
      await store.release(legacyKey);
    }
    return await store.claim(key, ttlMs);
  } catch (reason) {
    throw new RetryLater(STORE_RETRY_MS, `what was handled cannot be asked for: ${asError(reason).message}`);
  }
}

/** The `ce_source` of an event from another producer: CloudEvents ids are unique only within their source. */
function foreignSource(message: Message, id: string): string | undefined {
  return BUS_ID.test(id) || message.header('tl-dedupe-id') !== undefined ? undefined : message.header('ce_source');
}

function idOf(message: Message): string | undefined {
  return message.header('tl-dedupe-id') ?? message.header('ce_id');
}
