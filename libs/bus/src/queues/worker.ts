import type { DeliverySource, SourceChoice } from '../consume/delivery-source.js';
import type { HandlerConsumer } from '../consume/handler-consumer.js';
import type { Handler } from '../consume/intercepted-handler.js';
import { type RetryingConsumerDependencies, createRetryingConsumer } from '../consume/retrying-consumer.js';
import { WORKERS, groupName, isTracked } from '../core/contract.js';
import { TrunklineError } from '../core/error.js';
import type { Batched, WorkOptions } from '../core/handler-options.js';
import { retryPolicy } from '../core/retry.js';
import { capturingResult, capturingResults } from './job-results.js';
import type { AnyQueue, QueueStore } from './queue-store.js';
import type { StoreSelector } from './store-selector.js';

export interface WorkerDependencies extends RetryingConsumerDependencies {
  readonly stores: StoreSelector;
}

type WorkerOptions = WorkOptions & Partial<Batched>;

/** Creates the consumer of a queue. Each job is with one worker at a time. */
export function createWorker(
  deps: WorkerDependencies,
  queue: AnyQueue,
  handler: Handler,
  options: WorkerOptions,
): HandlerConsumer {
  const { stores } = deps;
  const ownership = partitionOption(queue, options);
  // Only a log can start at its end. Once jobs have been leased, the group has a position and `from` has no effect.
  const prefersLog = ownership !== undefined || options.from === 'latest';
  const storeOf = async (): Promise<QueueStore> => {
    if (prefersLog && !(await stores.moveToLog(queue)) && ownership !== undefined) throw leased(queue.name, ownership);
    return await stores.storeOf(queue);
  };
  const source = sourceChoice(storeOf, (store) => store.sourceOf(queue));
  const consumer = createJobConsumer(deps, queue, withResults(queue, handler, options), options, source);
  if (prefersLog) stores.expectLog(queue.name, ownership !== undefined);
  return consumer;
}

/** The part of {@link createWorker} that schedules share. */
export function createJobConsumer(
  deps: RetryingConsumerDependencies,
  queue: AnyQueue,
  handler: Handler,
  options: WorkerOptions,
  source: SourceChoice,
): HandlerConsumer {
  const group = groupName(queue, WORKERS);
  const usesLeases = partitionOption(queue, options) === undefined;
  return createRetryingConsumer(deps, {
    kind: 'work',
    contract: queue,
    codec: queue.codec,
    tombstones: false,
    mode: usesLeases ? { kind: 'group', group, leases: true } : { kind: 'group', group },
    group,
    retry: retryPolicy(options.retry, queue.retry, `work ${queue.name}`),
    handler,
    options,
    source,
  });
}

/** Creates a source once for each store that is chosen. */
export function sourceChoice(
  storeOf: () => Promise<QueueStore>,
  sourceOf: (store: QueueStore) => DeliverySource,
): SourceChoice {
  let chosen: QueueStore | undefined;
  const choice = {
    current: undefined as DeliverySource | undefined,
    async choose(): Promise<void> {
      const store = await storeOf();
      if (store !== chosen) choice.current = sourceOf(store);
      chosen = store;
    },
  };
  return choice;
}

function withResults(queue: AnyQueue, handler: Handler, { batch }: WorkerOptions): Handler {
  if (!isTracked(queue) || queue.result === undefined) return handler;
  return batch === undefined ? capturingResult(handler) : capturingResults(queue.name, handler);
}

/** The option for which a worker owns partitions. Undefined if it leases jobs. */
function partitionOption({ name, sharing }: AnyQueue, { order, transactional }: WorkOptions): string | undefined {
  if (transactional !== true && order !== 'partition')
    return sharing === 'partitions' ? `sharing: 'partitions'` : undefined;
  const option = transactional === true ? 'transactional: true' : `order: 'partition'`;
  if (sharing !== 'leases') return option;
  throw new TrunklineError('MISUSE', `work ${name}: ${option} needs partitions, but the queue has sharing: 'leases'`);
}

function leased(queue: string, option: string): TrunklineError {
  const problem = `${option} needs partitions, but this queue is in the engine's job store, and has workers or jobs that were leased or changed`;
  return new TrunklineError(
    'UNSUPPORTED',
    `work ${queue}: ${problem}; remove the option, or use a queue with a new name`,
  );
}
