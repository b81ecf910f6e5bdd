import type { BusContext } from '../core/context.js';
import type { OutgoingMessage } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import { HEADER, headerNumber } from '../core/headers.js';
import { headerText } from '../core/message.js';
import type { AnyQueue, ServerQueueStore } from '../queues/queue-store.js';

/** How long after a crash a repeated copy is still recognized. */
const WINDOW_MS = 3_600_000;

/** Copies a job into the job store. The copy of another process, or of an attempt before a crash, counts as this one. */
export async function sendOnce(...copy: Parameters<typeof sendIfDeduplicated>): Promise<void> {
  if (await sendIfDeduplicated(...copy)) return;
  const [, store, queue, message, dueAtMs] = copy;
  await store.send({ message, dueAtMs }, queue); // A possible duplicate is better than a job that cannot move.
}

/** Like `sendOnce`, but sends nothing and resolves with false if the store would not recognize a second copy. */
export async function sendIfDeduplicated(
  { engine }: Pick<BusContext, 'engine'>,
  store: ServerQueueStore,
  queue: AnyQueue,
  message: OutgoingMessage,
  dueAtMs: number,
): Promise<boolean> {
  const { headers } = message;
  const eventId = headerText(headers, HEADER.ceId);
  if (eventId === undefined || !engine.capabilities.dedupes) return false;
  // A redrive, and a tracked job that is sent again, keep their event id.
  const copy = `${headerText(headers, HEADER.jobRun) ?? ''} ${headerNumber(headers, HEADER.redrives) ?? 0}`;
  const dedupe = { id: `moved ${eventId} ${copy}`, windowMs: Math.min(WINDOW_MS, queue.retentionMs ?? Infinity) };
  try {
    await store.send({ message: { ...message, dedupe }, dueAtMs }, queue);
    return true;
  } catch (reason) {
    if (TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').retriable) throw reason;
    return false; // The server limits windows and ids.
  }
}
