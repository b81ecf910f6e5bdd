import { type Clock, type Timer, fromUtf8, utf8 } from '@trunkline/kernel';
import type { Delivery } from '../../../core/engine.js';
import { errorMessage } from '../../../core/errors/thrown-value.js';
import { OUTCOME_ATTACHMENT, type Outcome, attachmentKey, attachmentOwner } from './operations.js';
import type { StateReader } from './state-reader.js';
import { NO_HEADERS, type StateWriter } from './state-writer.js';

const RETRY_MS = 1_000;

/**
 * Records the outcomes of a transactional worker only after their commit. The state log cannot be part of the
 * transaction, because an open one would block all its readers. An outcome is therefore first stored as an attachment,
 * which changes no job. If the worker crashes after the commit, the partition's next owner applies it.
 */
export class TransactionalOutcomes {
  /** By `channel/partition`, the committed offset before which outcomes may not be applied yet. */
  readonly #unchecked = new Map<string, number>();
  /** The stored outcomes that wait for the commit of their delivery. */
  readonly #uncommitted = new WeakMap<Delivery, Outcome>();
  #isRecovering = false;
  #timer: Timer | undefined;
  #failure: string | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly writer: StateWriter,
    private readonly reader: StateReader,
  ) {}

  /** Why committed outcomes cannot be applied; undefined if they can. */
  readonly problem = (): string | undefined => this.#failure;

  /** Resolves once the outcome is stored, so that the delivery may commit. Its transaction must have `onOutcome`. */
  async applyAfterCommit(delivery: Delivery, outcome: Outcome): Promise<void> {
    const [, id, enqueueId] = outcome;
    await this.writer.put(attachmentKey(OUTCOME_ATTACHMENT, enqueueId, id), utf8(JSON.stringify(outcome)), NO_HEADERS);
    this.#uncommitted.set(delivery, outcome);
    this.awaitCommit(delivery);
  }

  /**
   * Listeners run in order, so an outcome usually follows the jobs that its handler has enqueued. If one of those has the
   * job's own id, the outcome must free that first: call this before the handler, with `applies` testing for that case.
   */
  awaitCommit(delivery: Delivery, applies: () => boolean = () => true): void {
    const { transaction, channel, partition, offset } = delivery;
    transaction?.onOutcome?.(async (isCommitted) => {
      if (isCommitted && !applies()) return;
      const outcome = this.#uncommitted.get(delivery);
      this.#uncommitted.delete(delivery);
      if (!isCommitted || outcome === undefined) return;
      await this.#apply(outcome).catch(() => this.committedUpTo(channel, partition, offset + 1));
    });
  }

  /** Whether another job has this id, and its outcome is stored but not yet applied. */
  async precedes(id: string, enqueueId: string): Promise<boolean> {
    const isTaken = (): boolean => (this.reader.table.unfinished.get(id)?.run ?? enqueueId) !== enqueueId;
    if (!isTaken()) return false;
    await this.reader.commit();
    const holder = this.reader.table.unfinished.get(id)?.run ?? '';
    return isTaken() && this.#unappliedKeys().includes(attachmentKey(OUTCOME_ATTACHMENT, holder, id));
  }

  /** Applies the stored outcomes of a partition's messages before `offset`. It retries until it succeeds. */
  committedUpTo(channel: string, partition: number, offset: number): void {
    this.#unchecked.set(`${channel}/${partition}`, offset);
    if (this.#isRecovering) return;
    this.#isRecovering = true;
    void this.#recover();
  }

  close(): void {
    this.#timer?.cancel();
  }

  async #recover(): Promise<void> {
    try {
      while (this.#unchecked.size > 0) {
        await this.reader.commit();
        const offsets = new Map(this.#unchecked);
        await Promise.all(this.#unappliedKeys().map((key) => this.#applyIfCommitted(key, offsets)));
        for (const [name, offset] of offsets) if (this.#unchecked.get(name) === offset) this.#unchecked.delete(name);
      }
      this.#failure = undefined;
      this.#isRecovering = false;
    } catch (reason) {
      this.#failure = `the outcomes of committed jobs cannot be recorded: ${errorMessage(reason)}`;
      if (!this.reader.isClosed) this.#timer = this.clock.after(RETRY_MS, () => void this.#recover());
    }
  }

  #unappliedKeys(): string[] {
    return this.reader.attachmentKeys(OUTCOME_ATTACHMENT).filter((key) => {
      const { id, enqueueId } = attachmentOwner(key);
      return this.reader.table.isActive(id, enqueueId);
    });
  }

  async #applyIfCommitted(key: string, offsets: ReadonlyMap<string, number>): Promise<void> {
    const value = (await this.reader.attachment(key))?.value;
    if (value === undefined || value === null) return;
    const outcome = JSON.parse(fromUtf8(value)) as Outcome;
    const position = outcome[4];
    const offsetAt = position.lastIndexOf('/') + 1;
    const committed = offsets.get(position.slice(0, offsetAt - 1)) ?? 0;
    if (Number(position.slice(offsetAt)) < committed) await this.#apply(outcome);
  }

  /** The commit has decided between the attempts, so the outcome has no owner that a later `start` could fence. */
  async #apply(outcome: Outcome): Promise<void> {
    await this.reader.commit(outcome.with(3, '') as unknown as Outcome);
  }
}
