import { JOB_LIMITS } from '@trunkline/job-store';
import { channelFor, workersGroup } from '@trunkline/kernel';
import { deadLetterSpec } from '../../core/dead-letter-channels.js';
import { channelsOf } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import { isTracked } from '../../core/contracts/contract.js';
import type { HistoryMode } from '../../core/engine.js';
import { describeRole } from '../../core/engine-roles.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import type { JobRecord, EngineQueue } from '../../core/port/job-store.js';
import { headerText } from '../../core/messages/message.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { forwarderSubscription } from '../log-store/delays/delay-log.js';
import type { Delays } from '../log-store/delays/delays.js';
import { MESSAGE_ATTACHMENT, attachmentKey } from '../log-store/jobs/operations.js';
import type { StateReader } from '../log-store/jobs/state-reader.js';
import type { LogStore } from '../log-store/log-store.js';
import type { AnyQueue } from '../queue-backend.js';
import type { StoreSelector } from '../store-selector.js';

/** The records that are requested concurrently. Each may hold an inline payload. */
const READ_AHEAD = 16;

export interface PayloadScanDependencies extends Pick<BusContext, 'engine' | 'clock' | 'shared'> {
  readonly stores: StoreSelector;
  readonly logStore: LogStore;
  readonly delays: Pick<Delays, 'logOf'>;
}

type Records = AsyncGenerator<JobRecord, void, undefined>;

/**
 * The keys of the large payloads that a queue's unfinished jobs, failed jobs, kept payloads and dead letters refer to.
 * It may include those of finished jobs. It throws rather than end early.
 */
export async function* payloadKeysInUse(
  deps: PayloadScanDependencies,
  queue: AnyQueue,
  signal: AbortSignal,
): AsyncGenerator<string, void, undefined> {
  await requireOneServer(deps, queue);
  for await (const { headers } of recordsInUse(deps, queue, signal)) {
    const key = headerText(headers, HEADER.ceDataRef);
    if (key !== undefined) yield key;
  }
  signal.throwIfAborted();
}

/** During a move to a combined engine, the jobs on both servers share the queue's payloads. */
async function requireOneServer({ engine }: PayloadScanDependencies, { name }: AnyQueue): Promise<void> {
  const engines = engine.capabilities.combination?.engines;
  if (engines === undefined || !(await engines.topics.capabilities.hasChannel(name))) return;
  const detail = `its payloads are kept while it also exists on ${describeRole(engines, 'topics')}`;
  throw new TrunklineError('UNSUPPORTED', `${name}: ${detail}, whose jobs may need them`);
}

/** Reads the places in the order in which a job passes them. */
async function* recordsInUse(deps: PayloadScanDependencies, queue: AnyQueue, signal: AbortSignal): Records {
  const { engine, stores, delays, shared, logStore } = deps;
  const group = workersGroup(queue.name);
  const keepsAll = isTracked(queue) && queue.keepPayloads === true;
  const store = await stores.find(queue.name, queue);
  // The other logs may have jobs too: a sender's contract can have priorities, and a move leaves jobs behind.
  const high = channelFor(queue.name, 'high');
  const worked = store === undefined ? channelsOf(queue).map(({ channel }) => channel) : [];
  const required = new Set([...worked, ...worked.map((channel) => delays.logOf(channel))]);
  const read = (log: string, by: string): Records =>
    (required.has(log) ? ofRequired : ofOptional)(deps, log, by, signal);
  if (!engine.capabilities.nativeDelay) {
    const logs = new Set([delays.logOf(queue.name), delays.logOf(high), shared.delays]);
    for (const log of logs) yield* read(log, forwarderSubscription(log).mode.group);
  }
  yield* read(high, group);
  yield* store === undefined ? read(queue.name, group) : storedRecords(store.open.stored, keepsAll, signal);
  if (store === undefined && isTracked(queue)) yield* keptMessages(logStore.tracked.readerOf(queue), keepsAll, signal);
  const { channel: dead } = deadLetterSpec(group);
  if (await deps.engine.capabilities.hasChannel(dead)) yield* readHistory(deps, dead, {}, signal);
}

/** Lists all states together, so that a job that changes its state cannot slip between two lists. */
async function* storedRecords(stored: EngineQueue, keepsAll: boolean, signal: AbortSignal): Records {
  for (let after: number | undefined, hasMore = true; hasMore;) {
    const page = await stored.list({ order: 'oldest', limit: JOB_LIMITS.pageSizeMax, after });
    const jobs = page.jobs.filter(({ state }) => keepsAll || (state !== 'completed' && state !== 'cancelled'));
    yield* recordsOf(jobs, ({ offset }) => stored.record(offset), signal);
    after = page.jobs.at(-1)?.offset ?? after;
    hasMore = page.hasMore;
  }
}

/** The messages that finished jobs keep. A failed job may have no dead letter, or outlive it. */
async function* keptMessages(reader: StateReader, keepsAll: boolean, signal: AbortSignal): Records {
  await reader.commit();
  const jobs = [...reader.table.finished].filter(([, { state }]) => keepsAll || state === 'failed');
  yield* recordsOf(jobs, ([id, { run }]) => reader.attachment(attachmentKey(MESSAGE_ATTACHMENT, run, id)), signal);
}

async function* recordsOf<Job>(
  jobs: readonly Job[],
  read: (job: Job) => Promise<JobRecord | undefined>,
  signal: AbortSignal,
): Records {
  for (let at = 0; at < jobs.length; at += READ_AHEAD) {
    signal.throwIfAborted();
    const records = await Promise.all(jobs.slice(at, at + READ_AHEAD).map(read));
    yield* records.filter((record) => record !== undefined);
  }
}

/** Reads a log from the oldest message that `group` has not finished, or from its start if that message is not found. */
async function* unfinishedIn(deps: PayloadScanDependencies, log: string, group: string, signal: AbortSignal): Records {
  const { lag, oldestUnfinished } = deps.engine.capabilities;
  if ((await lag(log, group)) === 0) return;
  const timeMs = await oldestUnfinished(log, group);
  const range: Omit<HistoryMode, 'kind'> = timeMs === undefined ? {} : { since: { timeMs } };
  yield* readHistory(deps, log, range, signal);
}

/** Unlike `hasChannel`, `partitionCount` rejects for a topic that the worker may not see, in which jobs may be waiting. */
async function* ofRequired(deps: PayloadScanDependencies, log: string, group: string, signal: AbortSignal): Records {
  const count = await deps.engine.capabilities.partitionCount?.(log);
  if (count === undefined ? await deps.engine.capabilities.hasChannel(log) : count > 0)
    yield* unfinishedIn(deps, log, group, signal);
}

/** For a log that need not exist, and on which `plan` gives the worker no rights. */
async function* ofOptional(deps: PayloadScanDependencies, log: string, group: string, signal: AbortSignal): Records {
  try {
    if (await deps.engine.capabilities.hasChannel(log)) yield* unfinishedIn(deps, log, group, signal);
  } catch (reason) {
    if (!(reason instanceof TrunklineError && reason.code === 'ENGINE_REFUSED')) throw reason;
  }
}
