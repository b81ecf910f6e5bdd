import { JOB_LIMITS } from '@trunkline/jobs';
import { deadLetterSpec } from '../consume/dead-letter-writer.js';
import { channelsOf } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { WORKERS, groupName } from '../core/contract.js';
import type { HistoryMode } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import { HEADER } from '../core/headers.js';
import type { JobRecord, StoredQueue } from '../core/job-store.js';
import { headerText } from '../core/message.js';
import { readHistory } from '../engine-kit/read-history.js';
import { forwarderSubscription } from '../log-store/delays/delay-log.js';
import type { Delays } from '../log-store/delays/delays.js';
import type { AnyQueue } from '../queues/queue-store.js';
import type { StoreSelector } from '../queues/store-selector.js';

/** The records that are requested concurrently. Each may hold an inline payload. */
const READ_AHEAD = 16;

export interface PayloadScanDependencies extends Pick<BusContext, 'engine' | 'clock' | 'shared'> {
  readonly stores: StoreSelector;
  readonly delays: Pick<Delays, 'logOf'>;
}

type Records = AsyncGenerator<JobRecord, void, undefined>;

/**
 * The keys of the large payloads that a queue's unfinished jobs, failed jobs and dead letters refer to. It may include
 * those of finished jobs. It throws rather than end early.
 */
export async function* payloadKeysInUse(
  deps: PayloadScanDependencies,
  queue: AnyQueue,
  signal: AbortSignal,
): AsyncGenerator<string, void, undefined> {
  for await (const { headers } of recordsInUse(deps, queue, signal)) {
    const key = headerText(headers, HEADER.ceDataRef);
    if (key !== undefined) yield key;
  }
  signal.throwIfAborted();
}

/** Reads the places in the order in which a job passes them. */
async function* recordsInUse(deps: PayloadScanDependencies, queue: AnyQueue, signal: AbortSignal): Records {
  const { engine, stores, delays, shared } = deps;
  const group = groupName(queue, WORKERS);
  const channels = channelsOf(queue).map(({ channel }) => channel);
  const delayLogs = engine.capabilities.nativeDelay
    ? []
    : [...channels.map((name) => delays.logOf(name)), shared.delays];
  for (const log of new Set(delayLogs)) yield* ifUsed(deps, log, forwarderSubscription(log).mode.group, signal);
  const store = await stores.find(queue.name, queue);
  if (store === undefined) for (const channel of channels) yield* unfinishedIn(deps, channel, group, signal);
  else {
    // A queue that has moved may still have jobs in `<queue>.high`.
    for (const channel of channels.slice(1)) yield* ifUsed(deps, channel, group, signal);
    yield* storedRecords(store.open.stored, signal);
  }
  const { channel: dead } = deadLetterSpec(group);
  if (await exists(deps, dead)) yield* readHistory(deps, dead, {}, signal);
}

/** Lists all states together, so that a job that changes its state cannot slip between two lists. */
async function* storedRecords(stored: StoredQueue, signal: AbortSignal): Records {
  for (let after: number | undefined, hasMore = true; hasMore;) {
    const page = await stored.list({ order: 'oldest', limit: JOB_LIMITS.pageSizeMax, after });
    const jobs = page.jobs.filter(({ state }) => state !== 'completed' && state !== 'cancelled');
    for (let at = 0; at < jobs.length; at += READ_AHEAD) {
      signal.throwIfAborted();
      const records = await Promise.all(jobs.slice(at, at + READ_AHEAD).map(({ offset }) => stored.record(offset)));
      yield* records.filter((record) => record !== undefined);
    }
    after = page.jobs.at(-1)?.offset ?? after;
    hasMore = page.hasMore;
  }
}

/** Reads a log from the oldest message that `group` has not finished, or from its start if the engine cannot tell. */
async function* unfinishedIn(deps: PayloadScanDependencies, log: string, group: string, signal: AbortSignal): Records {
  const { lag, oldestUnfinished } = deps.engine.capabilities;
  if ((await lag?.(log, group)) === 0) return;
  const timeMs = await oldestUnfinished?.(log, group);
  const range: Omit<HistoryMode, 'kind'> = timeMs === undefined ? {} : { since: { timeMs } };
  yield* readHistory(deps, log, range, signal);
}

/** For a log that the queue may not use: it need not exist, and the worker need not have rights on it. */
async function* ifUsed(deps: PayloadScanDependencies, log: string, group: string, signal: AbortSignal): Records {
  try {
    if (await exists(deps, log)) yield* unfinishedIn(deps, log, group, signal);
  } catch (reason) {
    if (!(reason instanceof TrunklineError && reason.code === 'ENGINE_REFUSED')) throw reason;
  }
}

async function exists({ engine }: PayloadScanDependencies, channel: string): Promise<boolean> {
  return (await engine.capabilities.hasChannel?.(channel)) ?? true;
}
