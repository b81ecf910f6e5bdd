import { JOB_HEADER } from '@trunkline/job-store';
import type { Clock } from '@trunkline/kernel';
import type { DeliveryTracker } from '../../../pipeline/consume/delivery-tracker.js';
import { FinishingCount } from '../../../pipeline/consume/finishing-count.js';
import { parseExactly } from '../../../core/contracts/large-integers.js';
import type { Delivery } from '../../../core/engine.js';
import { RetryLater, TrunklineError } from '../../../core/errors/error.js';
import { HEADER, headerNumber } from '../../../core/messages/headers.js';
import { positionOf } from '../../../core/messages/log-position.js';
import { type DeliveredMessage, headerText } from '../../../core/messages/message.js';
import { EXPIRED, OUTAGE_RETRY_MS, jobError, stateOutage } from '../../tracked/job-errors.js';
import type { InvalidValues } from '../../tracked/invalid-values.js';
import type { PayloadEncoder } from '../../../pipeline/send/payload-encoder.js';
import { AttemptWriter } from '../../tracked/attempt-writer.js';
import { storeMessage, storeStack } from './attachments.js';
import { type AttemptOutputs, JobAttempt } from './job-attempt.js';
import { type FailureNotes, MESSAGE_ATTACHMENT, type Outcome, type StoredResult, attachmentKey } from './operations.js';
import { JOB_ID_LENGTH_MAX } from '../../../core/options/tracking-options.js';
import type { JobSender } from './job-sender.js';
import type { StateReader } from './state-reader.js';
import type { StateWriter } from './state-writer.js';
import { TransactionalOutcomes } from './transactional-outcomes.js';
import type { AnyTrackedQueue, JobError } from '../../tracked/job-types.js';

/** Longer results are attachments, so that no process keeps them in memory. */
const INLINE_RESULT_BYTES_MAX = 128;
const ENQUEUE_ID_LENGTH_MAX = 300;
const CLOCK_SKEW_MS = 60_000;
/** A successor waits this much longer each time, so that its deliveries last for hours. */
const PREDECESSOR_WAIT_MS = 20;
const UNSTORED_MAX = 1_000;

/** The job that a message belongs to. */
interface JobReference {
  readonly id: string;
  readonly enqueueId: string;
  /** False for a message of an untracked sender, an outbox or a redrive. */
  readonly isReserved: boolean;
}

/** The worker's side of a tracked queue. It decides from the state log whether a message runs, and records the outcome. */
export class JobTracker implements DeliveryTracker {
  readonly finishing = new FinishingCount();
  readonly commits: TransactionalOutcomes;
  /** The owner of each attempt that failed, until the pipeline has decided what follows. */
  readonly #failedOwners = new WeakMap<Delivery, string>();
  /** By enqueue id, the successful attempts whose outcome was not stored. Their redelivery only stores it. */
  readonly #unstored = new Map<string, JobAttempt>();
  #lastDelivery: Delivery | undefined;
  #lastReference: JobReference | undefined;

  constructor(
    private readonly queue: AnyTrackedQueue,
    private readonly writer: StateWriter,
    private readonly reader: StateReader,
    private readonly sender: Pick<JobSender, 'isUncommitted'>,
    private readonly encoder: PayloadEncoder,
    private readonly clock: Clock,
    private readonly invalid: InvalidValues,
    private readonly outputs?: AttemptOutputs,
  ) {
    this.commits = new TransactionalOutcomes(clock, writer, reader);
  }

  async prepare(): Promise<void> {
    await this.reader.commit(['keep', this.queue.keepFinishedMs, this.queue.keepFinishedCount]);
  }

