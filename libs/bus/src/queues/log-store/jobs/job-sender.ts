import { jobOptionsOf } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import type { DeliveryTransaction, OutgoingMessage } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { HEADER } from '../../../core/messages/headers.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import { SendLimit } from '../../../core/send-limit.js';
import type { Delays } from '../delays/delays.js';
import type { PreparedMessage } from '../../../pipeline/send/message-builder.js';
import type { SendBatcher } from '../../../pipeline/send/send-batcher.js';
import { checkHeaders } from '../../../pipeline/send/send-checks.js';
import { storeMessage } from './attachments.js';
import type { Condition } from './operations.js';
import type { PendingBatch, StateWriter } from './state-writer.js';

export interface JobSenderDependencies extends Pick<BusContext, 'limits' | 'logger'> {
  readonly batcher: SendBatcher;
  readonly delays: Pick<Delays, 'send'>;
}

/** The jobs of one batch share an enqueue id, which saves memory in every reader. Their own ids differ. */
interface SharedEnqueueId {
  readonly batch: PendingBatch;
  readonly enqueueId: string;
  readonly header: Uint8Array;
  readonly ids: Set<string>;
}

/**
 * Sends a tracked job in three steps: reserve, publish, add. Only `add` takes the id, so a sender that crashes before it
 * blocks nothing. If the message was published by then, its worker adds the job. A sender never reads the state.
 */
export class JobSender {
  #shared: SharedEnqueueId | undefined;
  /** The enqueue id of each job that an open transaction has enqueued. */
  readonly #uncommitted = new WeakMap<DeliveryTransaction, Map<string, string>>();
  readonly #pending: SendLimit;

  constructor(
    private readonly deps: JobSenderDependencies,
    private readonly writer: StateWriter,
    private readonly keepsPayloads = false,
  ) {
    this.#pending = new SendLimit(deps.limits, 'pending');
  }

  /** Resolves with the job's enqueue id. */
  async send(
    id: string,
    condition: Condition,
    { message, dueAtMs }: PreparedMessage,
    transaction?: DeliveryTransaction,
  ): Promise<string> {
    const { writer } = this;
    const { limits, batcher, delays } = this.deps;
    if (transaction !== undefined && dueAtMs !== undefined) {
      const detail = 'a delayed job cannot be part of a transaction; omit cause to send it outside the transaction';
      throw new TrunklineError('UNSUPPORTED', `${writer.queue}: ${detail}`);
    }
    const earlier = transaction && this.#uncommitted.get(transaction)?.get(id);
    if (earlier !== undefined && condition === 'skip') return earlier;
    const bytes = message.value?.byteLength ?? 0;
    this.#pending.check(writer.queue, bytes);
    const { batch, enqueueId, header } = this.#enqueueIdFor(id);
    (message.headers as Map<string, Uint8Array>).set(HEADER.jobRun, header);
    checkHeaders(message, limits, dueAtMs !== undefined);
    const reserve = ['reserve', id, enqueueId, condition, dueAtMs ?? 0] as const;
    const maxAttempts = message.headers.has(HEADER.jobRetry) ? jobOptionsOf(message.headers).maxAttempts : undefined;
    batch.operations.push(maxAttempts === undefined ? reserve : [...reserve, maxAttempts]);
    this.#pending.add(bytes);
    try {
      await batch.stored;
      if (transaction !== undefined) return await this.#sendInTransaction(id, enqueueId, message, transaction);
      await (dueAtMs === undefined ? batcher.send(message) : delays.send(message, dueAtMs));
      // The copy comes second: a full engine accepts it, so that of a rejected job would only take more space.
      if (dueAtMs !== undefined) await storeMessage(writer, id, enqueueId, message);
      else if (this.keepsPayloads) await this.#keepPayload(id, enqueueId, message);
      await writer.write(['add', id, enqueueId]);
      return enqueueId;
    } catch (reason) {
      // It has no effect if the job was added after all.
      void this.#writeOrWarn('release', id, enqueueId);
      throw TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    } finally {
      this.#pending.remove(bytes);
    }
  }

  /** Whether this transaction has enqueued a job with the id that is not added yet. */
  isUncommitted(transaction: DeliveryTransaction | undefined, id: string): boolean {
    return transaction !== undefined && this.#uncommitted.get(transaction)?.has(id) === true;
  }

  idle(): Promise<void> {
    return this.#pending.idle();
  }

  /** A reservation stays if the transaction's outcome is not a known commit: the message may exist nevertheless. */
  async #sendInTransaction(
    id: string,
    enqueueId: string,
    message: OutgoingMessage,
    transaction: DeliveryTransaction,
  ): Promise<string> {
    await transaction.publish([message]);
    if (this.keepsPayloads) await this.#keepPayload(id, enqueueId, message);
    if (transaction.onOutcome === undefined) return enqueueId;
    const enqueueIds = this.#uncommitted.get(transaction) ?? new Map<string, string>();
    // Both messages become visible together, and a worker could add the replaced one last.
    const replaced = enqueueIds.get(id);
    if (replaced !== undefined) await this.writer.write(['release', id, replaced]);
    this.#uncommitted.set(transaction, enqueueIds.set(id, enqueueId));
    transaction.onOutcome(async (isCommitted) => {
      enqueueIds.delete(id);
      if (isCommitted) await this.#writeOrWarn('add', id, enqueueId);
    });
    return enqueueId;
  }

  /** The job may be running already, so this must not fail its send. Its worker stores a copy that is missing. */
  #keepPayload(id: string, enqueueId: string, message: OutgoingMessage): Promise<void> {
    return storeMessage(this.writer, id, enqueueId, message).catch(() => {});
  }

  async #writeOrWarn(kind: 'add' | 'release', id: string, enqueueId: string): Promise<void> {
    try {
      await this.writer.write([kind, id, enqueueId]);
    } catch (reason) {
      if (kind === 'release') return; // The caller gets the error of its send.
      const text = `${this.writer.queue}: a job cannot be looked up until a worker receives it`;
      this.deps.logger.warn(text, { id, error: errorMessage(reason) });
    }
  }

  #enqueueIdFor(id: string): SharedEnqueueId {
    const batch = this.writer.batch();
    if (this.#shared?.batch !== batch || this.#shared.ids.has(id)) {
      const enqueueId = this.writer.token();
      this.#shared = { batch, enqueueId, header: utf8(enqueueId), ids: new Set() };
    }
    this.#shared.ids.add(id);
    return this.#shared;
  }
}
