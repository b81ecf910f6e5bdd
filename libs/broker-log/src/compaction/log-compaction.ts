import { ApiError, type Offset } from '@trunkline/kernel';
import { type CleanerCheckpoint, removeCleanerCheckpoint, writeCleanerCheckpoint } from './cleaner-checkpoint.js';
import { Cleaning, type CleaningResult } from './cleaning.js';
import { type CleaningPlan, isRollDue, planCleaning, policyOf } from './cleaning-plan.js';
import { CleaningInterrupted, type CleaningResources, type CompactedLog } from './compacted-log.js';

/** The errors of a read that retention or a truncation has overtaken. */
const OVERTAKEN_CODES: ReadonlySet<string> = new Set(['OFFSET_OUT_OF_RANGE', 'OFFSET_NOT_AVAILABLE']);

/** Compacts one log. `LogCleaner` decides when; docs/internals/compaction.md describes the design. */
export class LogCompaction {
  #running: { readonly abort: AbortController; readonly settled: Promise<unknown> } | undefined;
  /** Whether the last cleaning ended early because its key map was full. */
  #isUnfinished = false;

  constructor(
    private checkpoint: CleanerCheckpoint | undefined,
    private readonly log: CompactedLog,
  ) {}

  /** No key has more than one record below this offset. */
  get cleanOffset(): number {
    return this.checkpoint?.cleanOffset ?? 0;
  }

  /** Rolls the active segment if it is due, and returns what a cleaning would cover now. */
  async inspect(): Promise<CleaningPlan | undefined> {
    const { log } = this;
    if (!this.#isAvailable) return undefined;
    if (isRollDue(log.chain.active, log.status.config, log.options.clock.nowMs())) log.roll();
    await log.exclusively(async () => {
      // This also waits for rolled segments to be sealed. Those that were loaded from indexes lack a first timestamp.
      const oldestDirty = log.chain.all[log.chain.indexFor(this.cleanOffset)]!;
      if (this.#isAvailable && oldestDirty.sealed && oldestDirty.firstTimestamp < 0) await oldestDirty.resume();
    });
    // Recovery seals segments without advancing the recovery point.
    if (this.#isAvailable && log.status.recoveryPoint < log.chain.sealedEnd) await log.status.checkpoint();
    return this.#plan();
  }

  /**
   * Cleans what can be cleaned now, whether or not it is due. Resolves with undefined if there is nothing, or if the log
   * changed meanwhile. Rejects if the log is damaged, a batch cannot be decompressed or the disk fails.
   */
  async clean(resources: CleaningResources): Promise<CleaningResult | undefined> {
    const plan = this.#running === undefined ? this.#plan() : undefined;
    if (plan === undefined) return undefined;
    const abort = new AbortController();
    const result = this.#run(plan, resources, abort.signal).finally(() => (this.#running = undefined));
    this.#running = { abort, settled: result.catch(() => {}) };
    return result;
  }

  /** Interrupts a running cleaning. Returns undefined if there is none, and otherwise resolves when it has ended. */
  interrupt(): Promise<unknown> | undefined {
    this.#running?.abort.abort();
    return this.#running?.settled;
  }

  /** Called from the maintenance queue before the log is truncated to `to` or restarted there. */
  async beforeTruncation(to: Offset): Promise<void> {
    const { startOffset, endOffset } = this.log.status;
    // The cut may be at the start of the batch that contains `to`, so only a later segment is certain to be dirty.
    const segment = this.log.chain.all[this.log.chain.indexFor(to)]!;
    if (this.checkpoint === undefined || (to >= startOffset && segment.baseOffset >= this.cleanOffset)) return;
    if (to === endOffset) return;
    await removeCleanerCheckpoint(this.log.options);
    this.checkpoint = undefined;
  }

  get #isAvailable(): boolean {
    const { status } = this.log;
    return status.config.compacts && status.failed === undefined && !this.log.isStopped();
  }

  #plan(): CleaningPlan | undefined {
    if (!this.#isAvailable) return undefined;
    const { status, chain, options } = this.log;
    const { startOffset, recoveryPoint } = status;
    const committedEnd = status.replicatedEnd?.() ?? recoveryPoint;
    const plan = planCleaning({
      segments: chain.all.slice(chain.indexFor(startOffset)),
      startOffset,
      stableEnd: Math.min(
        recoveryPoint,
        status.transactions.firstUnstableOffset(committedEnd) ?? Infinity,
        committedEnd,
      ),
      checkpoint: this.checkpoint,
      policy: policyOf(status.config),
      mayExpire: status.isFullyReplicated?.() ?? true,
      nowMs: options.clock.nowMs(),
    });
    return plan !== undefined && this.#isUnfinished ? { ...plan, isDue: true } : plan;
  }

  async #run(
    plan: CleaningPlan,
    resources: CleaningResources,
    signal: AbortSignal,
  ): Promise<CleaningResult | undefined> {
    try {
      const result = await new Cleaning(this.log, plan, resources, signal).run();
      this.checkpoint = result.checkpoint;
      this.#isUnfinished = !result.isComplete;
      await writeCleanerCheckpoint(this.log.options, result.checkpoint);
      return result;
    } catch (reason) {
      const isOvertaken = reason instanceof ApiError && OVERTAKEN_CODES.has(reason.code);
      if (signal.aborted || isOvertaken || reason instanceof CleaningInterrupted) return undefined;
      throw reason;
    }
  }
}
