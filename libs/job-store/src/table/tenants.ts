import { ObjectHeap } from '@trunkline/kernel';
import { JOB_LIMITS, STEPS_MAX } from '../limits.js';
import { changedSettings, isSameRate } from '../tenant-settings.js';
import type { NameQuery, TenantChange, TenantDefaults, TenantInfo, TenantSettings } from '../tenant-types.js';
import type { ChangeTracker } from './change-tracker.js';
import { DefaultLimits, type LimitRecord } from './default-limits.js';
import { JournaledMap } from './journaled-map.js';
import { type NamePage, pageByName } from './name-order.js';
import { ReadyTenants } from './ready-tenants.js';
import type { Rows } from './rows.js';
import { Tenant } from './tenant.js';

/** Estimates, with a name of the usual length. */
const TENANT_BYTES = 900;
const TENANT_JOBS_BYTES = 400;
const SETTINGS_BYTES = 200;

/** The tenants of a queue: which of them may start a job, and in which order. The unnamed one has the number 0. */
export class Tenants {
  readonly unnamed = new Tenant('', 0);
  readonly ready: ReadyTenants;
  readonly settings: JournaledMap<string, TenantSettings>;
  readonly defaults: JournaledMap<string, LimitRecord>;
  readonly #limits: DefaultLimits;
  readonly #byNumber: (Tenant | undefined)[] = [this.unnamed];
  readonly #byName = new Map<string, Tenant>();
  readonly #unusedNumbers: number[] = [];
  readonly #timers = new ObjectHeap<Tenant>((a, b) => a.wakeAtMs < b.wakeAtMs);
  /** The unfinished jobs of all named tenants. */
  #unfinished = 0;
  #pass = 0;
  /** Only `resetClock` lowers it. */
  #nowMs = 0;

  constructor(rows: Rows, changes: ChangeTracker) {
    this.ready = new ReadyTenants(rows);
    this.settings = new JournaledMap(changes, () => SETTINGS_BYTES);
    this.defaults = new JournaledMap(changes);
    this.#limits = new DefaultLimits(this.defaults);
  }

  get sizeBytes(): number {
    return this.#byName.size * TENANT_BYTES + this.ready.size * TENANT_JOBS_BYTES + this.settings.sizeBytes;
  }

