import { JOB_LIMITS, STEPS_MAX } from '../limits.js';
import { changedSettings, isSameRate } from '../tenant-settings.js';
import type { NameQuery, TenantChange, TenantDefaults, TenantInfo, TenantSettings } from '../tenant-types.js';
import type { ChangeTracker } from './change-tracker.js';
import { JournaledMap } from './journaled-map.js';
import { type NamePage, pageByName } from './name-order.js';
import { ObjectHeap } from './object-heap.js';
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
  /** Its only key is `''`. */
  readonly defaults: JournaledMap<string, TenantDefaults>;
  readonly #byNumber: (Tenant | undefined)[] = [this.unnamed];
  readonly #byName = new Map<string, Tenant>();
  readonly #unusedNumbers: number[] = [];
  readonly #timers = new ObjectHeap<Tenant>((a, b) => a.wakeAtMs < b.wakeAtMs);
  /** The unfinished jobs of all named tenants. */
  #unfinished = 0;
  #pass = 0;
  #nowMs = 0;

  constructor(rows: Rows, changes: ChangeTracker) {
    this.ready = new ReadyTenants(rows);
    this.settings = new JournaledMap(changes, () => SETTINGS_BYTES);
    this.defaults = new JournaledMap(changes);
  }

  get sizeBytes(): number {
    return this.#byName.size * TENANT_BYTES + this.ready.size * TENANT_JOBS_BYTES + this.settings.sizeBytes;
  }

  /** When `advance` is next needed. */
  get wakeAtMs(): number {
    return this.#timers.first?.wakeAtMs ?? Infinity;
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
    const rate = number === 0 ? undefined : (tenant.settings?.rate ?? this.defaults.get('')?.rate);
    if (rate === undefined) return;
    tenant.nextAtMs = Math.max(tenant.nextAtMs, this.#nowMs - JOB_LIMITS.tenantRateSlackMs) + rate.perMs / rate.count;
  }

  /** Ends the holds and the waits for a rate that have passed. */
  advance(nowMs: number): void {
    this.#nowMs = nowMs;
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
  setDefaults({ concurrency, rate }: TenantDefaults, nowMs: number): void {
    this.advance(nowMs);
    const previous = this.defaults.get('');
    const keepsRate = isSameRate(previous?.rate, rate);
    if (keepsRate && previous?.concurrency === concurrency) return;
    this.defaults.set('', { concurrency, rate: rate && { count: rate.count, perMs: rate.perMs } });
    for (const tenant of this.#byName.values()) {
      if (!keepsRate) tenant.nextAtMs = 0;
      this.#refresh(tenant);
    }
  }

  /** Applies the settings that a replay has loaded. `earlier` passes on its waits for a rate, which no journal has. */
  restore(nowMs: number, earlier?: Tenants): void {
    this.#nowMs = nowMs;
    for (const [name, settings] of this.settings.entries) this.#open(name).settings = settings;
    for (const { name, nextAtMs } of earlier === undefined ? [] : earlier.#byName.values()) {
      this.#open(name).nextAtMs = nextAtMs;
    }
    for (const tenant of this.#byName.values()) this.#refresh(tenant);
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
    const { settings, leases, nextAtMs } = tenant;
    const isUnused = tenant.uses === 0 && settings === undefined;
    // An unused tenant stays while its rate remembers it, or jobs that arrive one by one would escape the rate.
    const rateEndMs = isUnused && nextAtMs !== 0 ? nextAtMs + JOB_LIMITS.tenantRateSlackMs : nextAtMs;
    const wakeAtMs = settings?.heldUntilMs ?? (nextAtMs > nowMs ? nextAtMs : rateEndMs > nowMs ? rateEndMs : 0);
    const concurrency = settings?.concurrency ?? this.defaults.get('')?.concurrency ?? Infinity;
    const isStopped = settings?.isPaused === true || settings?.heldUntilMs !== undefined;
    tenant.isEligible = !isStopped && leases < concurrency && nextAtMs <= nowMs;
    tenant.load = leases / (settings?.weight ?? 1);
    this.ready.reorder(tenant);
    tenant.wakeAtMs = wakeAtMs;
    if (wakeAtMs !== 0) return this.#timers.put(tenant);
    this.#timers.remove(tenant);
    if (!isUnused) return;
    this.#byName.delete(tenant.name);
    this.#byNumber[tenant.number] = undefined;
    this.#unusedNumbers.push(tenant.number);
  }
}
