import type { ChannelNames } from '../core/channel-names.js';
import { isTracked } from '../core/contracts/contract.js';
import { roleOfContract } from '../core/engine-roles.js';
import { checkContract } from '../core/options/input-types.js';
import type { TrackedEnqueueOptions } from '../core/options/send-options.js';
import type { SendLimit } from '../core/send-limit.js';
import { copyOptions } from '../pipeline/send/copy-options.js';
import { checkJobOptions } from '../pipeline/send/job-options.js';
import type { OneWayContract } from '../pipeline/send/message-builder.js';
import { PendingSend, type Route } from '../pipeline/send/pending-send.js';
import { checkTransactionServer } from '../pipeline/send/transaction-check.js';
import { enqueue } from '../queues/enqueue.js';
import type { AnyQueue } from '../queues/queue-backend.js';
import type { EnqueuedJob } from '../queues/tracked/job-types.js';
import type { Components } from './components.js';
import type { LastSends } from './lifecycle/last-sends.js';
import type { Lifecycle } from './lifecycle/lifecycle.js';
import type { OutboxRouter } from './outbox/outbox-router.js';

type Method = 'publish' | 'enqueue';
type Sending = Promise<EnqueuedJob | void>;

/** Implements `bus.publish` and `bus.enqueue`: chooses the route of each send, and lets the shutdown wait for it. */
export class Sends {
  constructor(
    private readonly deps: Pick<Components, 'engine' | 'uniqueId' | 'sendQueues' | 'sender' | 'stores'>,
    private readonly lifecycle: Lifecycle,
    private readonly lastSends: LastSends,
    private readonly outbox: OutboxRouter | undefined,
  ) {}

  /** This method is not `async`, which would keep the caller's object until the engine has stored the message. */
  send(
    method: Method,
    names: ChannelNames,
    given: OneWayContract,
    payload: unknown,
    shared: TrackedEnqueueOptions,
  ): Sending {
    try {
      checkContract(given);
      const contract = names.of(given);
      const options = copyOptions(shared);
      const transaction = this.outbox?.transactionFor(contract, options);
      if (transaction !== undefined) return this.outbox!.write(transaction, contract, payload, options);
      this.lifecycle.connectionFor(contract);
      if (contract.kind === 'queue') checkJobOptions(contract, options);
      const limit = this.deps.sender.waitingOn(roleOfContract(contract));
      // A queued send keeps its memory until the end of the tick, even if it is refused. A burst could exhaust the heap.
      if (this.deps.sendQueues.has(contract.name)) limit.check(contract.name);
      const withId =
        isTracked(contract) && options.id === undefined ? { ...options, id: this.deps.uniqueId() } : options;
      return this.#run(method, new PendingSend(this.deps.sender, contract, payload, withId), options, limit);
    } catch (reason) {
      return Promise.reject(reason);
    }
  }

  async #run(method: Method, send: PendingSend, options: TrackedEnqueueOptions, limit: SendLimit): Sending {
    const { outbox, lastSends } = this;
    const { contract } = send;
    const direct: Route<unknown> = (each) => this.#toEngine(method, each, options);
    const route: Route<unknown> = outbox ? (each) => outbox.afterRows(contract, options, () => direct(each)) : direct;
    lastSends.started(contract.name);
    try {
      const outcome = await send.run(route, limit);
      return method === 'enqueue' && isTracked(contract) ? (outcome as EnqueuedJob) : undefined;
    } finally {
      lastSends.ended();
    }
  }

  #toEngine(method: Method, send: PendingSend, options: TrackedEnqueueOptions): Promise<unknown> {
    const { engine, sender, stores } = this.deps;
    send.connection = this.lifecycle.connectionFor(send.contract); // The bus may have closed during a wait for the outbox.
    if (send.connection === undefined) checkTransactionServer(engine, send.contract.name, options);
    if (method === 'publish') return sender.toChannel(send);
    return stores.send(send.contract as AnyQueue, send, (store) => enqueue(engine, store, send, options));
  }
}