  /** The table may lag, so a message is dropped only after a write has been read back. */
  admit(delivery: Delivery): true | Promise<boolean> {
    const { id, enqueueId, isReserved } = this.#referenceOf(delivery);
    if (this.reader.table.isActive(id, enqueueId)) return true;
    return this.#reportingOutage(async () => {
      // A committed transaction is never redelivered, so an outcome that was recorded for this message is void.
      if (delivery.transaction !== undefined) void this.writer.write(['reopen', id, enqueueId, positionOf(delivery)]);
      if (isReserved) await this.reader.commit();
      // If the state log was lost, it lacks the reservations of the messages that are older than its successor.
      const skewMs = this.reader.hasSeenLoss ? 0 : CLOCK_SKEW_MS;
      const isUnknown = !isReserved || delivery.timestampMs < this.reader.table.createdAtMs - skewMs;
      if (isUnknown) await this.reader.commit(['adopt', id, enqueueId, delivery.timestampMs]);
      return this.reader.table.isActive(id, enqueueId);
    });
  }

  async run(message: DeliveredMessage, handle: () => unknown): Promise<boolean> {
    const { delivery } = message;
    const { id, enqueueId } = this.#referenceOf(delivery);
    const { reader } = this;
    const attempt = new JobAttempt(this.writer, id, enqueueId, this.writer.token(), this.invalid);
    const position = positionOf(delivery);
    // Its `start` would discard a successor whose predecessor has committed, but still has the id.
    if (reportsCommit(delivery) && (await this.#reportingOutage(() => this.commits.precedes(id, enqueueId)))) {
      throw new RetryLater(delivery.attempt * PREDECESSOR_WAIT_MS, `the previous job "${id}" is still finishing`);
    }
    try {
      if (delivery.transaction !== undefined) void this.writer.write(['reopen', id, enqueueId, position]);
      await reader.commit(['start', id, enqueueId, attempt.owner, position]);
      if (this.queue.keepPayloads && !reader.hasAttachment(attachmentKey(MESSAGE_ATTACHMENT, enqueueId, id)))
        await this.#storeMessage(delivery);
      if (this.outputs !== undefined) await this.#openOutput(this.outputs, attempt, message);
    } catch (reason) {
      throw this.#outage(reason);
    }
    if (!reader.table.isActive(id, enqueueId)) return false;
    if (message.aborted !== undefined) throw message.aborted;
    let isRevoked = false;
    const listener = (): void => {
      if (!this.#isRevoked(id, enqueueId)) return;
      isRevoked = true;
      const detail = `${this.queue.name}: job "${id}" was cancelled, replaced or finished by another worker`;
      message.abort(new TrunklineError('JOB_CANCELLED', detail));
    };
    message.job = attempt;
    this.commits.awaitCommit(delivery, () => this.sender.isUncommitted(delivery.transaction, id));
    reader.listen(id, listener);
    try {
      const earlier = this.#unstored.get(enqueueId);
      if (earlier?.id === id) {
        this.#unstored.delete(enqueueId);
        attempt.result = earlier.result;
      } else await handle();
      if (attempt.output !== undefined) await attempt.end();
    } catch (reason) {
      await attempt.end()?.catch(() => {}); // The next attempt continues from the last checkpoint.
      this.#failedOwners.set(delivery, attempt.owner);
      if (message.awaitsBatch && message.aborted !== undefined) await this.#leftBatch(attempt, message.aborted);
      if (!isRevoked) throw reason;
    } finally {
      reader.unlisten(id, listener);
    }
    if (isRevoked) {
      await delivery.transaction?.restart();
      return false;
    }
    try {
      await this.#complete(attempt, delivery, position);
    } catch (reason) {
      // A new attempt discards the transaction and the output of this one.
      const hasOnlyResult = delivery.transaction === undefined && attempt.output === undefined;
      if (reason instanceof RetryLater && hasOnlyResult) this.#rememberUnstored(attempt);
      throw reason;
    }
    if (!reportsCommit(delivery) || !this.#isRevoked(id, enqueueId)) return true;
    await delivery.transaction?.restart(); // It was cancelled while its outcome was being stored.
    return false;
  }

  /**
   * Records a job as retrying after it was aborted while waiting for its batch. The job's `start` is already written,
   * and the state log has no operation that undoes that. If the job stayed `running`, a purge would miss it for as long
   * as its worker is paused.
   */
  async #leftBatch({ id, enqueueId, owner }: JobAttempt, reason: unknown): Promise<void> {
    try {
      await this.writer.write(['retry', id, enqueueId, owner, jobError(reason)]);
    } catch {
      // The next attempt corrects the state, or reports the outage.
    }
  }

  async #complete(attempt: JobAttempt, delivery: Delivery, position: string): Promise<void> {
    const { id, enqueueId, owner } = attempt;
    const result = this.#storeResult(attempt, delivery);
    const stored = result instanceof Promise ? await result : result;
    const finished = this.#finish(delivery, ['complete', id, enqueueId, owner, position, stored]);
    // The next job takes the slot now, so its `start` follows this `complete` in the same write.
    this.finishing.increase();
    try {
      await finished;
    } finally {
      this.finishing.decrease();
    }
  }

  /** The oldest gives way, because a job that has moved to another worker never returns. */
  #rememberUnstored(attempt: JobAttempt): void {
    const [oldest] = this.#unstored.set(attempt.enqueueId, attempt).keys();
    if (this.#unstored.size > UNSTORED_MAX) this.#unstored.delete(oldest!);
  }

  async #openOutput(outputs: AttemptOutputs, attempt: JobAttempt, message: DeliveredMessage): Promise<void> {
    const entry = this.reader.table.get(attempt.id);
    if (entry === undefined) return;
    const job = await outputs.open({ id: attempt.id, enqueuedAtMs: entry.enqueuedAtMs, attempt: entry.attempt });
    if (job.checkpoint !== undefined) attempt.checkpoint = parseExactly(job.checkpoint);
    attempt.output = new AttemptWriter(this.clock, this.queue, job, message, () => attempt.hasEnded);
  }

  /** A job that a lost state log has forgotten is not revoked. */
  #isRevoked(id: string, enqueueId: string): boolean {
    const { table, hasSeenLoss } = this.reader;
    return !table.isActive(id, enqueueId) && !(hasSeenLoss && table.get(id) === undefined);
  }

  async markRetrying(delivery: Delivery, reason: unknown, maxAttempts: number, delayMs: number): Promise<void> {
    const owner = this.#failedOwners.get(delivery);
    if (owner === undefined) return;
    const { id, enqueueId } = this.#referenceOf(delivery);
    const hasStack = await storeStack(this.writer, id, enqueueId, reason);
    const notes = { maxAttempts, hasStack, retryAtMs: Math.ceil(this.clock.nowMs() + delayMs) };
    try {
      await this.writer.write(['retry', id, enqueueId, owner, jobError(reason), notes]);
    } catch {
      // The next attempt corrects the state, or reports the outage.
    }
  }

  markExpired(delivery: Delivery): Promise<void> {
    return this.#fail(delivery, EXPIRED, {});
  }

  async markFailed(delivery: Delivery, reason: unknown, maxAttempts: number): Promise<void> {
    const { id, enqueueId } = this.#referenceOf(delivery);
    const hasStack = await storeStack(this.writer, id, enqueueId, reason);
    await this.#fail(delivery, jobError(reason), { maxAttempts, hasStack });
  }

  async #fail(delivery: Delivery, error: JobError, notes: FailureNotes): Promise<void> {
    const { id, enqueueId } = this.#referenceOf(delivery);
    await this.#reportingOutage(() => this.#storeMessage(delivery));
    const owner = this.#failedOwners.get(delivery) ?? '';
    await this.#finish(delivery, ['fail', id, enqueueId, owner, positionOf(delivery), error, notes]);
  }

  async #storeMessage(delivery: Delivery): Promise<void> {
    const { id, enqueueId } = this.#referenceOf(delivery);
    await storeMessage(this.writer, id, enqueueId, delivery).catch((reason: unknown) => {
      // Without its message the job cannot be retried, but it must still finish.
      if (TrunklineError.from(reason).code !== 'MESSAGE_TOO_LARGE') throw reason;
    });
  }

  /** A message is acknowledged only once its outcome is stored, so a job never stays `running` without a message. */
  async #finish(delivery: Delivery, operation: Outcome): Promise<void> {
    try {
      if (reportsCommit(delivery)) return await this.commits.applyAfterCommit(delivery, operation);
      await this.reader.commit(operation);
    } catch (reason) {
      throw this.#outage(reason);
    }
    if (!this.reader.table.isActive(operation[1], operation[2])) return;
    throw new RetryLater(OUTAGE_RETRY_MS, `${this.queue.name}: another worker has taken over job "${operation[1]}"`);
  }

  #storeResult({ id, enqueueId, owner, result }: JobAttempt, delivery: Delivery): StoredResult | Promise<StoredResult> {
    const { name, result: codec, keepFinishedMs } = this.queue;
    if (codec === undefined || result === undefined) return null;
    const headers = new Map<string, Uint8Array>();
    let packed: Uint8Array | Promise<Uint8Array>;
    try {
      packed = this.encoder.pack(codec, name, result as never, headers, {
        dueAtMs: this.clock.nowMs() + keepFinishedMs,
      });
    } catch (reason) {
      this.invalid.dropResult(this.queue, reason);
      return null;
    }
    // The state log has no field for a kind, and the job store needs it to decode an imported result.
    const kind = delivery.headers.get(JOB_HEADER.kind);
    if (kind !== undefined) headers.set(JOB_HEADER.kind, kind);
    else if (packed instanceof Uint8Array && packed.byteLength <= INLINE_RESULT_BYTES_MAX)
      return String.fromCharCode(...packed);
    return Promise.resolve(packed)
      .then((value) => this.writer.put(attachmentKey(owner, enqueueId, id), value, headers))
      .then(
        () => ({ attachment: owner }),
        (reason: unknown) => {
          if (TrunklineError.from(reason).code !== 'MESSAGE_TOO_LARGE') throw this.#outage(reason);
          this.invalid.dropResult(this.queue, reason);
          return null;
        },
      );
  }

  async #reportingOutage<T>(action: () => Promise<T>): Promise<T> {
    try {
      return await action();
    } catch (reason) {
      throw this.#outage(reason);
    }
  }

  #outage(reason: unknown): RetryLater {
    return stateOutage(this.queue.name, reason);
  }

  /** `admit` and `run` usually follow each other, so the last reference is cached. */
  #referenceOf(delivery: Delivery): JobReference {
    if (this.#lastDelivery !== delivery || this.#lastReference === undefined)
      this.#lastReference = referenceOf(delivery);
    this.#lastDelivery = delivery;
    return this.#lastReference;
  }
}

