import { channelFor, hasRole, parseChannel, workersGroup } from '@trunkline/kernel';
import { channelsOf } from '../../core/channels.js';
import { bytes } from '../../core/contracts/codec.js';
import { isTracked, queue as defineQueue } from '../../core/contracts/contract.js';
import type { BusEngine } from '../../core/engine.js';
import { TrunklineError, USE_COMBINED } from '../../core/errors/error.js';
import type { QueueMoves } from '../../core/port/queue-moves.js';
import { hasHadSubscriber } from '../../core/topic-of-group.js';
import type { AnyQueue } from '../queue-backend.js';
import type { SelectorDependencies, StoreSelector } from '../store-selector.js';
import { DUE_SOON_MS } from './due-jobs.js';
import { type ImportDependencies, importJobs } from './job-import.js';
import type { Leftovers } from './leftovers.js';
import { StageGate } from '../stage-gate.js';
import { findTaken, takeQueue } from '../take-queue.js';

interface Dependencies extends ImportDependencies, Pick<SelectorDependencies, 'uniqueId'> {
  readonly stores: StoreSelector;
  readonly leftovers: Leftovers;
}

/**
 * Moves a log-based queue, or the ticks of a schedule, into the job store. It needs no contract, and may be repeated
 * after a failure. Rejects with `MISUSE`, and changes nothing, while the queue has workers or waiting jobs.
 */
export async function migrateToJobStore(deps: Dependencies, name: string): Promise<'migrated' | 'unchanged'> {
  const { clock, engine, stores, leftovers } = deps;
  const { jobs } = engine.capabilities;
  if (jobs === undefined)
    throw new TrunklineError('UNSUPPORTED', `${name}: its server has no job store; ${USE_COMBINED}`);
  const { moves } = jobs;
  const stage = await new StageGate(clock, moves, name).afterHold();
  if (stage === 'stored') return 'unchanged';
  if (stage === 'log') await requireQueue(engine, name);
  const queue = await storedContract(deps, name);
  if (stage === 'log') await take(deps, moves, queue);
  // A schedule's next worker continues it in the queue of its service. An application's queue may have such a name too.
  if (isTracked(queue) || !hasRole(name, 'schedule')) {
    await findTaken(clock, jobs, name);
    const store = (await stores.find(name))!;
    // A due job may have run on a worker without `tracked`. If it has not, `copyAll` copies it with its state,
    // except from the shared delay log.
    const dueAfterMs = (await leftovers.hasSharedJobs().catch(() => false)) ? 0 : clock.nowMs() + DUE_SOON_MS;
    if (isTracked(queue)) await importJobs(deps, moves, queue, store, dueAfterMs);
    await leftovers.copyAll(queue, store);
  }
  await moves.finish(name);
  return 'migrated';
}

async function take(deps: Dependencies, moves: QueueMoves, queue: AnyQueue): Promise<void> {
  const { name } = queue;
  await requireDrained(deps.engine, queue);
  const obstacle = await moves.obstacle?.(name);
  if (obstacle !== undefined) throw blocked(name, obstacle);
  if (await takeQueue(deps, moves, name, () => requireDrained(deps.engine, queue).then(() => true))) return;
  throw blocked(name, 'another process is using or migrating it; stop its workers and senders, then try again');
}

async function requireDrained({ capabilities }: BusEngine, queue: AnyQueue): Promise<void> {
  const { name } = queue;
  const group = workersGroup(name);
  if (((await capabilities.members.count(name, group)) ?? 0) > 0)
    throw blocked(name, 'it has workers; stop them, then try again');
  const lags = await Promise.all(channelsOf(queue).map(({ channel }) => capabilities.lag(channel, group)));
  const waiting = lags.reduce((sum, lag) => sum + lag, 0);
  if (waiting > 0) throw blocked(name, `it has ${waiting} waiting job(s); let its workers finish them, then try again`);
}

/** What the server shows of a queue's contract. The retention of its finished jobs is that of its latest worker. */
async function storedContract({ engine, logStore }: Dependencies, name: string): Promise<AnyQueue> {
  const { hasChannel, hasPosition } = engine.capabilities;
  const high = channelFor(name, 'high');
  // A topic or another queue may have that name too.
  const priorities =
    (await hasChannel(high)) &&
    !(await hasHadSubscriber(engine, high)) &&
    !(await hasPosition(high, workersGroup(high)));
  if (!(await hasChannel(channelFor(name, 'jobs')))) return defineQueue(name, bytes(), { priorities });
  const tracked = defineQueue(name, bytes(), { priorities, tracked: true });
  const reader = logStore.tracked.readerOf(tracked);
  await reader.commit();
  const queue = { ...tracked, keepFinishedMs: reader.table.keepMs, keepFinishedCount: reader.table.keepCount };
  return queue;
}

/** A subscriber may also read the jobs of a queue, and a queue's name may end like that of one of the bus's channels. */
async function requireQueue(engine: BusEngine, name: string): Promise<void> {
  const { hasChannel, hasPosition } = engine.capabilities;
  const group = workersGroup(name);
  if (await hasPosition(name, group)) return;
  if (await hasChannel(channelFor(name, 'control'))) throw blocked(name, 'it is a call');
  if (await hasHadSubscriber(engine, name)) throw blocked(name, 'it is a topic with subscribers');
  const { role } = parseChannel(name);
  if (role !== undefined && role !== 'schedule' && !(await hasChannel(channelFor(group, 'dead'))))
    throw blocked(name, "it is not a queue, or a schedule's channel <service>.<name>.schedule");
}

function blocked(name: string, obstacle: string): TrunklineError {
  return new TrunklineError('MISUSE', `${name} cannot be migrated to the job store: ${obstacle}`);
}
