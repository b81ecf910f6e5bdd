import { JOB_HEADER, type JobHistory, jobHistoryHeader } from '@trunkline/job-store';
import { type Clock, EMPTY_BYTES, channelFor, sleep, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { QueueMoves } from '../../core/port/queue-moves.js';
import { readStack, restoreMessage } from '../log-store/jobs/attachments.js';
import { inlineRecord } from '../log-store/jobs/job-handle.js';
import { type JobEntry, isFinished } from '../log-store/jobs/job-table.js';
import { MESSAGE_ATTACHMENT, attachmentKey } from '../log-store/jobs/operations.js';
import type { StateReader } from '../log-store/jobs/state-reader.js';
import type { LogStore } from '../log-store/log-store.js';
import type { AnyTrackedQueue } from '../tracked/job-types.js';
import type { AnyQueue, JobStoreBackend } from '../queue-backend.js';
import { encodeResult } from '../job-store/stored-result.js';
import { sendOnce } from './send-once.js';
import { MOVING_POLL_MS } from '../stage-gate.js';

/** How long the other processes leave the import to the one that has moved the queue. It may have crashed. */
const PATIENCE_MS = 3_000;
/** The jobs that are read and sent together. */
const BATCH_JOBS = 200;
/** How often an import whose sends are pending asks whether the server is full. */
const SPACE_CHECK_MS = 250;

export interface ImportDependencies extends Pick<BusContext, 'engine' | 'clock' | 'random' | 'logger' | 'limits'> {
  readonly logStore: LogStore;
}

/** Waits until another process has imported the jobs of a queue that the job store has taken, or imports them itself. */
export async function awaitImport(...args: Parameters<typeof importJobs>): Promise<void> {
  const [{ clock, random, logStore }, moves, { name }] = args;
  const untilMs = clock.monotonicMs() + PATIENCE_MS + random.below(PATIENCE_MS);
  while ((await moves.stageOf(name)) === 'importing') {
    await checkSpace(moves, name);
    if (clock.monotonicMs() < untilMs) await sleep(clock, MOVING_POLL_MS);
    else {
      await importJobs(...args);
      await moves.finish(name);
      await logStore.tracked.forget(name);
    }
  }
}

/**
 * Copies the jobs of a drained queue's state log: the finished ones, and those that are delayed beyond `dueAfterMs`, with
 * their messages. Any number of processes may run it at once.
 */
export async function importJobs(
  deps: ImportDependencies,
  moves: QueueMoves,
  queue: AnyTrackedQueue,
  store: JobStoreBackend,
  dueAfterMs = 0,
): Promise<void> {
  await store.applyRetention(queue); // First, because a process that takes over may lack the right.
  const reader = deps.logStore.tracked.readerOf(queue);
  await reader.commit();
  const { finished, unfinished } = reader.table;
  const jobs = [
    ...[...finished].sort(([, a], [, b]) => a.finishedAtMs - b.finishedAtMs),
    // A job without a delay has its record in the queue. With `keepPayloads` it has a stored message too.
    ...[...unfinished].filter(([, { dueAtMs }]) => dueAtMs > dueAfterMs).sort(([, a], [, b]) => a.dueAtMs - b.dueAtMs),
  ];
  const batchJobs = Math.min(BATCH_JOBS, deps.limits.maxPendingSends);
  for (let at = 0; at < jobs.length && (await moves.stageOf(queue.name)) === 'importing'; at += batchJobs) {
    const batch = jobs.slice(at, at + batchJobs);
    const messages = await Promise.all(batch.map(([id, entry]) => messageOf(reader, queue.name, id, entry)));
    const stacks = await Promise.all(batch.map(([id, entry]) => readStack(reader, id, entry)));
    const sent = batch.map(async ([id, entry], index) => {
      const message = messages[index];
      if (message === undefined) return;
      if (!isFinished(entry)) return await sendOnce(deps, store, queue, withHistory(message, id, entry), entry.dueAtMs);
      await sendFinished(store, queue, message, id, entry, stacks[index]);
    });
    await unlessFull(deps.clock, moves, queue.name, Promise.all(sent));
  }
}

/** An engine retries its sends while the server is full, and every call of the queue would wait for that. */
async function unlessFull(clock: Clock, moves: QueueMoves, channel: string, sending: Promise<unknown>): Promise<void> {
  const settled = new AbortController();
  const sent = sending.finally(() => settled.abort());
  sent.catch(() => {}); // The sends outlive a failed check. The next import repeats them.
  for (;;) {
    await sleep(clock, SPACE_CHECK_MS, settled.signal);
    if (settled.signal.aborted) return void (await sent);
    await checkSpace(moves, channel);
  }
}

async function checkSpace(moves: QueueMoves, channel: string): Promise<void> {
  try {
    await moves.checkSpace?.(channel);
  } catch (reason) {
    const { code, message } = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    throw new TrunklineError(code, `${channel}: its jobs cannot be imported into the job store: ${message}`);
  }
}

/** A payload that the store cannot take must not stop the queue. The job is then kept without it. */
async function sendFinished(
  store: JobStoreBackend,
  queue: AnyQueue,
  message: OutgoingMessage,
  id: string,
  entry: JobEntry,
  stack?: string,
): Promise<void> {
  try {
    await store.send({ message: withHistory(message, id, entry, stack) }, queue);
  } catch (reason) {
    const { code, message: text } = TrunklineError.from(reason);
    if (code !== 'MESSAGE_TOO_LARGE') throw reason;
    if (stack !== undefined) return await sendFinished(store, queue, message, id, entry);
    const failed = { ...entry, state: 'failed', error: entry.error ?? { code: 'PAYLOAD_LOST', text } } as const;
    await store.send({ message: withHistory({ ...message, value: EMPTY_BYTES }, id, failed) }, queue);
  }
}

/** Undefined for an unfinished job without a stored message: its record is in the queue or in a delay log. */
async function messageOf(
  reader: StateReader,
  channel: string,
  id: string,
  entry: JobEntry,
): Promise<OutgoingMessage | undefined> {
  const { state, result, run: enqueueId } = entry;
  const empty = { channel, value: EMPTY_BYTES, headers: new Map(), isCopy: true };
  if (state === 'cancelled') return empty;
  if (state !== 'completed') {
    const stored = await reader.attachment(attachmentKey(MESSAGE_ATTACHMENT, enqueueId, id));
    if (stored !== undefined) return restoreMessage(stored, [channel, channelFor(channel, 'high')]);
    return state === 'failed' ? empty : undefined;
  }
  if (result === null) return empty;
  const record =
    typeof result === 'string'
      ? inlineRecord(channel, result)
      : await reader.attachment(attachmentKey(result.attachment, enqueueId, id));
  if (record === undefined) return empty;
  const headers = new Map([...record.headers].filter(([name]) => name === JOB_HEADER.kind));
  return { ...empty, headers, value: encodeResult(record.value ?? EMPTY_BYTES, record.headers) };
}

/** The record that imports a job of the state log. */
export function withHistory(message: OutgoingMessage, id: string, entry: JobEntry, stack?: string): OutgoingMessage {
  const { state, attempt, enqueuedAtMs, dueAtMs, startedAtMs, finishedAtMs, progress, error } = entry;
  const history: JobHistory = {
    state: state === 'completed' || state === 'failed' || state === 'cancelled' ? state : undefined,
    enqueuedAtMs,
    starts: attempt,
    startedAtMs,
    finishedAtMs,
    progress: progress === null ? undefined : JSON.stringify(progress),
    error: error ?? undefined,
    stack,
    maxAttempts: entry.failure?.maxAttempts ?? entry.maxAttempts,
  };
  const headers = new Map(message.headers).set(JOB_HEADER.id, utf8(id));
  headers.set(JOB_HEADER.history, jobHistoryHeader(history));
  if (dueAtMs > 0) headers.set(JOB_HEADER.dueAt, utf8(String(Math.ceil(dueAtMs))));
  return { ...message, headers };
}
