import { fromUtf8, utf8 } from '@trunkline/kernel';
import { JOB_LIMITS } from './limits.js';
import type { TenantChange, TenantDefaults, TenantRate, TenantSettings } from './tenant-types.js';

/** Throws a `RangeError` unless a store can apply the change. */
export function checkTenantChange(name: string, change: TenantChange): void {
  checkName('tenant', name, JOB_LIMITS.tenantBytesMax);
  checkTenantDefaults({ concurrency: change.concurrency ?? undefined, rate: change.rate ?? undefined });
  const [weight, holdMs] = [change.weight ?? 1, change.holdMs ?? 0];
  if (!Number.isInteger(weight) || weight < 1 || weight > JOB_LIMITS.tenantWeightMax) {
    throw new RangeError(`a tenant's weight must be an integer from 1 to ${JOB_LIMITS.tenantWeightMax}, got ${weight}`);
  }
  if (holdMs !== 0 && !isPositive(holdMs)) {
    throw new RangeError(`a tenant's holdMs must be a finite, non-negative number, got ${holdMs}`);
  }
}

/** Throws a `RangeError` unless a store can apply the limits. */
export function checkTenantDefaults({ concurrency = 1, rate }: TenantDefaults): void {
  if (!Number.isInteger(concurrency) || concurrency < 1) {
    throw new RangeError(`a tenant's concurrency must be a positive integer, got ${concurrency}`);
  }
  if (rate !== undefined && !(isPositive(rate.count) && isPositive(rate.perMs))) {
    throw new RangeError(`a tenant's rate needs a positive count and perMs, got ${rate.count} and ${rate.perMs}`);
  }
}

/** Throws a `RangeError` unless a job's header could name this set. */
export function checkSetName(name: string): void {
  checkName('set', name, JOB_LIMITS.setBytesMax);
}

/** The settings after a change, or undefined if none is left. */
export function changedSettings(from: TenantSettings, change: TenantChange, nowMs: number): TenantSettings | undefined {
  const { concurrency = from.concurrency, rate = from.rate, weight = from.weight } = change;
  const { isPaused = from.isPaused, holdMs = 0 } = change;
  const heldUntilMs = holdMs === null ? 0 : Math.max(from.heldUntilMs ?? 0, nowMs + holdMs);
  const settings = {
    ...(concurrency && { concurrency }),
    ...(rate && { rate: { count: rate.count, perMs: rate.perMs } }),
    ...(weight && { weight }),
    ...(isPaused === true && { isPaused }),
    ...(heldUntilMs > nowMs && { heldUntilMs }),
  };
  return Object.keys(settings).length === 0 ? undefined : settings;
}

export function isSameRate(a: TenantRate | undefined, b: TenantRate | undefined): boolean {
  return a?.count === b?.count && a?.perMs === b?.perMs;
}

function checkName(what: string, name: string, bytesMax: number): void {
  const bytes = utf8(name);
  if (bytes.length === 0 || bytes.length > bytesMax) {
    throw new RangeError(`the name of a ${what} must have 1 to ${bytesMax} bytes of UTF-8, got ${bytes.length}`);
  }
  if (fromUtf8(bytes) !== name) {
    throw new RangeError(`the name of a ${what} must be well-formed Unicode, got ${JSON.stringify(name)}`);
  }
}

function isPositive(value: number): boolean {
  return Number.isFinite(value) && value > 0;
}
