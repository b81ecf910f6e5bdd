import { INTERNAL_ID_PREFIX, JOB_HEADER } from '@trunkline/jobs';
import { bytesEqual, fromUtf8 } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';
import type { OutgoingMessage } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import { HEADER, TRACE_HEADERS } from '../core/headers.js';
import { typeName, wrongType } from '../core/input-types.js';
import { nameInHeaders, survivesHeader } from '../core/job-names.js';
import type { JobRecord, StoredJob } from '../core/job-store.js';
import type {
  NamePage,
  NamePageOptions,
  QueueSchedules,
  RecurringJob,
  ScheduleStatus,
} from '../queues/feature-types.js';
import { jobError } from '../queues/job-errors.js';
import type { AnyQueue, OpenQueue } from '../queues/queue-store.js';
import type { PreparedMessages } from '../send/prepared.js';
import type { SendBatcher } from '../send/send-batcher.js';
import { payloadOf } from '../server-store/stored-job.js';
import { type UseQueue, nameQuery } from './feature-access.js';
import {
  type CarriedJob,
  SCHEDULE_PREFIX,
  carriedJob,
  internalRecord,
  sendInternal,
} from '../server-store/internal-record.js';
import { storedRecurrence } from '../server-store/stored-recurrence.js';

/** It leaves space for the due time in the id of a run. */
const ID_LENGTH_MAX = 200;
const OPTIONS = ['key', 'headers', 'priority', 'retry', 'tenant'];
/** These differ between two calls that set the same schedule. */
const VOLATILE_HEADERS: readonly string[] = [HEADER.ceId, HEADER.ceTime, HEADER.ceSource];
const CONCURRENT_READS = 20;

export interface ScheduleDependencies extends Pick<BusContext, 'clock' | 'limits' | 'claims'> {
  readonly batcher: SendBatcher;
  readonly prepared: PreparedMessages;
}

/** See {@link QueueSchedules}. Each schedule is a delayed internal job. */
export class StoredQueueSchedules implements QueueSchedules {
  readonly #deps: ScheduleDependencies;
  readonly #queue: AnyQueue;
  readonly #use: UseQueue;

  constructor(deps: ScheduleDependencies, queue: AnyQueue, use: UseQueue) {
    this.#deps = deps;
    this.#queue = queue;
    this.#use = use;
  }

