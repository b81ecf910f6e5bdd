import type { TenantChange, TenantDefaults, TenantSettings } from '../src/index.js';
import { START_MS } from './machine-helpers.js';
import { type ModelJob, UNFINISHED, byBytes, countIn, isFinished } from './model-job.js';

/** The rules of tenants. It never forgets one, and counts jobs whenever it needs their number. */
export class TenantModel {
  #defaults: TenantDefaults = {};
  #heldUntilMs = 0;
  #isRemoved = false;
  #nowMs = START_MS;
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
    this.#capWaits();
  }

  advance(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#isRemoved && this.#heldUntilMs <= nowMs) this.setDefaults({});
  }

  setDefaults(defaults: TenantDefaults): void {
    if (JSON.stringify(defaults) === JSON.stringify(this.#defaults)) this.#heldUntilMs = this.#nowMs + 10_000;
    else if (JSON.stringify(defaults) === '{}' && this.#heldUntilMs > this.#nowMs) this.#isRemoved = true;
    else [this.#defaults, this.#heldUntilMs, this.#isRemoved] = [defaults, 0, false];
    this.#capWaits();
  }

  startWaiter(name: string, nowMs: number): void {
    this.#moveNext(name, (nextMs, intervalMs) => Math.max(nextMs, nowMs - 50 + intervalMs));
  }

  refund(name: string, leasedMs: number): void {
    this.#moveNext(name, (nextMs, intervalMs) => (nextMs > leasedMs + intervalMs ? nextMs : nextMs - intervalMs));
  }

  /** Call it before the tenant gets another unfinished job. */
  arrive(name: string): void {
    if (name === '' || this.jobs().some((job) => job.tenant === name && !isFinished(job))) return;
    this.#passes.set(name, this.#pass);
    this.#capWaits([name]);
  }

  isEligible(name: string, nowMs: number): boolean {
    const { concurrency = this.#defaults.concurrency ?? Infinity, isPaused, heldUntilMs } = this.#of(name, nowMs);
    const { rate = this.#defaults.rate } = this.#of(name, nowMs);
    const hasWaiter = () =>
      this.jobs().some((job) => job.tenant === name && job.lease && job.state === 'waiting' && !job.isInternal);
    const isLimited =
      this.#leases(name) >= concurrency || (rate && ((this.#nextMs.get(name) ?? 0) > nowMs || hasWaiter()));
    return name === '' || !(isLimited || isPaused === true || heldUntilMs !== undefined);
  }

  pick(candidates: readonly { tenant: string; kind: string }[], nowMs: number): string {
    const names = [...new Map(candidates.map(({ tenant, kind }) => [JSON.stringify([tenant, kind]), tenant])).values()];
    const weight = (name: string) => this.#of(name, nowMs).weight ?? 1;
    const load = (name: string) => this.#leases(name) / weight(name);
    const pass = (name: string) => this.#passes.get(name) ?? 0;
    const first = names.sort((a, b) => load(a) - load(b) || pass(a) - pass(b) || byBytes(a, b))[0]!;
    const busy = names.find((name) => load(name) > 0) ?? first;
    const leased = names.filter((name) => name !== '' && load(name) >= 1 / weight(first)).length;
    const idle = names.filter((name) => name !== '' && load(name) === 0).length + (first === '' ? 1 : 0);
    const lightLoad = (leased + (pass(busy) < pass(first) ? 1 : 0)) / ((idle + leased) * weight(first));
    const name = load(busy) < lightLoad ? busy : first;
    if (this.jobs().some((job) => job.tenant !== '' && !isFinished(job))) {
      this.#pass = Math.max(this.#pass, pass(name));
      this.#passes.set(name, this.#pass + 1 / weight(name));
    }
    const { rate = this.#defaults.rate } = this.#of(name, nowMs);
    if (rate) this.#nextMs.set(name, Math.max(this.#nextMs.get(name) ?? 0, nowMs - 50) + rate.perMs / rate.count);
    return name;
  }

  /** Passes and renewals are not journaled. */
  restart(): void {
    this.#pass = 0;
    this.#passes.clear();
    this.#heldUntilMs = this.#nowMs + 10_000;
  }

  #capWaits(names = this.list(this.#nowMs).map(({ name }) => name)): void {
    for (const name of names) this.#moveNext(name, (nextMs, intervalMs) => Math.min(nextMs, this.#nowMs + intervalMs));
  }

  #moveNext(name: string, move: (nextMs: number, intervalMs: number) => number): void {
    const { rate = this.#defaults.rate } = this.#of(name, this.#nowMs);
    if (rate) this.#nextMs.set(name, move(this.#nextMs.get(name) ?? 0, rate.perMs / rate.count));
  }

  #of(name: string, nowMs: number): TenantSettings {
    const { heldUntilMs = 0, ...rest } = this.#settings.get(name) ?? {};
    return heldUntilMs > nowMs ? { ...rest, heldUntilMs } : rest;
  }

  #leases(name: string): number {
    return this.jobs().filter((job) => job.tenant === name && job.lease !== undefined && !job.isInternal).length;
  }
}
