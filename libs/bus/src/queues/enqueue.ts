import { isTracked } from '../core/contracts/contract.js';
import type { BusEngine } from '../core/engine.js';
import type { TrackedEnqueueOptions } from '../core/options/send-options.js';
import { checkDedupes } from '../pipeline/send/job-options.js';
import type { Output, PendingSend } from '../pipeline/send/pending-send.js';
import { checkTransactionServer } from '../pipeline/send/transaction-check.js';
import type { AnyQueue, QueueBackend } from './queue-backend.js';
import type { InOrder } from './tracked/call-order.js';

const immediately: InOrder = (action) => action();

/**
 * Passes a job to its queue's store, once that is ready. Only `options` shows whether the caller has chosen the id of a
 * tracked job. Resolves with the `EnqueuedJob` of such a job. Throws or rejects.
 */
export function enqueue(
  engine: BusEngine,
  store: QueueBackend,
  send: PendingSend,
  options: TrackedEnqueueOptions,
): Promise<unknown> {
  const queue = send.contract as AnyQueue;
  const { id } = send.options;
  if (send.connection !== undefined) checkTransactionServer(engine, queue.name, options);
  store.checkSend?.(queue, options);
  const output: Output = (job) => {
    checkDedupes(queue.name, job.message, engine);
    return store.send(job, queue, options, id);
  };
  const dropped = store.open?.dropped;
  if (!isTracked(queue)) return send.to(dropped?.outputFor(id, options, output, immediately) ?? output);
  const outputIn = (inOrder: InOrder): Output =>
    dropped?.outputFor(id, options, output, inOrder) ??
    ((job) => inOrder(() => output(job), job.message.value?.byteLength));
  const sending = store.orderOf(queue).enqueue(options, id!, (inOrder) => send.to(outputIn(inOrder)));
  if (options.set !== undefined) store.open?.members.add(options.set, sending);
  return sending;
}
