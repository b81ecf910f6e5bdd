import { INTERNAL_ID_PREFIX, JOB_HEADER } from '@trunkline/job-store';
import { bytesEqual, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import type { OutgoingMessage } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { HEADER } from '../../../core/messages/headers.js';
import { wrongType } from '../../../core/options/input-types.js';
import { survivesHeader } from '../../../core/jobs/job-names.js';
import type { JobRecord, StoredJob, EngineQueue } from '../../../core/port/job-store.js';
import type { ManualRun } from '../../feature-types.js';
import type { FeatureContext } from '../../queue-backend.js';
import type { Recurrence } from '../../schedules/recurrence.js';
import { withoutRelayHeaders } from '../../../pipeline/send/queue-settings.js';
import type { SendBatcher } from '../../../pipeline/send/send-batcher.js';
import { type CarriedJob, SCHEDULE_PREFIX, carriedJob, internalRecord, sendInternal } from '../internal-record.js';
import { jobRecord } from '../job-record.js';
import { StoreClock } from '../store-clock.js';
import { definitionOf, storedRecurrence } from './stored-recurrence.js';
import { missedTimeAfter, runId, runMessage } from './runs.js';

/** It leaves space for a time and a UUID in the id of a run. */
const ID_LENGTH_MAX = 200;
/** A next time that skips one more than this far ahead was computed by a clock that has since been set back. */
const CLOCK_STEP_MS = 60_000;
/** These differ between two calls that set the same schedule. */
const VOLATILE_HEADERS: readonly string[] = [HEADER.ceId, HEADER.ceTime, HEADER.ceSource];

export interface ScheduleRecordDependencies extends Pick<BusContext, 'random'>, Pick<FeatureContext, 'clock'> {
  readonly batcher: Pick<SendBatcher, 'send'>;
}

export interface ScheduleEdit {
  /** From `every` or `cron`, or the `text` of one. */
  readonly recurrence?: Recurrence | string | undefined;
  /** The encoded payload, by default in the content type and version of the stored one. */
  readonly value?: Uint8Array | undefined;
  /** With `value`: its format, if that may differ from the stored one. */
  readonly format?: { readonly contentType: string; readonly version: number } | undefined;
}

/** The stored schedules of a queue, for a tool that does not have its contract. */
export function scheduleRecords(
  { engine, clock, random }: Pick<BusContext, 'engine' | 'clock' | 'random'>,
  queue: string,
  stored: EngineQueue,
): ScheduleRecords {
  const batcher = { send: (record: OutgoingMessage) => engine.publish([record]) };
  return new ScheduleRecords({ clock: new StoreClock(clock, stored), random, batcher }, queue, stored);
}

/** The id of a schedule's internal job. Throws `MISUSE` for an invalid schedule id. */
export function internalScheduleId(queue: string, id: unknown): string {
  const subject = `${queue}: a schedule id`;
  if (typeof id !== 'string') throw wrongType(subject, 'a string', id);
  if (id !== '' && id.length <= ID_LENGTH_MAX && survivesHeader(id) && !id.startsWith(INTERNAL_ID_PREFIX))
    return SCHEDULE_PREFIX + id;
  throw new TrunklineError('MISUSE', `${subject} must be valid text of 1 to ${ID_LENGTH_MAX} characters`);
}

/** For error messages. */
export function scheduleName(queue: string, id: string): string {
  return `${queue}, schedule ${JSON.stringify(id)}`;
}

/** Reads and writes the stored schedules of a queue in their encoded form. Each is a delayed internal job. */
export class ScheduleRecords {
  constructor(
    private readonly deps: ScheduleRecordDependencies,
    private readonly queue: string,
    private readonly stored: EngineQueue,
  ) {}

  /** Rejects with `DECODE_FAILED` if the schedule is damaged. */
  async get(id: string): Promise<CarriedJob | undefined> {
    const record = (await this.#lookup(id))?.record;
    return record && carriedJob(record);
  }

  async set(id: string, wanted: CarriedJob): Promise<void> {
    // Another process may create it at the same time.
    while (!(await this.#store(id, await this.#lookup(id), wanted)));
  }

  /** Keeps everything that `edit` omits. Resolves with false if the id is unknown. */
  async edit(id: string, { recurrence, value, format }: ScheduleEdit): Promise<boolean> {
    const definition = recurrence === undefined ? undefined : definitionOf(scheduleName(this.queue, id), recurrence);
    for (;;) {
      const existing = await this.#lookup(id);
      if (existing?.record === undefined) return false;
      const current = carriedJob(existing.record);
      const message = value === undefined ? current.message : withValue(current.message, value, format);
      if (await this.#store(id, existing, { ...current, message, recurrence: definition ?? current.recurrence }))
        return true;
    }
  }

  /** Enqueues an additional run, and leaves the schedule as it is. Resolves with undefined if the id is unknown. */
  async runNow(id: string, { tracked }: { readonly tracked: boolean }): Promise<ManualRun | undefined> {
    const { clock, random, batcher } = this.deps;
    const message = (await this.get(id))?.message;
    if (message === undefined) return undefined;
    const nowMs = Math.floor(clock.nowMs());
    const messageId = random.uuid();
    // With the time alone, it could take the id of a regular run, which the store would then skip.
    const jobId = tracked ? runId(id, `${nowMs}@${messageId}`) : undefined;
    const run = runMessage(message, { jobId, event: { id: messageId, atMs: nowMs } });
    await batcher.send(jobRecord(this.queue, { message: run }, { nowMs }));
    return jobId === undefined ? {} : { jobId };
  }

  /** Also reads the server's time, so that no request lies between the lookup and a change. */
  async #lookup(id: string): Promise<StoredJob | undefined> {
    await this.deps.clock.sync();
    return await this.stored.lookup(internalScheduleId(this.queue, id), { withRecord: true });
  }

  /** Resolves with false if the id was taken after the lookup. */
  async #store(id: string, existing: StoredJob | undefined, wanted: CarriedJob): Promise<boolean> {
    const firstMs = this.#firstTime(id, wanted);
    const current = existing?.record && readable(existing.record);
    const latestMs = storedRecurrence(wanted.recurrence).next(this.deps.clock.nowMs() + CLOCK_STEP_MS) ?? Infinity;
    const hasSameTimes =
      (existing?.dueAtMs ?? 0) <= latestMs &&
      current !== undefined &&
      JSON.stringify(current.recurrence) === JSON.stringify(wanted.recurrence);
    const hasSameRules = hasSameTimes && current.skipIfWaiting === wanted.skipIfWaiting;
    if (hasSameRules && isSameJob(current.message, withoutRelayHeaders(wanted.message))) return true;
    // A new payload must not skip a run that is due. With the same message id, that run is not repeated either.
    const keptAtMs = hasSameTimes && existing?.dueAtMs ? this.#timeToKeep(wanted, existing.dueAtMs) : undefined;
    const messageId = current?.message.headers.get(HEADER.ceId);
    const headers = messageId && new Map(wanted.message.headers).set(HEADER.ceId, messageId);
    const carried = { ...wanted, keptAtMs, ...(headers && { message: { ...wanted.message, headers } }) };
    const own = {
      [JOB_HEADER.dueAt]: String(keptAtMs ?? firstMs),
      ...(existing && { [JOB_HEADER.ifExists]: 'replace' }),
    };
    return await sendInternal(this.deps.batcher, internalRecord(this.queue, SCHEDULE_PREFIX + id, carried, own));
  }

  /** If the following time has passed too, it is kept instead. Frequent changes would otherwise hold a schedule back. */
  #timeToKeep({ recurrence }: CarriedJob, dueAtMs: number): number {
    return missedTimeAfter(storedRecurrence(recurrence), dueAtMs, this.deps.clock.nowMs()) ?? dueAtMs;
  }

  #firstTime(id: string, wanted: CarriedJob): number {
    const recurrence = storedRecurrence(wanted.recurrence);
    const firstMs = recurrence.next(this.deps.clock.nowMs());
    if (firstMs !== undefined) return firstMs;
    throw new TrunklineError('MISUSE', `${scheduleName(this.queue, id)}: ${recurrence.text} has no future time`);
  }
}

function withValue(message: OutgoingMessage, value: Uint8Array, format: ScheduleEdit['format']): OutgoingMessage {
  if (format === undefined) return { ...message, value };
  const headers = new Map(message.headers).set(HEADER.contentType, utf8(format.contentType));
  if (format.version > 1) headers.set(HEADER.version, utf8(String(format.version)));
  else headers.delete(HEADER.version);
  return { ...message, value, headers };
}

/** A damaged schedule can still be replaced. */
function readable(record: JobRecord): CarriedJob | undefined {
  try {
    return carriedJob(record);
  } catch {
    return undefined;
  }
}

function isSameJob(first: OutgoingMessage, second: OutgoingMessage): boolean {
  const names = [...first.headers.keys(), ...second.headers.keys()].filter((name) => !VOLATILE_HEADERS.includes(name));
  return (
    first.channel === second.channel &&
    isSame(first.key, second.key) &&
    isSame(first.value, second.value) &&
    names.every((name) => isSame(first.headers.get(name), second.headers.get(name)))
  );
}

function isSame(first: Uint8Array | null | undefined, second: Uint8Array | null | undefined): boolean {
  return first && second ? bytesEqual(first, second) : first === second;
}
