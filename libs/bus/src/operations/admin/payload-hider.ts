import { JOB_HEADER } from '@trunkline/job-store';
import { baseOf, hasRole } from '@trunkline/kernel';
import type { BusEngine } from '../../core/engine.js';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import type { EngineQueue, JobRecord } from '../../core/port/job-store.js';
import { type JobPlace, keptRecords } from '../../queues/job-store/kept-records.js';
import { isPermanent } from '../dead-letters/job-source.js';
import type { LetterLedger } from '../dead-letters/letter-ledger.js';

/** What a reader tells its user instead of a payload. */
export const HIDDEN_REASONS = {
  job: 'the job store no longer keeps this payload; keepPayloads: true on the queue keeps those of finished jobs',
  letter: 'this dead letter was redriven or discarded, and cannot be restored',
} as const;

/** A stored record as a reader may show it. If `hidden` is set, it has no value, and only the headers of its flow. */
export interface ShownRecord extends JobRecord {
  readonly hidden?: keyof typeof HIDDEN_REASONS;
}

/** The headers that identify a message and place it in its flow. Any other header may hold an application's data. */
const FLOW_HEADERS: readonly string[] = [
  HEADER.ceId,
  HEADER.ceType,
  HEADER.ceSource,
  HEADER.ceTime,
  HEADER.rootId,
  HEADER.causeId,
  HEADER.jobId,
  JOB_HEADER.kind,
  HEADER.eventKind,
  HEADER.delayFor,
  HEADER.notBefore,
  HEADER.forGroup,
  HEADER.originChannel,
  HEADER.originPartition,
  HEADER.originOffset,
  HEADER.originTimestamp,
  HEADER.originGroup,
  HEADER.errorCode,
  HEADER.errorAttempts,
];

export interface HiderDependencies {
  readonly engine: BusEngine;
  readonly ledgerOf: (group: string) => LetterLedger;
  /**
   * Whether a channel is a tracked queue, by its contract. That matters only for records without a job id, such as
   * those of other producers. If it is unknown, a queue counts as tracked while it has a job with an id.
   */
  readonly isTracked: (channel: string) => boolean | undefined;
}

/**
 * Decides for `history`, the CLI and the console which payloads are shown. A channel keeps its records until retention
 * deletes them, which is long after the job store has dropped a job's payload, or a dead letter was closed.
 */
export class PayloadHider {
  /** The queues that were found in the job store, which saves a request for each later lookup. */
  readonly #queues = new Map<string, EngineQueue>();
  /** The channels that were not found there. Only a job id or a tracked contract makes it look for them again. */
  readonly #plain = new Set<string>();

  constructor(private readonly deps: HiderDependencies) {}

  /** False for a record that is shown without a lookup. */
  mayHide(record: JobRecord): boolean {
    const { channel, headers } = record;
    if (isDeadLetter(record)) return true;
    if (hasRole(channel, 'schedules')) return false; // Ticks have no data of an application.
    const queue = placeOf(record).channel;
    return headers.has(HEADER.jobId) || (this.deps.isTracked(queue) ?? !this.#plain.has(queue));
  }

  /**
   * Returns the records in their order, without the content that must not be shown. Pass many at once, because they
   * share their lookups. Rejects if a lookup fails, so that an outage or a missing right reveals nothing.
   */
  async hide(records: readonly JobRecord[]): Promise<ShownRecord[]> {
    const candidates = records.filter((record) => this.mayHide(record));
    const letters = Map.groupBy(candidates.filter(isDeadLetter), ({ channel }) => baseOf(channel, 'dead'));
    const others = candidates.filter((record) => !isDeadLetter(record));
    const jobs = Map.groupBy(others, (record) => placeOf(record).channel);
    const found = await Promise.all([
      ...[...letters].map(([group, own]) => this.#closedLetters(group, own)),
      ...[...jobs].map(([queue, own]) => this.#droppedJobs(queue, own)),
    ]);
    const hidden = new Set(found.flat());
    return records.map((record) => (hidden.has(record) ? withoutContent(record) : record));
  }

  async #closedLetters(group: string, letters: readonly JobRecord[]): Promise<JobRecord[]> {
    const resolutions = await this.deps.ledgerOf(group).storedResolutions();
    return letters.filter((letter) => resolutions.isFinal(letter));
  }

  async #droppedJobs(queue: string, records: readonly JobRecord[]): Promise<JobRecord[]> {
    const known = this.#queues.get(queue);
    const stored = known ?? (await this.deps.engine.capabilities.jobs?.find(queue));
    if (stored === undefined) {
      this.#plain.add(queue);
      return [];
    }
    this.#plain.delete(queue);
    this.#queues.set(queue, stored);
    try {
      return await this.#droppedFrom(stored, queue, records);
    } catch (reason) {
      this.#queues.delete(queue);
      // A known queue may have left the job store since.
      if (known === undefined || !isPermanent(reason)) throw reason;
      return await this.#droppedJobs(queue, records);
    }
  }

  async #droppedFrom(stored: EngineQueue, queue: string, records: readonly JobRecord[]): Promise<JobRecord[]> {
    const withIds = records.filter(({ headers }) => headers.has(HEADER.jobId));
    const isTracked =
      withIds.length < records.length &&
      (this.deps.isTracked(queue) ?? (await stored.list({ order: 'id', limit: 1 })).jobs.length > 0);
    const tracked = isTracked ? records : withIds;
    const isKept = await keptRecords(stored, tracked.map(placeOf));
    return tracked.filter((_, at) => !isKept[at]);
  }
}

function isDeadLetter({ channel, headers }: JobRecord): boolean {
  return headers.has(HEADER.originChannel) && hasRole(channel, 'dead');
}

/** The notice of an expired job is a copy of the job's record, so it is shown for as long as that one. */
function placeOf(record: JobRecord): JobPlace {
  const { channel, headers } = record;
  if (!headers.has(HEADER.originChannel) || !hasRole(channel, 'expired')) return record;
  const partition = headerNumber(headers, HEADER.originPartition) ?? 0;
  const offset = headerNumber(headers, HEADER.originOffset) ?? 0;
  return { channel: headerText(headers, HEADER.originChannel)!, partition, offset, headers };
}

export function withoutContent(record: JobRecord): ShownRecord {
  const { channel, partition, offset, timestampMs, key } = record;
  const headers = new Map([...record.headers].filter(([name]) => FLOW_HEADERS.includes(name)));
  const hidden = isDeadLetter(record) ? 'letter' : 'job';
  return { channel, partition, offset, timestampMs, key, value: null, headers, hidden };
}
