import { type Clock, channelFor, sleep, workersGroup } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import { isTracked } from '../core/contracts/contract.js';
import { TrunklineError } from '../core/errors/error.js';
import type { EngineQueue, JobStore } from '../core/port/job-store.js';
import type { QueueMoves } from '../core/port/queue-moves.js';
import { hasHadSubscriber } from '../core/topic-of-group.js';
import type { AnyQueue } from './queue-backend.js';
import { MOVING_POLL_MS, TRUSTED_MS } from './stage-gate.js';

/** A broker keeps about 100 bytes of memory for each waiting job, and cannot reject those that a topic already holds. */
const MAX_UNREAD_JOBS = 1_000_000;
/** By then every sender has seen the hold, and has had a second for the sends that it began before. */
const SENDERS_SETTLE_MS = TRUSTED_MS + 1_000;
/** A hold expires after this long, in case its process has crashed. */
const HOLD_MS = 6_000;
const FIND_ATTEMPTS = 30;

type Dependencies = Pick<BusContext, 'engine' | 'clock' | 'uniqueId'>;

/**
 * Hands a plain channel to the job store, if `mayTake` agrees once the channel's senders have stopped. Resolves with
 * false if it does not, another process holds the channel, or the server finds a worker or an unfinished job.
 */
export async function takeQueue(
  { clock, engine, uniqueId }: Dependencies,
  moves: QueueMoves,
  channel: string,
  mayTake: () => Promise<boolean>,
): Promise<boolean> {
  const holder = uniqueId();
  if (!(await moves.hold(channel, holder, HOLD_MS))) return false;
  try {
    if (engine.capabilities.multiProcess) await sleep(clock, SENDERS_SETTLE_MS);
    return (await mayTake()) && (await moves.take(channel, holder));
  } finally {
    await moves.release(channel, holder).catch(() => {}); // The hold expires by itself.
  }
}

/** Opens a queue that the job store has taken. The server that a lookup reaches may learn of that a little late. */
export async function findTaken(clock: Clock, jobs: JobStore, channel: string): Promise<EngineQueue> {
  for (let attempt = 1; attempt <= FIND_ATTEMPTS; attempt++) {
    const stored = await jobs.find(channel);
    if (stored !== undefined) return stored;
    await sleep(clock, MOVING_POLL_MS);
  }
  throw new TrunklineError('ENGINE_UNAVAILABLE', `${channel}: it has moved, but the job store cannot open it`);
}

/**
 * Moves a plain topic that no worker has read into the job store, with its records as waiting jobs. It does nothing if
 * the topic does not qualify, another process is moving it, or the server rejects the move.
 */
export async function takeIfUnread(deps: Dependencies, moves: QueueMoves, queue: AnyQueue): Promise<void> {
  try {
    // The records of a subscribed topic are events. Only a log-based worker checks for those before it starts.
    if (!(await isUnread(deps, queue)) || (await hasHadSubscriber(deps.engine, queue.name))) return;
    const isTaken = await takeQueue(deps, moves, queue.name, () => isUnread(deps, queue));
    if (isTaken) await moves.finish(queue.name); // The queue has no state log to import.
  } catch (reason) {
    // Otherwise the queue stays log-based, and `queues migrate` reports the cause.
    if (TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').retriable) throw reason;
  }
}

/** A state log may have cancelled some of the records, and high-priority jobs would start after the others. */
async function isUnread({ engine }: Dependencies, queue: AnyQueue): Promise<boolean> {
  const { hasChannel, hasPosition, lag, members } = engine.capabilities;
  const [channel, group] = [queue.name, workersGroup(queue.name)];
  if (await hasPosition(channel, group)) return false;
  if (isTracked(queue) && (await hasChannel(channelFor(channel, 'jobs')))) return false;
  if (queue.priorities && (await hasChannel(channelFor(channel, 'high')))) return false;
  return (await members.count(channel, group)) === 0 && (await lag(channel, group)) <= MAX_UNREAD_JOBS;
}
