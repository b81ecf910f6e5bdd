import type { Channels } from '../../core/channels.js';
import type { PayloadCopy } from '../../core/messages/claims.js';
import { isPromise } from '../../core/contracts/codec.js';
import type { DeliveryTransaction, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { DeliveredMessage } from '../../core/messages/message.js';
import type { EnqueueOptions, SendOptions } from '../../core/options/send-options.js';
import type { FlowIds } from '../telemetry/flow-ids.js';
import type { SetUpWaits } from '../../core/lifetime/set-up-waits.js';
import type { MessageBuilder, OneWayContract, PreparedMessage } from './message-builder.js';
import type { SendBatcher } from './send-batcher.js';
import type { SendOrder } from './send-order.js';
import type { SendPipeline } from './send-pipeline.js';

export interface Delays {
  /** Resolves once the engine has stored the message. */
  send(message: OutgoingMessage, dueAtMs: number): Promise<void>;
}

interface SenderDependencies {
  readonly channels: Channels;
  readonly setUps: SetUpWaits;
  readonly sendPipeline: SendPipeline;
  readonly builder: MessageBuilder;
  readonly claimOrder: SendOrder;
  readonly batcher: SendBatcher;
  readonly delays: Delays;
  readonly flowIds: FlowIds;
}

/**
 * The send path of events and jobs: create the channel, run the send pipeline, build the message, and route it. A job's
 * options must have passed `checkJobOptions`.
 *
 * The methods throw or reject. They are not `async`, because each `async` layer would cost a promise per message.
 */
export class Sender {
  constructor(private readonly deps: SenderDependencies) {}

  /** Resolves once the engine has stored the message. A tracked queue passes its own `route`. */
  send(
    contract: OneWayContract,
    payload: unknown,
    options: EnqueueOptions,
    route = (prepared: PreparedMessage): Promise<unknown> => this.#route(contract, prepared, options),
  ): Promise<unknown> {
    const creating = this.deps.setUps.wait(contract.name, () => this.deps.channels.ready(contract));
    if (creating === undefined) return this.build(contract, payload, options, route);
    return creating.then(() => this.build(contract, payload, options, route));
  }

  /** Builds the message inside the send interceptors and passes it to `output`. Does not use the engine. */
  build(
    contract: OneWayContract,
    payload: unknown,
    options: EnqueueOptions,
    output: (prepared: PreparedMessage) => Promise<unknown>,
    onClaimed?: (copy: PayloadCopy) => void,
  ): Promise<unknown> {
    const { sendPipeline, builder, claimOrder, flowIds } = this.deps;
    const cause = flowIds.causeOf(options);
    return sendPipeline.run(
      contract.kind === 'queue' ? 'enqueue' : 'publish',
      contract,
      payload,
      options,
      (exchange) => {
        const hasOwnHeadersOnly = exchange.headers.size === 0;
        claimOrder.waiting.check(contract.name);
        const built = builder.build(contract, exchange, options, onClaimed);
        if (isPromise(built) || !claimOrder.waiting.isIdle) {
          const proceed = (prepared: PreparedMessage): Promise<unknown> => {
            flowIds.addTo(prepared.message, cause);
            return output(prepared);
          };
          const bytes = isPromise(built) ? 0 : built.message.value?.byteLength;
          return claimOrder.after(contract, options.key, built, proceed, bytes);
        }
        flowIds.addTo(built.message, cause, hasOwnHeadersOnly);
        return output(built);
      },
    );
  }

  /** A message goes into the transaction of its cause, to the delay log, or into the next batch. */
  #route({ name }: OneWayContract, prepared: PreparedMessage, options: SendOptions): Promise<void> {
    const { message, dueAtMs } = prepared;
    const transaction = transactionOf(options);
    if (transaction === undefined) {
      return dueAtMs === undefined ? this.deps.batcher.send(message) : this.deps.delays.send(message, dueAtMs);
    }
    checkTransactional(name, prepared);
    return transaction.publish([message]);
  }
}

/** The transaction of a send's cause, if that has one. */
export function transactionOf({ cause }: SendOptions): DeliveryTransaction | undefined {
  return cause instanceof DeliveredMessage ? cause.delivery.transaction : undefined;
}

/** Throws `UNSUPPORTED` if the message cannot be part of a transaction. */
export function checkTransactional(name: string, { message, dueAtMs }: PreparedMessage): void {
  if (dueAtMs === undefined && message.dedupe === undefined) return;
  const job = dueAtMs === undefined ? 'a job with dedupeMs' : 'a delayed job';
  const detail = `${name}: ${job} cannot be part of a transaction; omit cause to send it outside the transaction`;
  throw new TrunklineError('UNSUPPORTED', detail);
}
