import type { JobCleaning } from '@trunkline/job-store';
import { type Timer, workersGroup } from '@trunkline/kernel';
import { deadLetterChannels } from '../../core/dead-letter-channels.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import type { ErasedTenant } from '../../queues/feature-types.js';
import type { FailedJobActions, FailureCheck, FailureRecords } from '../../queues/tracked/failure-records.js';
import { discardTenantLetters } from './discard.js';
import { FailedJobs } from './failed-jobs.js';
import { type FailureDependencies, GroupFailures } from './group-failures.js';
import { HookCheck } from './hook-check.js';
import { PayloadRemoval } from './payload-removal.js';
import { RunningRepairs } from './running-repairs.js';
import { eraseTenant } from './tenant-erasure.js';

/** How long a group's index is reused, so that a series of actions reads each dead letter once. */
const KEEP_MS = 300_000;

/** See {@link FailureRecords}. It holds nothing until a failure is acted on. */
export class FailureRegistry implements FailureRecords {
  readonly #groups = new Map<string, { readonly failures: GroupFailures; readonly timer: Timer }>();
  readonly #closing = new AbortController();
  readonly #repairs = new RunningRepairs();

  /** The dependencies are resolved on first use, because the stores depend on this object. */
  constructor(private readonly deps: () => Omit<FailureDependencies, 'signal' | 'repairs'>) {}

  of(group: string): GroupFailures {
    const known = this.#groups.get(group);
    if (known !== undefined) return known.failures;
    const deps = { ...this.deps(), signal: this.#closing.signal, repairs: this.#repairs };
    const failures = new GroupFailures(deps, group);
    if (!deps.signal.aborted)
      this.#groups.set(group, { failures, timer: deps.clock.after(KEEP_MS, () => this.#groups.delete(group)) });
    return failures;
  }

  failedJobs(queue: string): FailedJobActions {
    return new FailedJobs(this.of(workersGroup(queue)));
  }

  async cleanWithPayloads(queue: string, cleaning: JobCleaning, clean: () => Promise<number>): Promise<number> {
    const payloads = new PayloadRemoval(this.of(workersGroup(queue)));
    await payloads.noteJobs((jobs) => jobs.list(cleaning, [cleaning.state]), cleaning);
    const count = await clean();
    await payloads.finish();
    return count;
  }

  eraseTenant(queue: string, stored: EngineQueue, tenant: string): Promise<ErasedTenant> {
    return eraseTenant(this.of(workersGroup(queue)), stored, tenant);
  }

  discardLettersOf(queue: string, tenant: string, origin: string): Promise<number> {
    return discardTenantLetters(this.of(workersGroup(queue)), tenant, (letter) => letter.origin === origin);
  }

  prepareRetries(queue: string): void {
    // A worker may lack the right to create the channel. The first retry then creates it, or reports the cause.
    this.deps()
      .channels.create([deadLetterChannels(workersGroup(queue)).markers])
      .catch(() => {});
  }

  checkFor(queue: string, isTracked: boolean): FailureCheck {
    return new HookCheck(() => this.of(workersGroup(queue)), isTracked, this.deps().clock.nowMs());
  }

  drain(): Promise<void> {
    return this.#repairs.drain();
  }

  close(): void {
    this.#closing.abort();
    for (const { timer } of this.#groups.values()) timer.cancel();
    this.#groups.clear();
  }
}
