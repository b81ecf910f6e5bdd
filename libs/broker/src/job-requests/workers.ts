import { ApiError, type Timer, afterPendingIo } from '@trunkline/kernel';
import type { DecodedJobCall } from '@trunkline/kafka-protocol';
import type { JobComponents, JobHost } from './dependencies.js';
import type { JobPartition } from '../jobs/job-partition.js';
import { wasClosedForSilence } from '../server/request-context.js';
import type { CallResult, JobCall } from './job-call.js';

type Join = NonNullable<DecodedJobCall['join']>;

/** A worker during one join. */
export interface Worker {
  /** Its name in the journal. */
  readonly name: string;
  readonly join: Join;
  readonly call: JobCall;
  /** Its unfinished claim. */
  claim: JobCall | undefined;
  /** The revoked tokens that it has not been sent yet. */
  revoked: number[];
  /** Ends the join call. */
  readonly end: (error?: ApiError) => void;
}

/** The workers whose last epoch is remembered after they have left, to fence their delayed requests. */
const FORMER_WORKERS_MAX = 1_000;

/** The workers that have joined a partition, and the early expiry of the leases of those that have disconnected. */
export class Workers {
  readonly #joined = new Map<string, Worker>();
  readonly #formerEpochs = new Map<string, number>();
  /** The workers of a session disconnect together, and share a timer. */
  readonly #disconnected = new Map<string, Disconnection>();
  #latest: Disconnection | undefined;
  #hasExpiredDead = false;

  constructor(
    private readonly jobs: JobPartition,
    private readonly components: JobComponents,
    private readonly host: JobHost,
  ) {}

  get count(): number {
    return this.#joined.size;
  }

  /** Runs a join call, which lasts until it is cancelled. */
  async join(call: JobCall, join: Join): Promise<CallResult> {
    const name = this.#nameOf(call, join.workerId);
    const previous = this.#joined.get(name);
    if (join.epoch <= (previous?.join.epoch ?? this.#formerEpochs.get(name) ?? -1)) throw fenced();
    previous?.end(fenced());
    let worker!: Worker;
    const ended = new Promise<ApiError | undefined>((resolve) => {
      const end = (error?: ApiError): void => {
        this.#remove(worker);
        resolve(error);
      };
      worker = { name, join, call, claim: undefined, revoked: [], end };
    });
    this.#joined.set(name, worker);
    this.#formerEpochs.delete(name);
    this.#disconnected.get(name)?.names.delete(name);
    this.#disconnected.delete(name);
    call.onCancel = worker.end;
    if (call.isCancelled) worker.end();
    try {
      await this.jobs.run((jobs, now) => {
        if (!this.#hasExpiredDead) jobs.expireLeases((holder) => this.#isDead(holder), now);
        this.#hasExpiredDead = true;
        for (const number of join.lostClaims) jobs.undoClaim(name, number, now);
        const { retention } = join;
        if (retention !== null) jobs.setRetention({ ...retention, failed: retention.failed ?? undefined });
      });
      await call.committed(this.jobs);
    } catch (reason) {
      worker.end();
      throw reason;
    }
    if (this.#joined.get(name) === worker) call.session.sendPartial(call, {});
    const error = await ended;
    if (error !== undefined) throw error;
    return {};
  }

  /** Throws an ApiError unless the worker has joined in this epoch, in the call's session. */
  find(call: JobCall, workerId: string, epoch: number): Worker {
    const worker = this.#joined.get(this.#nameOf(call, workerId));
    if (worker?.join.epoch !== epoch || worker.call.session !== call.session) throw fenced();
    return worker;
  }

  /** Notifies the worker once that is committed. If this fails, its next renewal reports the token. */
  revoked(name: string, token: number): void {
    const worker = this.#joined.get(name);
    if (worker === undefined || worker.revoked.push(token) > 1) return;
    const notify = async (): Promise<void> => {
      await Promise.resolve(); // One change may revoke many leases.
      const revoked = worker.revoked.splice(0);
      await this.jobs.committed();
      if (this.#joined.get(name) === worker) worker.call.session.sendPartial(worker.call, { revoked });
    };
    notify().catch(() => {});
  }

  /** Ends every membership. The workers keep their leases, and join again. */
  fail(reason: ApiError): void {
    for (const worker of this.#joined.values()) worker.end(reason);
  }

  close(): void {
    for (const { timer } of this.#disconnected.values()) timer.cancel();
    this.#disconnected.clear();
  }

  #remove(worker: Worker): void {
    const { name, join, call } = worker;
    if (this.#joined.get(name) !== worker) return;
    this.#joined.delete(name);
    this.#formerEpochs.set(name, join.epoch);
    if (this.#formerEpochs.size > FORMER_WORKERS_MAX)
      this.#formerEpochs.delete(this.#formerEpochs.keys().next().value!);
    worker.claim?.cancel();
    const hasDisconnected = call.session.isEnded && !this.host.isDraining && !wasClosedForSilence(call.context);
    if (hasDisconnected && join.abortsWithinGrace) this.#startGracePeriod(worker);
  }

  #startGracePeriod({ name, call: { session }, join: { disconnectGraceMs: graceMs } }: Worker): void {
    let disconnection = this.#latest;
    if (disconnection?.session !== session || disconnection.graceMs !== graceMs) {
      const names = new Set<string>();
      const timer = afterPendingIo(this.components.clock, graceMs, () => void this.#expire(names));
      disconnection = this.#latest = { session, graceMs, names, timer };
    }
    disconnection.names.add(name);
    this.#disconnected.set(name, disconnection);
  }

  /** A worker that is only cut off has aborted its jobs by now. */
  async #expire(names: ReadonlySet<string>): Promise<void> {
    if (this.#latest?.names === names) this.#latest = undefined;
    for (const name of names) this.#disconnected.delete(name);
    if (names.size === 0 || this.host.isDraining) return;
    try {
      await this.jobs.run((jobs, now) => jobs.expireLeases((name) => names.has(name), now));
    } catch (reason) {
      this.host.errorOf(reason); // The leases then expire at their end.
    }
  }

  /** The name of an in-process worker includes the run of its process. Other workers may change their address. */
  #nameOf({ context: { clientHost } }: JobCall, workerId: string): string {
    const origin = this.components.groups.inProcessMembers.originOf(clientHost);
    return origin === clientHost ? workerId : `${origin} ${workerId}`;
  }

  #isDead(name: string): boolean {
    const end = name.lastIndexOf(' ');
    return end > 0 && this.components.groups.inProcessMembers.isEarlierRun(name.slice(0, end));
  }
}

interface Disconnection {
  readonly session: JobCall['session'];
  readonly graceMs: number;
  readonly names: Set<string>;
  readonly timer: Timer;
}

/** The code is retriable: the worker joins again. */
function fenced(): ApiError {
  return new ApiError('INVALID_FETCH_SESSION_EPOCH', 'the worker has left the queue or has joined it again');
}