  async set(id: string, job: RecurringJob<unknown>): Promise<void> {
    const subject = `${this.#queue.name}, schedule ${JSON.stringify(id)}`;
    const internalId = this.#internalId(id);
    checkRecurringJob(subject, job);
    const { recurrence, payload, ...options } = job;
    const firstMs = recurrence.next(this.#deps.clock.nowMs());
    if (firstMs === undefined) throw new TrunklineError('MISUSE', `${subject}: ${recurrence.text} has no future time`);
    await this.#inOrder(internalId, async (queue) => {
      const { message } = await this.#deps.prepared.create(this.#queue, payload as never, {
        ...options,
        newFlow: true,
      });
      const headers = new Map(message.headers);
      for (const name of TRACE_HEADERS) headers.delete(name);
      const wanted = { message: { ...message, headers }, recurrence: recurrence.definition };
      // Another process may create it at the same time.
      while (!(await this.#store(queue, internalId, wanted, firstMs)));
    });
  }

  async get(id: string): Promise<ScheduleStatus | undefined> {
    const internalId = this.#internalId(id);
    const job = await this.#inOrder(internalId, ({ stored }) => stored.lookup(internalId, { withRecord: true }));
    return job?.record && (await this.#statusOf(job, job.record));
  }

  async list(options: NamePageOptions = {}): Promise<NamePage<ScheduleStatus>> {
    const { limit, after } = nameQuery(this.#queue.name, options);
    return await this.#use(async ({ stored }) => {
      const from = after === undefined ? undefined : SCHEDULE_PREFIX + after;
      const { jobs, hasMore } = await stored.list({ order: 'id', prefix: SCHEDULE_PREFIX, limit, after: from });
      const items: ScheduleStatus[] = [];
      for (let at = 0; at < jobs.length; at += CONCURRENT_READS) {
        // By id, because a schedule that has been replaced meanwhile has another offset.
        const reads = jobs.slice(at, at + CONCURRENT_READS).map(async ({ id = '' }) => {
          const job = await stored.lookup(id, { withRecord: true });
          return job?.record === undefined ? [] : [await this.#statusOf(job, job.record)];
        });
        items.push(...(await Promise.all(reads)).flat());
      }
      return { items, hasMore };
    });
  }

  async delete(id: string): Promise<boolean> {
    const internalId = this.#internalId(id);
    return await this.#inOrder(internalId, ({ stored }) => stored.change(internalId, 'cancel'));
  }

  #inOrder<T>(internalId: string, operation: (queue: OpenQueue) => Promise<T>): Promise<T> {
    return this.#use((queue) => queue.order.run(internalId, () => operation(queue)));
  }

  #internalId(id: unknown): string {
    const subject = `${this.#queue.name}: a schedule id`;
    if (typeof id !== 'string') throw wrongType(subject, 'a string', id);
    if (id !== '' && id.length <= ID_LENGTH_MAX && survivesHeader(id) && !id.startsWith(INTERNAL_ID_PREFIX))
      return SCHEDULE_PREFIX + id;
    throw new TrunklineError('MISUSE', `${subject} must be valid text of 1 to ${ID_LENGTH_MAX} characters`);
  }

  /** Resolves with false if the id was taken after the lookup. */
  async #store({ stored }: OpenQueue, id: string, wanted: CarriedJob, firstMs: number): Promise<boolean> {
    const existing = await stored.lookup(id, { withRecord: true });
    const current = existing?.record && readable(existing.record);
    const hasSameTimes =
      current !== undefined && JSON.stringify(current.recurrence) === JSON.stringify(wanted.recurrence);
    if (hasSameTimes && isSameJob(current.message, wanted.message)) return true;
    // A new payload must not skip a run that is due. With the same message id, that run is not repeated either.
    const keptAtMs = hasSameTimes && existing?.dueAtMs ? this.#timeToKeep(wanted, existing.dueAtMs) : undefined;
    const messageId = current?.message.headers.get(HEADER.ceId);
    const headers = messageId && new Map(wanted.message.headers).set(HEADER.ceId, messageId);
    const carried = { ...wanted, keptAtMs, ...(headers && { message: { ...wanted.message, headers } }) };
    const own = {
      [JOB_HEADER.dueAt]: String(keptAtMs ?? firstMs),
      ...(existing && { [JOB_HEADER.ifExists]: 'replace' }),
    };
    return await sendInternal(this.#deps.batcher, internalRecord(this.#queue.name, id, carried, own));
  }

  /** If the following time has passed too, it is kept instead. Frequent changes would otherwise hold a schedule back. */
  #timeToKeep({ recurrence }: CarriedJob, dueAtMs: number): number {
    const nowMs = this.#deps.clock.nowMs();
    const followingMs = dueAtMs > nowMs ? undefined : storedRecurrence(recurrence).next(dueAtMs);
    return followingMs !== undefined && followingMs <= nowMs ? followingMs : dueAtMs;
  }

  async #statusOf({ id = '', dueAtMs }: StoredJob, record: JobRecord): Promise<ScheduleStatus> {
    const common = { id: id.slice(SCHEDULE_PREFIX.length), nextRunAtMs: dueAtMs };
    try {
      const { message, recurrence } = carriedJob(record);
      const { headers, key } = message;
      const [kind, tenant] = [nameInHeaders(headers, 'kind'), nameInHeaders(headers, 'tenant')];
      return {
        ...common,
        recurrence: storedRecurrence(recurrence).text,
        ...(kind !== undefined && { kind }),
        ...(tenant !== undefined && { tenant }),
        ...(key !== undefined && { key: fromUtf8(key) }),
        ...(await payloadOf(this.#deps, this.#queue, kind ?? '', { ...record, headers })),
      };
    } catch (reason) {
      return { ...common, recurrence: '', payloadError: jobError(reason) };
    }
  }
}

function checkRecurringJob(subject: string, job: RecurringJob<unknown>): void {
  if (typeName(job) !== 'Object') throw wrongType(subject, 'an object with recurrence and payload', job);
  const { recurrence, payload: _payload, ...options } = job;
  if (Reflect.get(Object(recurrence), 'definition') === undefined)
    throw new TrunklineError(
      'MISUSE',
      `${subject}: recurrence must come from every() or cron(), so that it can be stored`,
    );
  const other = Object.entries(options).find(([name, value]) => value !== undefined && !OPTIONS.includes(name));
  if (other !== undefined)
    throw new TrunklineError(
      'MISUSE',
      `${subject}: ${other[0]} does not apply to a schedule; use ${OPTIONS.join(', ')}`,
    );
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