function reportsCommit({ transaction }: Delivery): boolean {
  return transaction?.onOutcome !== undefined;
}

/** Headers are untrusted. Without a usable one, the message's position identifies it. */
function referenceOf(delivery: Delivery): JobReference {
  const { headers } = delivery;
  const given = headerText(headers, HEADER.jobId) ?? headerText(headers, HEADER.ceId);
  const id = given && given.length <= JOB_ID_LENGTH_MAX ? given : positionOf(delivery);
  const enqueueId = headerText(headers, HEADER.jobRun);
  const redrives = headerNumber(headers, HEADER.redrives);
  if (enqueueId !== undefined && redrives === undefined && id === given && isUsable(enqueueId))
    return { id, enqueueId, isReserved: true };
  // A position is the last resort, because the retries of Kafka's share groups are copies at other offsets.
  const eventId = headerText(headers, HEADER.ceId) ?? '';
  const origin = redrives === undefined || eventId === '' ? eventId : `${enqueueId ?? eventId}~${redrives}`;
  return { id, enqueueId: isUsable(origin) ? origin : positionOf(delivery), isReserved: false };
}

function isUsable(enqueueId: string): boolean {
  return enqueueId !== '' && enqueueId.length <= ENQUEUE_ID_LENGTH_MAX && !enqueueId.includes(' ');
}
