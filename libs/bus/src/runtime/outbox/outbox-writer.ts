import { JOB_HEADER } from '@trunkline/job-store';
import type { Channels } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import { type Contract, isTracked } from '../../core/contracts/contract.js';
import { needsJobStore } from '../../core/contracts/job-kinds.js';
import type { OutgoingMessage } from '../../core/engine.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import type { OutboxMessage, OutboxTransaction } from '../../core/port/outbox.js';
import { dropsJobsSoon } from '../../queues/tracked/job-retention.js';
import { awaitedHeader } from '../../queues/job-store/job-record.js';
import type { AnyTrackedQueue, EnqueuedJob } from '../../queues/tracked/job-types.js';
import type { LogStore } from '../../queues/log-store/log-store.js';
import type { AnyQueue, JobStoreBackend } from '../../queues/queue-backend.js';
import type { StoreSelector } from '../../queues/store-selector.js';
import type { UnreadJobs } from '../../queues/tracked/unread-jobs.js';
import type { OneWayContract } from '../../pipeline/send/message-builder.js';
import { checkDedupes } from '../../pipeline/send/job-options.js';
import { type Output, PendingSend } from '../../pipeline/send/pending-send.js';
import type { PreparedMessages } from '../../pipeline/send/prepared.js';
import { withQueueSettings } from '../../pipeline/send/queue-settings.js';
import { orderScope } from './outbox-order.js';
import { enqueuedJob, featureOfJobStore, notInTransaction, unsupportedFeature } from './unsupported.js';

export interface OutboxWriterDependencies extends Pick<BusContext, 'engine' | 'uniqueId'> {
  readonly channels: Channels;
  readonly prepared: PreparedMessages;
  readonly stores: StoreSelector;
  readonly logStore: LogStore;
  /** Returns what a use of the engine must wait for, and throws if the bus is not running. */
  readonly beforeSend: (contract: Contract) => Promise<void> | undefined;
}

/** Builds an event or job, and writes it to the application's transaction. */
export class OutboxWriter {
  constructor(private readonly deps: OutboxWriterDependencies) {}

  /** Nothing is awaited before `transaction.write`, because the caller may not await the send. */
  async write(
    transaction: OutboxTransaction,
    contract: OneWayContract,
    payload: unknown,
    given: TrackedEnqueueOptions,
  ): Promise<EnqueuedJob | void> {
    const { channels, prepared, engine, uniqueId } = this.deps;
    channels.claim(contract);
    const unsupported = unsupportedFeature(contract, given);
    if (unsupported !== undefined) throw notInTransaction(contract.name, unsupported);
    const options = isTracked(contract) && given.id === undefined ? { ...given, id: uniqueId() } : given;
    const isBrief = isTracked(contract) && dropsJobsSoon(contract);
    const grace = isBrief ? new ResultGrace(options.id!) : undefined;
    const scope = { ...orderScope(contract, options), ...(grace && { onSettled: grace.restart }) };
    const asRow =
      (store: (row: OutboxMessage) => Promise<void>): Output =>
      async (built) => {
        checkDedupes(contract.name, built.message, engine);
        const checking = this.#checkStore(contract, built.message);
        if (checking !== undefined) await checking;
        const message = isTracked(contract) ? withTracking(built.message, contract) : built.message;
        await store({ ...built, message, delayMs: options.delayMs, copy: prepared.payloadCopies.of(built) });
      };
    // A write during a commit waits for a new transaction.
    const send = new PendingSend(prepared, contract, payload, options);
    await send.run((each) => transaction.write(scope, (store) => each.to(asRow(store))));
    if (!isTracked(contract)) return undefined;
    // The send does not depend on the engine. If that is unavailable, `result()` reports it.
    if (grace !== undefined) this.#keepOutcome(contract, grace).catch(() => {});
    return enqueuedJob(contract.name, options.id!, given);
  }

  /** A row that its queue's store cannot accept would block the later rows of that queue. */
  #checkStore(queue: OneWayContract, message: OutgoingMessage): Promise<void> | undefined {
    const { name } = queue;
    const feature = featureOfJobStore(queue, message);
    if (feature === undefined || queue.kind !== 'queue' || this.deps.stores.isStored(name)) return undefined;
    return this.#jobStoreOf(queue).then((store) => {
      if (store !== undefined) return;
      throw notInTransaction(name, `on a log-based queue, ${feature}`, needsJobStore(name, feature));
    });
  }

  async #keepOutcome(queue: AnyTrackedQueue, grace: ResultGrace): Promise<void> {
    const store = await this.#jobStoreOf(queue);
    grace.start((store?.open ?? this.deps.logStore.tracked.readerOf(queue)).unread);
  }

  async #jobStoreOf(queue: AnyQueue): Promise<JobStoreBackend | undefined> {
    await this.deps.beforeSend(queue);
    return await this.deps.stores.find(queue.name, queue);
  }
}

/** The grace period of a job's result. It starts again when the row is relayed, which may be long after the write. */
class ResultGrace {
  #unread: UnreadJobs<unknown> | undefined;

  constructor(private readonly id: string) {}

  start(unread: UnreadJobs<unknown>): void {
    this.#unread = unread;
    unread.add(this.id);
  }

  readonly restart = (): void => this.#unread?.sent(this.id);
}

/** Adds what a relay without the contract needs for this process to find the job and its result. */
function withTracking(message: OutgoingMessage, queue: AnyTrackedQueue): OutgoingMessage {
  const job = withQueueSettings(message, queue, { keepPayloads: queue.keepPayloads === true });
  const awaited = awaitedHeader(queue, 'skip');
  return awaited === undefined ? job : { ...job, headers: new Map(job.headers).set(JOB_HEADER.awaited, awaited) };
}
