import { fromUtf8 } from '@trunkline/kernel';
import { INTERNAL_ID_PREFIX, type JobScope, type JobState, type NewJob } from '../src/index.js';

export interface ModelLease {
  readonly token: number;
  readonly worker: string;
  readonly claim: number;
  readonly leaseMs: number;
  untilMs: number;
  isPurged: boolean;
  emitted: number;
}

export interface ModelJob {
  readonly offset: number;
  readonly bytes: number;
  readonly priority: number;
  readonly kind: string;
  readonly tenant: string;
  set: string | undefined;
  readonly isInternal: boolean;
  id: string | undefined;
  key: string | undefined;
  state: JobState | 'postponed' | 'parked';
  /** The job whose successor it is. */
  follows: ModelJob | undefined;
  /** The running job that it has replaced. */
  replaced?: ModelJob | undefined;
  order: number;
  turn: number;
  enqueuedMs: number;
  dueMs: number;
  expiresMs: number;
  finishedMs: number;
  starts: number;
  attempt: number;
  crashes: number;
  checkpoint: string | undefined;
  readonly outputs: { attempt: number; bytes: number }[];
  lease: ModelLease | undefined;
  expired: ModelLease[];
  lastToken: number;
  overtakes: number;
  minLeaseMs: number;
  maxAttempts: number | undefined;
  /** Of its latest error, whatever its state. */
  stack: string | number | undefined;
  hasPayload: boolean;
}

export function modelJobOf(given: NewJob, nowMs: number): ModelJob {
  const { offset, bytes, set } = given;
  const id = given.id && fromUtf8(given.id);
  const isInternal = id?.startsWith(INTERNAL_ID_PREFIX) === true;
  const { priority = 16, kind = '', tenant = '', key = null, history }: Partial<NewJob> = isInternal ? {} : given;
  const isSeal = isInternal && set !== undefined;
  const dueMs = isSeal ? 0 : (given.dueAtMs ?? 0);
  return {
    offset,
    bytes,
    id,
    set,
    isInternal,
    priority,
    kind,
    tenant,
    dueMs,
    expiresMs: isInternal ? Infinity : (given.expiresAtMs ?? Infinity),
    key: key === null ? undefined : JSON.stringify([tenant, fromUtf8(key)]),
    state: isSeal ? 'parked' : (history?.state ?? (dueMs === 0 ? 'waiting' : 'delayed')),
    enqueuedMs: history?.enqueuedAtMs ?? given.timestampMs,
    finishedMs: Math.min(history?.finishedAtMs ?? 0, nowMs),
    starts: history?.starts ?? 0,
    order: 0,
    turn: 0,
    attempt: 1,
    crashes: 0,
    outputs: [],
    follows: undefined,
    checkpoint: undefined,
    lease: undefined,
    expired: [],
    lastToken: 0,
    overtakes: 0,
    minLeaseMs: 0,
    maxAttempts: isInternal ? undefined : given.maxAttempts,
    stack: undefined,
    hasPayload: (history?.state ?? 'failed') === 'failed',
  };
}

export function isFinished({ state }: ModelJob): boolean {
  return state === 'completed' || state === 'failed' || state === 'cancelled';
}

/** Its latest lease, unless that was settled. */
export function latestLease({ lease, expired, lastToken }: ModelJob): ModelLease | undefined {
  return lease ?? expired.find(({ token }) => token === lastToken);
}

export function stateOf({ state }: ModelJob): JobState {
  return state === 'postponed' ? 'waiting' : state === 'parked' ? 'delayed' : state;
}

export function stackOf({ state, stack }: ModelJob): ModelJob['stack'] {
  return state === 'retrying' || state === 'failed' ? stack : undefined;
}

export function isInScope(job: ModelJob, scope: JobScope): boolean {
  return (['kind', 'tenant', 'set'] as const).every((name) => [undefined, job[name] ?? ''].includes(scope[name]));
}

/** What a list shows of a job. */
export function summaryOf(job: ModelJob) {
  const { offset, id, starts, maxAttempts, hasPayload } = job;
  const retryAtMs = job.state === 'retrying' ? job.dueMs : undefined;
  return { offset, id, state: stateOf(job), starts, maxAttempts, retryAtMs, stack: stackOf(job), hasPayload };
}

export function countIn<State extends JobState>(jobs: readonly ModelJob[], states: readonly State[]) {
  const counts = states.map((state) => [state, jobs.filter((job) => stateOf(job) === state).length]);
  return Object.fromEntries(counts) as Record<State, number>;
}

export const UNFINISHED = ['delayed', 'waiting', 'running', 'retrying'] as const;

export function byBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
