import { JOB_LIMITS, type TenantChange, type TenantInfo } from '@trunkline/job-store';
import { shownNumber } from '@trunkline/kernel';
import { TrunklineError } from '../../core/errors/error.js';
import { limitProblem } from '../../core/options/group-limits.js';
import { typeName, wrongType } from '../../core/options/input-types.js';
import { checkInteger, notTracked } from '../../core/options/tracking-options.js';
import type { FailureRecords } from '../tracked/failure-records.js';
import type { ErasedTenant, TenantHandle, TenantLimitChanges, TenantStatus } from '../feature-types.js';
import { DELAY_MS_MAX } from '../../pipeline/send/job-options.js';
import type { UseQueue } from './feature-access.js';

/** See {@link TenantHandle}. */
export class StoredTenant implements TenantHandle {
  readonly #queue: string;
  readonly #use: UseQueue;

  constructor(
    queue: string,
    use: UseQueue,
    readonly name: string,
    /** Undefined for an untracked queue. */
    private readonly failures: FailureRecords | undefined,
  ) {
    this.#queue = queue;
    this.#use = use;
  }

  async setLimits(changes: TenantLimitChanges): Promise<void> {
    checkLimitChanges(this.#subject, changes);
    await this.#change(changes);
  }

  pause(): Promise<void> {
    return this.#change({ isPaused: true });
  }

  resume(): Promise<void> {
    return this.#change({ isPaused: false, holdMs: null });
  }

  async slow(forMs: number): Promise<void> {
    if (typeof forMs !== 'number' || !(forMs >= 0 && forMs <= DELAY_MS_MAX)) {
      const detail = `slow needs a number from 0 to ${DELAY_MS_MAX} ms (366 days), got ${shownNumber(forMs)}`;
      throw new TrunklineError('MISUSE', `${this.#subject}: ${detail}`);
    }
    await this.#change({ holdMs: Math.ceil(forMs) });
  }

  purge(): Promise<number> {
    return this.#use(({ stored }) => stored.purge({ states: ['delayed', 'waiting', 'retrying'], tenant: this.name }));
  }

  async erase(): Promise<ErasedTenant> {
    const { failures } = this;
    if (failures === undefined) throw notTracked(this.#queue, 'erase');
    return await this.#use(({ stored }) => failures.eraseTenant(this.#queue, stored, this.name));
  }

  async status(): Promise<TenantStatus | undefined> {
    const tenant = await this.#use(({ stored }) => stored.tenants.get(this.name));
    return tenant && tenantStatus(tenant);
  }

  get #subject(): string {
    return `${this.#queue}, tenant ${JSON.stringify(this.name)}`;
  }

  async #change(change: TenantChange): Promise<void> {
    if (await this.#use(({ stored }) => stored.tenants.change(this.name, change))) return;
    const detail = `at most ${JOB_LIMITS.tenantSettingsMax} tenants of a queue can have settings of their own`;
    throw new TrunklineError('QUEUE_FULL', `${this.#subject}: ${detail}; use tenantConcurrency and tenantRate`);
  }
}

export function tenantStatus({ name, counts, settings }: TenantInfo): TenantStatus {
  const { weight, concurrency, rate, isPaused = false, heldUntilMs } = settings;
  const limits = {
    ...(weight !== undefined && { weight }),
    ...(concurrency !== undefined && { concurrency }),
    ...(rate !== undefined && { rate: { ...rate } }),
  };
  return { name, counts, limits, isPaused, ...(heldUntilMs !== undefined && { slowedUntilMs: heldUntilMs }) };
}

function checkLimitChanges(subject: string, changes: TenantLimitChanges): void {
  if (typeName(changes) !== 'Object') throw wrongType(`${subject}: the limits`, 'an object', changes);
  for (const [name, value] of Object.entries(changes)) {
    if (name !== 'weight' && name !== 'concurrency' && name !== 'rate')
      throw new TrunklineError('MISUSE', `${subject}: there is no limit "${name}"; use weight, concurrency, rate`);
    if (value === undefined || value === null) continue;
    if (name === 'weight') checkInteger(`${subject}: weight`, value, JOB_LIMITS.tenantWeightMax);
    else {
      const problem = limitProblem(name === 'rate' ? 'tenantRate' : 'tenantConcurrency', value);
      if (problem !== undefined) throw new TrunklineError('MISUSE', `${subject}: ${name}${problem}`);
    }
  }
}
