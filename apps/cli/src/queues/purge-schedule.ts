import type { EngineQueue, StoredJob } from '@trunkline/bus/engine';
import { serviceOfSchedules } from '@trunkline/bus/internal';
import { baseOf } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { formatTime } from '../core/time.js';
import { storedQueues } from './stored.js';

const PAGE_SIZE = 100;
const CLAIM_MS = 1_000;

/** The jobs of one kind in the queue of a service's schedules. */
interface StoredSchedule {
  readonly stored: EngineQueue;
  readonly kind: string;
}

/** Undefined unless the job store has a run, finished or not, of the schedule `<service>.<name>.schedule`. */
export async function findSchedule(session: Session, name: string): Promise<StoredSchedule | undefined> {
  const queues = await storedQueues(session, (channel) => name.startsWith(`${serviceOfSchedules(channel) ?? name}.`));
  for (const [channel, stored] of queues) {
    const kind = baseOf(name, 'schedule').slice(`${serviceOfSchedules(channel)}.`.length);
    if (kind !== '' && (await stored.list({ order: 'newest', kind, limit: 1 })).jobs.length > 0)
      return { stored, kind };
  }
  return undefined;
}

export async function purgeSchedule(session: Session, name: string, schedule: StoredSchedule): Promise<void> {
  const { stored, kind } = schedule;
  await session.confirm(`cancel the waiting and delayed runs of ${name}`);
  const untilMs = Date.now() + session.timeoutMs;
  let cancelled = 0;
  let runs = await unfinishedRuns(schedule);
  while (runs.length > 0 && Date.now() < untilMs) {
    for (const { id } of runs) if (id !== undefined && (await stored.change(id, 'cancel'))) cancelled += 1;
    if (runs.some(({ id }) => id === undefined)) cancelled += await takeDueRuns(schedule);
    runs = await unfinishedRuns(schedule);
  }
  // A process never adds a run whose id the store knows. Removing the cancelled ones lets a later deploy add them.
  for (const { id } of (await stored.list({ order: 'newest', state: 'cancelled', kind, limit: PAGE_SIZE })).jobs)
    if (id !== undefined) await stored.admin.change(id, 'remove');
  if (runs.length > 0) {
    const due = formatTime(Math.max(Date.now(), ...runs.map(({ dueAtMs }) => dueAtMs)));
    throw new CliError(`a retry of ${name} cannot be cancelled before it is due; repeat this command after ${due}`);
  }
  session.print.result({ queue: name, cancelled }, () => `cancelled ${cancelled} ${cancelled === 1 ? 'run' : 'runs'}`);
}

async function unfinishedRuns({ stored, kind }: StoredSchedule): Promise<readonly StoredJob[]> {
  const runs: StoredJob[] = [];
  // In the order in which a run passes the states, so that one that falls due meanwhile is not missed.
  for (const state of ['delayed', 'retrying', 'running', 'waiting'] as const)
    runs.push(...(await stored.list({ order: 'oldest', state, kind, limit: PAGE_SIZE })).jobs);
  return runs;
}

/** Retries and redrives have no id by which to cancel them, so this completes them as a worker would. */
async function takeDueRuns({ stored, kind }: StoredSchedule): Promise<number> {
  const worker = await stored.join({ onRevoked: () => {} });
  try {
    const demand = { kinds: [kind], count: PAGE_SIZE, perKeyMax: PAGE_SIZE, bytes: 1_048_576 };
    const { jobs } = await worker.claim(demand, AbortSignal.timeout(CLAIM_MS));
    await worker.settle(jobs.map(({ token, record }) => ({ kind: 'complete', token, partition: record.partition })));
    return jobs.length;
  } finally {
    await worker.close();
  }
}