  /** When `advance` is next needed. */
  get wakeAtMs(): number {
    return Math.min(this.#timers.first?.wakeAtMs ?? Infinity, this.#limits.endsAtMs);
  }

  at(number: number): Tenant {
    return this.#byNumber[number]!;
  }

  find(name: string): Tenant | undefined {
    return name === '' ? this.unnamed : this.#byName.get(name);
  }

  get(name: string): TenantInfo | undefined {
    const tenant = this.#byName.get(name);
    return tenant?.isKnown === true ? tenant.describe() : undefined;
  }

  list(query: NameQuery): NamePage<TenantInfo> {
    const known = Array.from(this.#byName.values()).filter(({ isKnown }) => isKnown);
    return pageByName(known, query, (tenant) => tenant.describe());
  }

  /** For a new row. */
  acquire(name: string): Tenant {
    if (name === '') return this.unnamed;
    const tenant = this.#open(name);
    tenant.uses += 1;
    return tenant;
  }

  release(number: number): void {
    if (number !== 0 && --this.at(number).uses === 0) this.#refresh(this.at(number));
  }

  /** Counts an unfinished job of a named tenant. */
  countJob(tenant: Tenant, change: 1 | -1): void {
    if (tenant.unfinished === 0) tenant.pass = this.#pass;
    tenant.unfinished += change;
    this.#unfinished += change;
    if (change === 1 && tenant.unfinished === 1 && tenant.nextAtMs !== 0) this.#refresh(tenant);
  }

  countLease(number: number, change: 1 | -1): void {
    const tenant = this.at(number);
    tenant.leases += change;
    if (number === 0) tenant.load = tenant.leases;
    else this.#refresh(tenant);
  }

  /** `countLease` must be the next call, because it restores the order of the tenants. */
  countPick(number: number): void {
    if (this.#unfinished === 0) return;
    const tenant = this.at(number);
    this.#pass = Math.max(this.#pass, tenant.pass);
    tenant.pass = this.#pass + 1 / (tenant.settings?.weight ?? 1);
    const intervalMs = this.#intervalOf(tenant);
    if (intervalMs === undefined) return;
    tenant.nextAtMs = Math.max(tenant.nextAtMs, this.#nowMs - JOB_LIMITS.tenantRateSlackMs) + intervalMs;
  }

  /** A tenant with a rate gets no lease while one of its jobs waits for a permit, or they could start together. */
  countWaiter(number: number, change: 1 | -1): void {
    if (number === 0) return;
    this.at(number).waiters += change;
    this.#refresh(this.at(number));
  }

  /** A job that has waited for a permit starts, so its tenant's rate counts from now. */
  startWaiter(number: number, nowMs: number): void {
    const tenant = this.at(number);
    const intervalMs = this.#intervalOf(tenant);
    this.#nowMs = Math.max(this.#nowMs, nowMs);
    if (intervalMs !== undefined) {
      tenant.nextAtMs = Math.max(tenant.nextAtMs, nowMs - JOB_LIMITS.tenantRateSlackMs + intervalMs);
    }
    this.countWaiter(number, -1);
  }

  /** A job that is released without a start does not count against the rate, unless a later lease builds on it. */
  refundPick(number: number, leasedAtMs: number): void {
    const tenant = this.at(number);
    const intervalMs = this.#intervalOf(tenant);
    if (intervalMs === undefined || tenant.nextAtMs > leasedAtMs + intervalMs) return;
    tenant.nextAtMs = Math.max(0, tenant.nextAtMs - intervalMs);
    this.#refresh(tenant);
  }

  /** Ends the holds and the waits for a rate that have passed. */
  advance(nowMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs);
    if (this.#limits.endsAtMs <= nowMs) this.#replaceDefaults({});
    for (let step = 0; step < STEPS_MAX && this.wakeAtMs <= nowMs; step++) this.#refresh(this.#timers.first!);
  }

  /** Returns false if too many tenants have settings. */
  change(name: string, change: TenantChange, nowMs: number): boolean {
    this.advance(nowMs);
    const previous = this.settings.get(name);
    const settings = changedSettings(previous ?? {}, change, nowMs);
    if (previous === undefined && settings === undefined) return true;
    if (previous === undefined && this.settings.entries.size >= JOB_LIMITS.tenantSettingsMax) return false;
    const tenant = this.#open(name);
    if (!isSameRate(previous?.rate, settings?.rate)) tenant.nextAtMs = 0;
    this.settings.set(name, (tenant.settings = settings));
    this.#refresh(tenant);
    return true;
  }

  /** Scans all tenants, unless the defaults stay the same. */
  setDefaults(defaults: TenantDefaults, nowMs: number): void {
    this.advance(nowMs);
    this.#replaceDefaults(defaults);
  }

  /** Applies the settings and the waits for a rate that a replay has loaded. */
  restore(nowMs: number): void {
    for (const [name, settings] of this.settings.entries) this.#open(name).settings = settings;
    for (const [name, { nextAtMs = 0 }] of this.defaults.entries) {
      if (name !== '') Object.assign(this.#open(name), { nextAtMs, journaledAtMs: nextAtMs });
    }
    this.resetClock(nowMs);
  }

  /** Continues from a time that may be earlier than the last one. Scans all tenants. */
  resetClock(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#limits.renew(nowMs);
    for (const tenant of this.#byName.values()) this.#refresh(tenant);
  }

  #replaceDefaults(defaults: TenantDefaults): void {
    if (this.#limits.set(defaults, this.#nowMs)) for (const tenant of this.#byName.values()) this.#refresh(tenant);
  }

  #journalWait(tenant: Tenant, nextAtMs: number): void {
    tenant.journaledAtMs = nextAtMs;
    this.defaults.set(tenant.name, nextAtMs === 0 ? undefined : { nextAtMs });
  }

  /** The time between two starts, if it has a rate. */
  #intervalOf({ number, settings }: Tenant): number | undefined {
    const rate = number === 0 ? undefined : (settings?.rate ?? this.#limits.current?.rate);
    return rate && rate.perMs / rate.count;
  }

  #open(name: string): Tenant {
    let tenant = this.#byName.get(name);
    if (tenant === undefined) {
      tenant = new Tenant(name, this.#unusedNumbers.pop() ?? this.#byNumber.length);
      this.#byName.set(name, (this.#byNumber[tenant.number] = tenant));
    }
    return tenant;
  }

  /** Derives a named tenant's eligibility, order and timer, and drops it once nothing needs it. */
  #refresh(tenant: Tenant): void {
    const nowMs = this.#nowMs;
    if ((tenant.settings?.heldUntilMs ?? Infinity) <= nowMs) {
      this.settings.set(tenant.name, (tenant.settings = changedSettings(tenant.settings!, {}, nowMs)));
    }
    const intervalMs = this.#intervalOf(tenant);
    // No wait exceeds one interval, even if the rate has risen or the clock has stepped back.
    if (intervalMs !== undefined && tenant.isKnown) tenant.nextAtMs = Math.min(tenant.nextAtMs, nowMs + intervalMs);
    const { settings, leases, waiters, nextAtMs } = tenant;
    if (nextAtMs !== tenant.journaledAtMs) this.#journalWait(tenant, nextAtMs);
    const isUnused = tenant.uses === 0 && settings === undefined;
    // An unused tenant stays while its rate remembers it, or jobs that arrive one by one would escape the rate.
    const rateEndMs = isUnused && nextAtMs !== 0 ? nextAtMs + JOB_LIMITS.tenantRateSlackMs : nextAtMs;
    const wakeAtMs = settings?.heldUntilMs ?? (nextAtMs > nowMs ? nextAtMs : rateEndMs > nowMs ? rateEndMs : 0);
    const concurrency = settings?.concurrency ?? this.#limits.current?.concurrency ?? Infinity;
    const isStopped = settings?.isPaused === true || settings?.heldUntilMs !== undefined;
    const isWithinRate = intervalMs === undefined || (nextAtMs <= nowMs && waiters === 0);
    tenant.isEligible = !isStopped && leases < concurrency && isWithinRate;
    tenant.load = leases / (settings?.weight ?? 1);
    this.ready.reorder(tenant);
    tenant.wakeAtMs = wakeAtMs;
    if (wakeAtMs !== 0) return this.#timers.put(tenant);
    this.#timers.remove(tenant);
    if (!isUnused) return;
    // A replay also drops tenants, before `restore` has given them their waits.
    if (tenant.journaledAtMs !== 0) this.#journalWait(tenant, 0);
    this.#byName.delete(tenant.name);
    this.#byNumber[tenant.number] = undefined;
    this.#unusedNumbers.push(tenant.number);
  }
}
