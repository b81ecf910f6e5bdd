import { type Logger, workersGroup } from '@trunkline/kernel';
import type { DeliverySource, SourceChoice } from '../../pipeline/consume/delivery-source.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { Handler } from '../../pipeline/consume/delivery/intercepted-handler.js';
import {
  type ConsumerDefinition,
  type HandlerDefinition,
  type ConsumerFactoryDependencies,
  createConsumer,
} from '../../pipeline/consume/consumer-factory.js';
import { isTracked } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { Batched, WorkOptions } from '../../core/options/handler-options.js';
import { labelOf, needsJobStore, withoutKind } from '../../core/contracts/job-kinds.js';
import { handlerRetryPolicy } from '../../core/options/retry.js';
import { TENANT_LIMIT_NAMES } from '../../core/options/tenant-limits.js';
import { capturingResult, capturingResults, reportingDroppedResult } from '../tracked/job-results.js';
import type { AnyQueue, QueueBackend } from '../queue-backend.js';
import type { StoreSelector } from '../store-selector.js';
import { formerTopicCheck } from '../../core/new-group-check.js';
import type { KindRouter } from './kind-router.js';
import { checkForMigration } from './migration-check.js';

const KIND_HANDLER = 'a handler for a kind';

export interface WorkerDependencies extends ConsumerFactoryDependencies {
  readonly stores: StoreSelector;
  /** Makes a worker remove the large payloads that its queue no longer needs. Undefined if they expire by themselves. */
  readonly cleanUpPayloads: ((queue: AnyQueue, worker: HandlerConsumer) => void) | undefined;
}

export type WorkerOptions = WorkOptions & Partial<Batched>;

/** Creates the consumer of a queue, with its first handler. Each job is with one worker at a time. */
export function createWorker(
  deps: WorkerDependencies,
  queue: AnyQueue,
  handler: Handler,
  options: WorkerOptions,
  kinds: KindRouter,
): HandlerConsumer {
  const { stores } = deps;
  const ownership = partitionOption(queue, options);
  // A store that has lost its data looks new, but this worker must not skip the jobs since then.
  let skipsBacklog = options.from === 'latest';
  const storeOf = async (): Promise<QueueBackend> => {
    if (ownership !== undefined && !(await stores.moveToLog(queue))) throw leased(queue.name, ownership);
    if (skipsBacklog) await stores.skipBacklog(queue);
    skipsBacklog = false;
    const store = await stores.storeOfWorker(queue, { adopts: options.from !== 'latest' });
    const [feature] = await jobStoreFeatures(store, queue, options, kinds);
    if (feature !== undefined) await requireJobStore(stores, queue, feature);
    return store;
  };
  const source = sourceChoice(storeOf, (store) => store.sourceOf(withoutKind(queue), kinds), kinds);
  const consumer = createJobConsumer(deps, queue, withResults(queue, handler, options, deps.logger), options, {
    source,
    route: (first, add) => kinds.connect(queue, first, add),
  });
  if (!options.from) {
    const check = formerTopicCheck(deps, queue.name);
    // The job store never takes a channel with a subscriber that no worker has read.
    consumer.checkGroupWith(async () => void ((await stores.find(queue.name, queue)) ?? (await check())));
  }
  deps.cleanUpPayloads?.(withoutKind(queue), consumer);
  if (ownership !== undefined) stores.expectLog(queue.name);
  return consumer;
}

/** The part of {@link createWorker} that schedules share. */
export function createJobConsumer(
  deps: WorkerDependencies,
  queue: AnyQueue,
  handler: Handler,
  options: WorkerOptions,
  more: Pick<ConsumerDefinition, 'source' | 'route' | 'recurrence' | 'ignored'>,
): HandlerConsumer {
  const group = workersGroup(queue.name);
  const usesLeases = partitionOption(queue, options) === undefined;
  const consumer = createConsumer(deps, {
    ...jobHandler(queue, handler, options),
    kind: 'work',
    mode: usesLeases ? { kind: 'group', group, leases: true } : { kind: 'group', group },
    group,
    ...more,
  });
  consumer.onSubscribed(() => void checkForMigration(deps, consumer, queue.name));
  return consumer;
}

export function jobHandler(queue: AnyQueue, handler: Handler, options: WorkerOptions): HandlerDefinition {
  const retry = handlerRetryPolicy(options.retry, queue.retry, `work ${labelOf(queue)}`);
  return { contract: queue, codec: queue.codec, retry, handler, options };
}

/** Rejects with `UNSUPPORTED` if the queue is log-based. */
export async function requireJobStore(stores: StoreSelector, queue: AnyQueue, feature = KIND_HANDLER): Promise<void> {
  const { name } = queue;
  if ((await stores.find(name, queue)) === undefined) throw needsJobStore(`work ${name}`, feature, stores.remedy(name));
}

/** What a worker uses that only the job store provides in full. */
async function jobStoreFeatures(
  store: QueueBackend,
  queue: AnyQueue,
  options: WorkerOptions,
  kinds: KindRouter,
): Promise<readonly string[]> {
  const features: string[] = kinds.names.some((name) => name !== '') ? [KIND_HANDLER] : [];
  features.push(...TENANT_LIMIT_NAMES.filter((name) => options[name] !== undefined), ...jobStoreOptions(queue));
  if (!features.includes('output') || !isTracked(queue)) return features;
  // A log-based queue that already has output keeps running, because its jobs must finish before it can be migrated.
  const isOptional = options.requireOutput === false || (await store.hasOutput?.(queue)) === true;
  return isOptional ? features.filter((name) => name !== 'output') : features;
}

/** The options of a contract with which a worker cannot start on the log-based store. */
export function jobStoreOptions(queue: AnyQueue): readonly string[] {
  const features: string[] = queue.maxWaiting === undefined ? [] : ['maxWaiting'];
  if (!isTracked(queue)) return features;
  if (queue.output !== undefined) features.push('output');
  if (queue.keepFailedMs !== undefined) features.push('a separate retention for failed jobs');
  if (queue.keepFinishedMs === 0 || queue.keepFinishedCount === 0) features.push('a retention of 0');
  return features;
}

/** Creates a source once for each store that is chosen. */
export function sourceChoice<Store>(
  storeOf: () => Promise<Store>,
  sourceOf: (store: Store) => DeliverySource,
  kinds?: KindRouter,
): SourceChoice {
  let chosen: Store | undefined;
  const choice = {
    ...(kinds !== undefined && { kinds }),
    current: undefined as DeliverySource | undefined,
    async choose(): Promise<void> {
      const store = await storeOf();
      if (store !== chosen) choice.current = sourceOf(store);
      chosen = store;
    },
  };
  return choice;
}

/** Stores what the handler returns, if its contract has a `result`. */
export function withResults(queue: AnyQueue, handler: Handler, { batch }: WorkerOptions, logger: Logger): Handler {
  if (!isTracked(queue)) return handler;
  if (queue.result === undefined) return reportingDroppedResult(labelOf(queue), handler, logger);
  return batch === undefined ? capturingResult(handler) : capturingResults(queue.name, handler);
}

/** The option for which a worker owns partitions. Undefined if it leases jobs. */
export function partitionOption(
  { name, sharing }: AnyQueue,
  { order, transactional }: WorkOptions,
): string | undefined {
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
    `work ${queue}: ${problem}; remove the option, or drain the queue, stop its workers and run: trunkline queues migrate ${queue} --to partitions`,
  );
}
