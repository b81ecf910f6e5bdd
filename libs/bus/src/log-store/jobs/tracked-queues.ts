import type { HandlerConsumer } from '../../consume/handler-consumer.js';
import type { Handler } from '../../consume/intercepted-handler.js';
import type { BusContext } from '../../core/context.js';
import { type Contract, isTracked } from '../../core/contract.js';
import { lacksFeature } from '../../core/deprecated-port/missing-features.js';
import type { SubscriptionStatus } from '../../core/engine.js';
import { unsupportedFeature } from '../../core/error.js';
import type { Batched, WorkOptions } from '../../core/handler-options.js';
import { DeliveredMessage } from '../../core/message.js';
import type { TrackedEnqueueOptions } from '../../core/send-options.js';
import { type WorkerDependencies, createWorker } from '../worker.js';
import type { PayloadEncoder } from '../../send/payload-encoder.js';
import type { Sender } from '../../send/sender.js';
import { CallOrder } from '../../queues/call-order.js';
import { capturingResult, capturingResults } from './job-attempt.js';
import { type JobHandleDependencies, TrackedJob } from './job-handle.js';
import { checkListOptions, countJobs, listJobs } from './job-queries.js';
import { JobSender } from './job-sender.js';
import { JobTracker } from './job-tracker.js';
import { checkJobId, notTracked } from '../../core/tracking-options.js';
import { StateReader } from './state-reader.js';
import { StateWriter } from './state-writer.js';
import type { AnyTrackedQueue, EnqueuedJob, JobHandle, QueueJobs } from '../../queues/job-types.js';

interface TrackingDependencies extends WorkerDependencies, Pick<BusContext, 'uniqueId'> {
  readonly sender: Sender;
  readonly encoder: PayloadEncoder;
}

interface QueueState {
  readonly writer: StateWriter;
  readonly reader: StateReader;
  readonly sender: JobSender;
  readonly order: CallOrder;
}

/** The tracked queues of one bus. It does nothing until one is used. */
export class TrackedQueues {
  readonly #states = new Map<string, QueueState>();

  /** `beforeSend` returns what an operation must wait for, and throws if the bus is not running. */
  constructor(
    private readonly deps: TrackingDependencies,
    private readonly beforeSend: (contract: Contract) => Promise<void> | undefined,
  ) {}

  async enqueue(queue: AnyTrackedQueue, payload: unknown, options: TrackedEnqueueOptions): Promise<EnqueuedJob> {
    const { sender, order } = this.#stateOf(queue);
    const { id = this.deps.uniqueId(), ifExists = 'skip', cause } = options;
    const transaction = cause instanceof DeliveredMessage ? cause.delivery.transaction : undefined;
    const withId: TrackedEnqueueOptions = options.id === undefined ? { ...options, id } : options;
    const isIdNew = options.id === undefined;
    const call = { id, isIdNew, key: options.key, ifExists: transaction === undefined ? ifExists : undefined };
    await order.prepared(call, (inOrder) =>
      this.deps.sender.send(queue, payload, withId, (prepared) =>
        inOrder(() => sender.send(id, ifExists, prepared, transaction), prepared.message.value?.byteLength),
      ),
    );
    return { id };
  }

  createWorker(queue: AnyTrackedQueue, handler: Handler, options: WorkOptions & Partial<Batched>): HandlerConsumer {
    const { writer, reader } = this.#stateOf(queue);
    const tracker = new JobTracker(queue, writer, reader, this.deps.encoder, this.deps.clock);
    let run = handler;
    if (queue.result !== undefined) {
      run = options.batch === undefined ? capturingResult(handler) : capturingResults(queue.name, handler);
    }
    return createWorker(this.deps, queue, run, options, () => tracker.prepare(), tracker);
  }

  job(queue: Contract, id: string): JobHandle<unknown> {
    const deps = this.#handleDependencies(queue, 'bus.job');
    checkJobId(queue.name, id);
    return new TrackedJob(deps, id);
  }

  jobs(queue: Contract): QueueJobs {
    const { reader, connected, clock } = this.#handleDependencies(queue, 'bus.jobs');
    return {
      async counts() {
        await connected();
        await reader.commit();
        return countJobs(reader.table, clock.nowMs());
      },
      async list(options = {}) {
        checkListOptions(queue.name, options);
        await connected();
        await reader.commit();
        return listJobs(reader.table, options, clock.nowMs());
      },
      async purge() {
        const connecting = connected();
        if (connecting !== undefined) await connecting;
        return await reader.count(['purge']);
      },
    };
  }

  status(): Pick<SubscriptionStatus, 'state' | 'reason'> {
    for (const { reader } of this.#states.values()) {
      const reason = reader.problem;
      if (reason !== undefined) return { state: 'failed', reason };
    }
    return { state: 'running' };
  }

  /** Resolves when no send or write is pending. */
  async idle(): Promise<void> {
    for (const { order, sender, writer } of this.#states.values()) {
      for (const each of [order, sender, writer]) await each.idle();
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#states.values()].map(({ reader }) => reader.close()));
  }

  #handleDependencies(queue: Contract, operation: string): JobHandleDependencies {
    if (!isTracked(queue)) throw notTracked(queue.name, operation);
    const { clock, limits, claims } = this.deps;
    const { reader, sender, order } = this.#stateOf(queue);
    return { clock, limits, claims, queue, reader, sender, order, connected: () => this.beforeSend(queue) };
  }

  #stateOf({ name }: AnyTrackedQueue): QueueState {
    let state = this.#states.get(name);
    if (state !== undefined) return state;
    const { deps } = this;
    if (lacksFeature(deps.engine, 'replay')) throw unsupportedFeature(deps.engine, name, 'tracked: true', 'replay');
    const writer = new StateWriter(deps, name);
    state = {
      writer,
      reader: new StateReader(deps, writer),
      sender: new JobSender(deps, writer),
      order: new CallOrder(deps, name),
    };
    this.#states.set(name, state);
    return state;
  }
}
