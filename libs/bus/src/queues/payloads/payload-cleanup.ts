import { type BackoffPolicy, ExponentialBackoff, asError, sleep } from '@trunkline/kernel';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { BusContext } from '../../core/context.js';
import { type PayloadScanDependencies, payloadKeysInUse } from './payload-scan.js';
import type { AnyQueue } from '../queue-backend.js';

/** A scan can read a long backlog before it fails, so the delay grows quickly. */
const BACKOFF: BackoffPolicy = { initialMs: 1_000, maxMs: 3_600_000, factor: 4 };

export type PayloadCleanupDependencies = PayloadScanDependencies & Pick<BusContext, 'claims' | 'logger'>;

/** Lets the claim check remove the large payloads of a queue's finished jobs, for as long as `worker` is subscribed. */
export function cleanUpPayloads(deps: PayloadCleanupDependencies, queue: AnyQueue, worker: HandlerConsumer): void {
  const closing = new AbortController();
  worker.onClose(() => closing.abort());
  worker.onSubscribed(() => void run(deps, queue, closing.signal));
}

async function run(deps: PayloadCleanupDependencies, queue: AnyQueue, signal: AbortSignal): Promise<void> {
  const { claims, clock, logger } = deps;
  const payloads = { name: queue.name, signal, keysInUse: () => payloadKeysInUse(deps, queue, signal) };
  const backoff = new ExponentialBackoff(BACKOFF);
  while (!signal.aborted) {
    let delayMs: number;
    try {
      delayMs = await claims!.cleanUpQueue!(payloads);
      backoff.reset();
    } catch (reason) {
      if (signal.aborted) return;
      const text = `${queue.name}: the large payloads of finished jobs could not be removed; retrying later`;
      logger.warn(text, { error: asError(reason).message });
      delayMs = backoff.next();
    }
    await sleep(clock, delayMs, signal);
  }
}
