import { encodeValue } from './ledger.mjs';

const TICK_MS = 5;
const MAX_PENDING_SENDS = 1_000;
const SETTLE_TIMEOUT_MS = 60_000;

export const OK = 'ok';

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Polls a condition. Returns false if it does not become true within the limit. */
export async function waitFor(limitMs, condition) {
  const endMs = performance.now() + limitMs;
  while (performance.now() < endMs) {
    if (await condition()) return true;
    await sleep(50);
  }
  return false;
}

/** Returns `OK` if the promise resolves within the limit; otherwise a description of the error or the timeout. */
export async function outcomeOf(promise, limitMs) {
  const timeout = sleep(limitMs).then(() => `timed out after ${limitMs} ms`);
  return await Promise.race([promise.then(() => OK, String), timeout]);
}

/**
 * Sends a record to each partition every few milliseconds, unless too many sends are pending. Resolves after the stop
 * signal, once all sends have settled.
 */
export function write({ producer, name, topic, partitions, ledger, stop }) {
  let unsettled = 0;
  const send = (partition) => {
    unsettled += 1;
    const value = encodeValue(name, ledger.next(name, partition));
    producer.enqueue({ topic, partition, value }, (error, _partition, offset) => {
      unsettled -= 1;
      ledger.settled(name, partition, error, offset);
    });
  };
  return (async () => {
    while (!stop.aborted) {
      if (unsettled < MAX_PENDING_SENDS) for (let partition = 0; partition < partitions; partition++) send(partition);
      await sleep(TICK_MS);
    }
    await waitFor(SETTLE_TIMEOUT_MS, () => unsettled === 0);
    if (unsettled > 0) throw new Error(`${unsettled} sends of producer ${name} never settled`);
  })();
}

const decoder = new TextDecoder();

/** Polls a consumer until the stop signal, then closes it. */
export async function read({ consumer, reader, stop }) {
  while (!stop.aborted) {
    for (const { partition, value } of await consumer.poll(200)) reader.take(partition, decoder.decode(value));
  }
  await consumer.close();
}
