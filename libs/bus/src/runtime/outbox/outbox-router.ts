import { type BusContext, booleanOption } from '../../core/context.js';
import { TrunklineError } from '../../core/errors/error.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { wrongType } from '../../core/options/input-types.js';
import type { PublishOptions, TrackedEnqueueOptions } from '../../core/options/send-options.js';
import type { AttachedOutbox, OutboxOption, OutboxTransaction } from '../../core/port/outbox.js';
import type { JobOutbox } from '../../queues/tracked/job-access.js';
import { jobName } from '../../queues/tracked/job-errors.js';
import type { EnqueuedJob } from '../../queues/tracked/job-types.js';
import type { AnyQueue } from '../../queues/queue-backend.js';
import type { OneWayContract } from '../../pipeline/send/message-builder.js';
import { OutboxOrder, orderScope } from './outbox-order.js';
import { OutboxWriter, type OutboxWriterDependencies } from './outbox-writer.js';
import { notInTransaction } from './unsupported.js';

type Sending = Promise<EnqueuedJob | void>;

type RouterDependencies = OutboxWriterDependencies & Pick<BusContext, 'limits' | 'logger'>;

/** With the `outbox` option, decides whether a call joins the application's transaction or goes to the engine. */
export class OutboxRouter implements JobOutbox {
  readonly attached: AttachedOutbox;
  readonly #order: OutboxOrder;
  readonly #writer: OutboxWriter;

  constructor(
    private readonly deps: RouterDependencies,
    option: OutboxOption,
    bus: object,
  ) {
    if (typeof (option as Partial<OutboxOption> | null)?.attach !== 'function')
      throw wrongType('outbox', 'the result of postgresOutbox({ current, transaction })', option);
    this.attached = option.attach(bus);
    this.#order = new OutboxOrder(deps, this.attached);
    this.#writer = new OutboxWriter(deps);
    deps.prepared.relays.add(async () => (this.#order.isIdle ? undefined : 'a call is waiting for the outbox'));
  }

  /** The database transaction that a send joins, if any. */
  transactionFor({ name }: OneWayContract, options: PublishOptions): OutboxTransaction | undefined {
    return isExempt(name, options) ? undefined : this.attached.current();
  }

  /** Lets a direct send proceed after the rows that it must not overtake. */
  afterRows<T>(contract: OneWayContract, options: TrackedEnqueueOptions, proceed: () => Promise<T>): Promise<T> {
    const scope = orderScope(contract, options);
    this.attached.supersede(scope);
    return isExempt(contract.name, options) ? proceed() : this.#order.send(scope, proceed);
  }

  afterJob<T>(queue: AnyQueue, id: string, operation: () => Promise<T>): Promise<T> {
    const scope = orderScope(queue, { id });
    return this.#order.after(scope, operation, async () => {
      if ((await this.attached.current()?.hasWritten(scope)) !== true) return;
      const advice = 'use it after the commit, or enqueue it with { outbox: false }';
      const detail = `${jobName(queue.name, id)} does not exist until this database transaction commits`;
      throw new TrunklineError('MISUSE', `${detail}; ${advice}`);
    });
  }

  /** Even an exempt seal waits for the members that wait here, or its set would end without them. */
  seal(queue: AnyQueue, set: string, options: PublishOptions, seal: () => Promise<boolean>): Promise<boolean> {
    if (!isExempt(queue.name, options) && this.attached.current() !== undefined)
      throw notInTransaction(queue.name, 'seal');
    return this.#order.after(orderScope(queue, { set }), seal);
  }

  /** Resolves when no call waits for the outbox, and the relay has no batch in flight. */
  async idle(): Promise<void> {
    await this.#order.idle();
    await this.attached.idle();
  }

  /** This method is not `async`, because the caller must get the promise whose rejection has been handled. */
  write(
    transaction: OutboxTransaction,
    contract: OneWayContract,
    payload: unknown,
    options: TrackedEnqueueOptions,
  ): Sending {
    const writing = this.#writeInOrder(transaction, contract, payload, options);
    // The transaction may commit although the send is not awaited.
    writing.catch((reason: unknown) => {
      const text = `${contract.name}: a send in a database transaction failed`;
      this.deps.logger.error(text, { error: errorMessage(reason) });
    });
    return writing;
  }

  /** The row is written immediately. Delaying the caller delays the commit, before which no relay sees the row. */
  async #writeInOrder(...write: Parameters<OutboxWriter['write']>): Sending {
    const [, contract, , options] = write;
    const earlier = this.#order.delayedSends(orderScope(contract, options));
    const job = await this.#writer.write(...write);
    if (earlier !== undefined) await this.attached.waitInTransaction(earlier);
    return job;
  }
}

function isExempt(channel: string, { outbox }: PublishOptions): boolean {
  return outbox !== undefined && !booleanOption(`${channel}: outbox`, outbox);
}
