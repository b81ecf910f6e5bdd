import { hiddenChannelProblem, subscriberProbe } from '../../core/companion-channels.js';
import type { BusEngine } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { completeTicketOf } from '../../core/messages/claims.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import { hasHadSubscriber } from '../../core/topic-of-group.js';
import type { PreparedMessage } from '../../pipeline/send/message-builder.js';
import type { Output } from '../../pipeline/send/pending-send.js';
import type { Uploads } from '../../pipeline/send/uploads.js';
import type { InOrder } from '../tracked/call-order.js';

interface DroppedPayloadsDependencies {
  readonly engine: BusEngine;
  readonly channel: string;
  readonly stored: EngineQueue;
  readonly uploads: Uploads;
}

/**
 * Deletes the large payload of a direct `enqueue` that has certainly added no job. Nothing may name that payload
 * afterwards, so an erasure could not find it.
 */
export class DroppedPayloads {
  constructor(private readonly deps: DroppedPayloadsDependencies) {}

  /** The output for one `enqueue` of the job `id`, which runs `send` through `inOrder`. */
  outputFor(id: string | undefined, options: TrackedEnqueueOptions, send: Output, inOrder: InOrder): Output {
    const sendUploaded = async (job: PreparedMessage): Promise<unknown> => {
      let sending: Promise<unknown> | undefined;
      const ordered = inOrder(() => (sending = Promise.try(send, job)));
      const isDecided = await ordered.then(() => true, isFull);
      // An enqueue that succeeds or finds the queue full without a send was merged with another one of its id.
      const isUnused = sending === undefined ? isDecided : await this.#isUnused(job, id, options, sending);
      if (isUnused) await this.deps.uploads.remove(job);
      return await ordered;
    };
    return (job) =>
      this.deps.uploads.ticketOf(job) === undefined
        ? inOrder(() => send(job), job.message.value?.byteLength)
        : sendUploaded(job);
  }

  async #isUnused(
    job: PreparedMessage,
    id: string | undefined,
    options: TrackedEnqueueOptions,
    sending: Promise<unknown>,
  ): Promise<boolean> {
    if (!(await sending.then((isAdded) => isAdded === false, isFull))) return false;
    // A duplicate by `dedupeMs` never enters the queue's log. A job that is dropped for its id or set does, and the store
    // does not report which of these was the reason.
    const isDuplicate = job.message.dedupe !== undefined && options.id === undefined && options.set === undefined;
    return isDuplicate || !(await this.#mayBeRead(job, id).catch(() => true));
  }

  /**
   * A subscriber of the queue's topic also receives the records that the store drops. And the job that has the id may be
   * this very one: a member of a cancelled set, or a record that the engine has written twice.
   */
  async #mayBeRead(job: PreparedMessage, id: string | undefined): Promise<boolean> {
    const { engine, channel, stored, uploads } = this.deps;
    if ((await hiddenChannelProblem(engine, channel, [subscriberProbe(channel)])) !== undefined) return true;
    if (await hasHadSubscriber(engine, channel)) return true;
    const holder = id === undefined ? undefined : (await stored.lookup(id, { withRecord: true }))?.record;
    return holder !== undefined && completeTicketOf(holder.headers)?.key === uploads.ticketOf(job)?.key;
  }
}

function isFull(reason: unknown): boolean {
  return reason instanceof TrunklineError && reason.code === 'QUEUE_FULL';
}
