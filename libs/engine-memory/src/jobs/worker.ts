import type { ClaimedJob, JobWorker, JobWorkerOptions, LeaseReference } from '@trunkline/bus/engine';
import type {
  JobDemand,
  JobMachine,
  JobRenewal,
  JobSettlement,
  Now,
  LeasedState,
  OutputAdmission,
} from '@trunkline/job-store';
import { type Clock, type Timer, soon } from '@trunkline/kernel';
import { type MemoryQueue, nowOf, timerFor } from './queue.js';

type Claim = Awaited<ReturnType<JobWorker['claim']>>;

/** A worker of a queue in memory. It cannot crash apart from its queue, so its leases last until it closes. */
export class MemoryWorker implements JobWorker {
  readonly leaseMs = Infinity;
  readonly isLocal = true;
  readonly #name: string;
  /** The partition of each lease, by token. */
  readonly #partitions = new Map<number, number>();
  #endClaim: (() => void) | undefined;

  constructor(
    private readonly queue: MemoryQueue,
    private readonly clock: Clock,
    { retention, onRevoked }: JobWorkerOptions,
    private readonly onClosed: () => void,
  ) {
    this.#name = queue.join({
      revoked: (token) => {
        const partition = this.#partitions.get(token)!;
        soon(() => onRevoked(partition, token));
      },
    });
    if (retention !== undefined) this.#change((machine) => machine.setRetention(retention));
  }

  claim(demand: JobDemand, signal: AbortSignal): Promise<Claim> {
    const { queue, clock } = this;
    return new Promise((resolve) => {
      let timer: Timer | undefined;
      const end = (jobs: readonly ClaimedJob[]): void => {
        timer?.cancel();
        queue.watchers.delete(attempt);
        signal.removeEventListener('abort', abort);
        this.#endClaim = undefined;
        resolve({ jobs, sinceMs: clock.monotonicMs() });
      };
      const abort = (): void => end([]);
      const attempt = (): void => {
        if (!queue.watchers.has(attempt)) return;
        const now = nowOf(clock);
        const machine = queue.machineAt(now);
        const jobs = this.#lease(machine, demand, now);
        if (jobs.length > 0) return end(jobs);
        timer?.cancel();
        timer = timerFor(machine, clock, attempt);
      };
      if (signal.aborted || !queue.members.has(this.#name)) return abort();
      this.#endClaim = abort;
      signal.addEventListener('abort', abort);
      queue.watchers.add(attempt);
      attempt();
    });
  }

  async settle(settlements: readonly JobSettlement[]): Promise<void> {
    this.#change((machine, now) => {
      for (const settlement of settlements) {
        const hasResult = settlement.kind === 'complete' && settlement.result !== undefined;
        // A copy, so that the worker may reuse its buffer.
        machine.settle(hasResult ? { ...settlement, result: Uint8Array.from(settlement.result) } : settlement, now);
        this.#partitions.delete(settlement.token);
      }
    });
  }

  async renew(leases: readonly LeaseReference[]): Promise<Record<keyof JobRenewal, readonly LeaseReference[]>> {
    const tokens = leases.map(({ token }) => token);
    const renewal = this.#change((machine, now) => machine.renew(tokens, now));
    const [lost, revoked] = [new Set(renewal.lost), new Set(renewal.revoked)];
    return {
      lost: leases.filter(({ token }) => lost.has(token)),
      revoked: leases.filter(({ token }) => revoked.has(token)),
    };
  }

  async progress({ token }: LeaseReference, progress: string): Promise<void> {
    this.queue.machineAt(nowOf(this.clock)).progress(token, progress);
  }

  async checkpoint({ token }: LeaseReference, checkpoint: string): Promise<boolean> {
    return this.queue.machineAt(nowOf(this.clock)).checkpoint(token, checkpoint);
  }

  async emit({ token }: LeaseReference, index: number, items: readonly Uint8Array[]): Promise<OutputAdmission> {
    const copies = items.map((item) => ({ value: new Uint8Array(item), bytes: item.length }));
    return this.queue.machineAt(nowOf(this.clock)).emit(token, index, copies).admission;
  }

  async mark({ token }: LeaseReference, state: LeasedState): Promise<boolean> {
    return this.#change((machine, now) => machine.mark(token, state, now));
  }

  async adopt({ token }: LeaseReference, id: string): Promise<boolean> {
    return this.#change((machine) => machine.adopt(token, id));
  }

  hasAvailable(kinds: JobDemand['kinds']): boolean {
    return this.queue.machineAt(nowOf(this.clock)).hasAvailable(kinds);
  }

  hasSuccessor({ token }: LeaseReference): boolean {
    return this.queue.machineAt(nowOf(this.clock)).hasSuccessor(token);
  }

  async close(): Promise<void> {
    this.#endClaim?.();
    this.onClosed();
    this.queue.members.delete(this.#name);
    // A settled lease cannot be revived. Nothing would end it a second time.
    await this.settle(Array.from(this.#partitions.keys(), (token) => ({ kind: 'expire', token })));
  }

  #lease(machine: JobMachine, demand: JobDemand, now: Now): ClaimedJob[] {
    const leases = machine.claim({ ...demand, worker: this.#name, number: 0, leaseMs: this.leaseMs }, now);
    // A lease outside its key's order can make a job of another kind available.
    if (leases.length > 0 && demand.ignoresKeys === true) this.queue.changed();
    return leases.map(({ payload, offset: _offset, bytes: _bytes, ...lease }) => {
      const record = this.queue.record(payload)!;
      this.#partitions.set(lease.token, record.partition);
      return { ...lease, record };
    });
  }

  #change<T>(operation: (machine: JobMachine, now: Now) => T): T {
    const now = nowOf(this.clock);
    this.queue.changed();
    return operation(this.queue.machineAt(now), now);
  }
}
