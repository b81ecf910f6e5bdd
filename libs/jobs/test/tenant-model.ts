import type { TenantChange, TenantDefaults, TenantSettings } from '../src/index.js';
import { type ModelJob, UNFINISHED, byBytes, countIn, isFinished } from './model-job.js';

/** The rules of tenants. It never forgets one, and counts jobs whenever it needs their number. */
export class TenantModel {
  #defaults: TenantDefaults = {};
  #pass = 0;
  readonly #settings = new Map<string, TenantSettings>();
  readonly #passes = new Map<string, number>();
  readonly #nextMs = new Map<string, number>();

  constructor(private readonly jobs: () => readonly ModelJob[]) {}

  list(nowMs: number) {
    const jobs = this.jobs().filter((job) => !isFinished(job) || job.lease !== undefined);
    const configured = [...this.#settings.keys()].filter((name) => Object.keys(this.#of(name, nowMs)).length > 0);
    const names = [...new Set([...jobs.map(({ tenant }) => tenant), ...configured])].filter(Boolean).sort(byBytes);
    const jobsOf = (name: string) => jobs.filter(({ tenant }) => tenant === name);
    return names.map((name) => ({ name, counts: countIn(jobsOf(name), UNFINISHED), settings: this.#of(name, nowMs) }));
  }

  change(name: string, { holdMs, ...change }: TenantChange, nowMs: number): void {
    const before = this.#of(name, nowMs);
    const heldUntilMs = holdMs === null ? 0 : Math.max(before.heldUntilMs ?? 0, nowMs + (holdMs ?? 0));
    const entries = Object.entries({ ...before, ...change, heldUntilMs });
    const after: TenantSettings = Object.fromEntries(entries.filter(([, value]) => value));
    if (JSON.stringify(before.rate) !== JSON.stringify(after.rate)) this.#nextMs.delete(name);
    this.#settings.set(name, after);
  }

  setDefaults(defaults: TenantDefaults): void {
    if (JSON.stringify(defaults.rate) !== JSON.stringify(this.#defaults.rate)) this.#nextMs.clear();
    this.#defaults = defaults;
  }

  /** Call it before the tenant gets another unfinished job. */
  arrive(name: string): void {
    if (name === '' || this.jobs().some((job) => job.tenant === name && !isFinished(job))) return;
    this.#passes.set(name, this.#pass);
  }

  isEligible(name: string, nowMs: number): boolean {
    const { concurrency = this.#defaults.concurrency ?? Infinity, isPaused, heldUntilMs } = this.#of(name, nowMs);
    const isLimited = this.#leases(name) >= concurrency || (this.#nextMs.get(name) ?? 0) > nowMs;
    return name === '' || !(isLimited || isPaused === true || heldUntilMs !== undefined);
  }

  pick(names: string[], nowMs: number): string {
    const weight = (name: string) => this.#of(name, nowMs).weight ?? 1;
    const load = (name: string) => this.#leases(name) / weight(name);
    const pass = (name: string) => this.#passes.get(name) ?? 0;
    const name = names.sort((a, b) => load(a) - load(b) || pass(a) - pass(b) || byBytes(a, b))[0]!;
    if (this.jobs().some((job) => job.tenant !== '' && !isFinished(job))) {
      this.#pass = Math.max(this.#pass, pass(name));
      this.#passes.set(name, this.#pass + 1 / weight(name));
    }
    const { rate = this.#defaults.rate } = this.#of(name, nowMs);
    if (rate) this.#nextMs.set(name, Math.max(this.#nextMs.get(name) ?? 0, nowMs - 50) + rate.perMs / rate.count);
    return name;
  }

  /** Passes and the times of rates are not journaled. */
  restart(): void {
    this.#pass = 0;
    this.#passes.clear();
    this.#nextMs.clear();
  }

  #of(name: string, nowMs: number): TenantSettings {
    const { heldUntilMs = 0, ...rest } = this.#settings.get(name) ?? {};
    return heldUntilMs > nowMs ? { ...rest, heldUntilMs } : rest;
  }

  #leases(name: string): number {
    return this.jobs().filter((job) => job.tenant === name && job.lease !== undefined && !job.isInternal).length;
  }
}
