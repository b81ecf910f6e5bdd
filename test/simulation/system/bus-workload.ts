import type { SimClient } from '../broker/node.js';
import type { BusProcess } from './bus-process.js';
import { BUS_PARTITIONS } from './bus-process.js';
import { SimCaller, SimResponder } from './calls.js';
import { GroupHistory, TopicHistory } from './history.js';
import { SimHost } from './host.js';
import { DEAD_JOBS, JOBS_GROUP, type JobOutcomes, SimEnqueuer, SimWorker, alwaysFails, jobs } from './jobs.js';
import { readLog } from './raw-requests.js';
import { OffsetPoller } from './offset-poller.js';
import type { SystemEnvironment, Workload } from './workload.js';

const PER_ROLE_MAX = 2;
/** The number of replies that each caller must receive once faults have stopped. */
const RECOVERY_REPLIES = 3;
/** How long a router keeps a silent responder. */
const SILENT_RESPONDER_MS = 60_000;

type Role = 'caller' | 'responder' | 'enqueuer' | 'worker';
const ROLES: readonly Role[] = ['caller', 'responder', 'enqueuer', 'worker'];

/** Bus processes that call each other and work through a queue. */
export class BusWorkload implements Workload {
  readonly history = new TopicHistory(jobs.name, BUS_PARTITIONS);
  readonly group = new GroupHistory(JOBS_GROUP, this.history);
  readonly #outcomes: JobOutcomes = { done: new Set(), dead: new Set() };
  readonly #offsetPoller: OffsetPoller;
  readonly #callers: SimCaller[] = [];
  readonly #responders: SimResponder[] = [];
  readonly #enqueuers: SimEnqueuer[] = [];
  readonly #workers: SimWorker[] = [];
  readonly #stopped: { readonly violations: string[] }[] = [];
  readonly #replyTargets = new Map<SimCaller, number>();
  #stoppedReplyCount = 0;
  #nextHostId = 0;
  #silentUntilMs = 0;

  constructor(private readonly env: SystemEnvironment) {
    this.#offsetPoller = new OffsetPoller(env.node, this.group);
  }

  get hosts(): readonly SimHost[] {
    return this.#all().map(({ host }) => host);
  }

  /** Includes replies to calls. */
  get acknowledgedCount(): number {
    return (
      this.history.acknowledgedCount +
      this.#callers.reduce((sum, { replyCount }) => sum + replyCount, this.#stoppedReplyCount)
    );
  }

  get handledCount(): number {
    return this.group.handledCount;
  }

  /** A responder without the push path gets requests only once the router has none. */
  get recoveryDelayMs(): number {
    const isRouted = this.#responders.some(({ host, isLeaving }) => host.usesPush && !isLeaving);
    return isRouted ? 0 : Math.max(0, this.#silentUntilMs - this.env.sim.nowMs);
  }

  async setUp(): Promise<void> {
    for (const role of ROLES) this.#add(role);
  }

  act(): void {
    const { random } = this.env.sim;
    const roll = random.below(100);
    const role = ROLES[random.below(ROLES.length)]!;
    if (roll < 45) this.#pick(this.#callers)?.act();
    else if (roll < 80) this.#pick(this.#enqueuers)?.act();
    else if (roll < 90) this.poll();
    else if (roll < 94) this.#add(role);
    else if (roll < 97) this.#pick(this.#of(role))?.leave();
    else this.#crash(role);
    for (const each of ROLES) for (const process of this.#of(each)) if (process.hasLeft) this.#remove(each, process);
  }

  poll(): void {
    this.#offsetPoller.poll();
  }

  beginRecovery(): void {
    for (const role of ROLES) {
      const staying = this.#of(role).filter(({ isLeaving }) => !isLeaving);
      if (staying.length === 0) this.#add(role, true);
    }
    for (const caller of this.#callers)
      if (!caller.isLeaving) this.#replyTargets.set(caller, caller.replyCount + RECOVERY_REPLIES);
  }

  pendingWork(): string[] {
    const { history } = this;
    const pending: string[] = [];
    for (const [caller, target] of this.#replyTargets) {
      if (caller.replyCount >= target) continue;
      pending.push(`${caller.host.name} has not received enough replies`);
      if (caller.idle) caller.act();
    }
    for (const { idle, host } of this.#enqueuers) if (!idle) pending.push(`${host.name} has jobs in flight`);
    const { done, dead } = this.#outcomes;
    const left = [...history.acknowledged.keys()].filter((job) => !(alwaysFails(job) ? dead : done).has(job));
    if (left.length > 0) pending.push(`${left.length} jobs are not done, including ${left[0]}`);
    history.ends.forEach((end, index) => {
      if (end > 0 && (this.#offsetPoller.committed[index] ?? -1) < end)
        pending.push(`${JOBS_GROUP} has not committed offset ${end} in partition ${index}`);
    });
    return [...pending, ...this.#all().flatMap((process) => process.healthProblems())];
  }

  async check(client: SimClient): Promise<void> {
    const logs = Array.from({ length: BUS_PARTITIONS }, (_, index) => readLog(client, jobs.name, index));
    this.history.check(await Promise.all(logs));
    const dead = new Set((await readLog(client, DEAD_JOBS, 0)).map(({ value }) => value));
    for (const job of this.history.acknowledged.keys()) {
      if (alwaysFails(job) && !dead.has(job))
        this.history.violations.push(`${job} always fails but was not dead-lettered`);
    }
    for (const job of dead) if (!alwaysFails(job)) this.history.violations.push(`${job} was dead-lettered`);
  }

  takeViolations(): string[] {
    const all = [this.history, this.group, ...this.#all(), ...this.#stopped];
    return all.flatMap(({ violations }) => violations.splice(0));
  }

  end(): void {
    for (const host of this.hosts) if (host.alive) host.crash(true);
  }

  #all(): BusProcess[] {
    return ROLES.flatMap((role) => this.#of(role));
  }

  #of(role: Role): BusProcess[] {
    switch (role) {
      case 'caller':
        return this.#callers;
      case 'responder':
        return this.#responders;
      case 'enqueuer':
        return this.#enqueuers;
      case 'worker':
        return this.#workers;
    }
  }

  #add(role: Role, isNeeded = false): void {
    if (this.#of(role).length >= PER_ROLE_MAX && !isNeeded) return;
    const { sim, network } = this.env;
    const host = new SimHost(sim, network, `${role}${this.#nextHostId++}`);
    if (role === 'caller') this.#callers.push(new SimCaller(host));
    else if (role === 'responder') this.#responders.push(new SimResponder(host));
    else if (role === 'enqueuer') this.#enqueuers.push(new SimEnqueuer(host, this.group));
    else this.#workers.push(new SimWorker(host, this.group, this.#outcomes));
  }

  #crash(role: Role): void {
    const process = this.#pick(this.#of(role));
    if (process === undefined) return;
    const resetsConnections = this.env.sim.random.chance(60);
    if (role === 'responder' && process.host.usesPush && !resetsConnections)
      this.#silentUntilMs = this.env.sim.nowMs + SILENT_RESPONDER_MS;
    process.host.crash(resetsConnections);
    this.#remove(role, process);
  }

  #remove(role: Role, process: BusProcess): void {
    if (process.host.alive) process.host.crash(true);
    if (process instanceof SimCaller) this.#stoppedReplyCount += process.replyCount;
    const all = this.#of(role);
    all.splice(all.indexOf(process), 1);
    this.#stopped.push(process);
  }

  #pick<T>(all: readonly T[]): T | undefined {
    return all[this.env.sim.random.below(Math.max(1, all.length))];
  }
}
